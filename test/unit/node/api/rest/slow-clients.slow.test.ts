/** Clients that tie up resources: slow request bodies, unread responses and idle connections. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect, Socket } from 'node:net';
import { Readable } from 'node:stream';
import { describe, test } from 'node:test';
import { connect as connectByTls } from 'node:tls';
import type { Clock } from '../../../../../node/base/lib/ports.ts';
import { systemClock } from '../../../../../node/base/os/adapters.ts';
import { SlowClientGuard } from '../../../../../node/calls/http/pace.ts';
import { Authority, noCertificates } from '../../../../support/certificates.ts';
import { busyConnections, nobodyTrusted, other, sendRaw, startRest, until } from './harness.ts';
import { StubNode } from './stub-node.ts';

const QUICK = { requestRateWindowMs: 200, responseRateWindowMs: 200, slowestBytesPerSecond: 500 };

/** Sends one byte every 20 ms, and resolves with everything received until the connection closes. */
function drip(socket: Socket, head: string): Promise<string> {
  return new Promise((resolve) => {
    let received = '';
    socket.write(head);
    const timer = setInterval(() => socket.write('x'), 20);
    socket.on('data', (chunk) => {
      received += chunk.toString('latin1');
    });
    socket.on('error', () => {});
    socket.on('close', () => {
      clearInterval(timer);
      resolve(received);
    });
  });
}

const JSON_HEAD =
  'POST /submit HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: 900000\r\n\r\n{';
const FORM_HEAD = [
  'POST /controller/task/new HTTP/1.1',
  'Host: localhost',
  'Content-Type: multipart/form-data; boundary=b',
  'Content-Length: 900000',
  '',
  '--b',
  'Content-Disposition: form-data; name="file"; filename="a.py"',
  '',
  '',
].join('\r\n');

describe('a slow request body', () => {
  test('a stall of the event loop does not count against a client, but its own silence still does', () => {
    let nowMs = 0;
    let check = () => {};
    const aborted: number[] = [];
    const every: Clock['every'] = (_periodMs, task) => {
      check = task;
      return () => {};
    };
    const clock = { ...systemClock, every, monotonicMs: () => nowMs };
    const guard = new SlowClientGuard(QUICK, {
      clock,
      readSendQueues: async () => new Map(),
      onSlow: () => void aborted.push(nowMs),
    });
    guard.start();
    guard.watch({ socket: new Socket(), awaitsBody: true });
    for (nowMs of [1000, 2000, 3000, 4000]) check();
    assert.deepEqual(aborted, [4000]);
  });

  for (const [what, head] of [
    ['JSON', JSON_HEAD],
    ['an upload', FORM_HEAD],
    [
      'chunks',
      `${JSON_HEAD.slice(0, -1).replace('Content-Length: 900000', 'Transfer-Encoding: chunked')}fffff\r\n{`,
    ],
  ] as const) {
    test(`a slow request body is aborted with 408: ${what}`, async () => {
      // With only Node's request timeout, this client would hold its connection for 15 minutes.
      await using rest = await startRest(QUICK);
      const answer = await drip(connect(rest.port, '127.0.0.1'), head);
      assert.match(answer, /^HTTP\/1\.1 408 /);
      assert.match(answer, /"code":"REQUEST_TIMEOUT"/);
      assert.equal((await rest.call('GET', '/healthz')).status, 200);
    });
  }

  test('a node that is forwarding a request to the master aborts the request if the body arrives too slowly', async () => {
    await using master = await startRest();
    const stub = new StubNode();
    stub.authorityNow = other(master);
    await using rest = await startRest(QUICK, stub);
    const answer = await drip(connect(rest.port, '127.0.0.1'), FORM_HEAD);
    assert.match(answer, /^HTTP\/1\.1 408 /);
  });

  test('a slow request body is aborted over HTTPS too', { skip: noCertificates }, async () => {
    using authority = new Authority();
    await using rest = await startRest({ ...QUICK, tls: authority.issue() });
    const socket = connectByTls({ port: rest.port, host: '127.0.0.1', ca: authority.ca });
    await once(socket, 'secureConnect');
    assert.match(await drip(socket, JSON_HEAD), /^HTTP\/1\.1 408 /);
  });

  test('a request body is not aborted when the delay is caused by the node not reading', async () => {
    const stub = new StubNode();
    let take = () => {};
    const gate = new Promise<void>((resolve) => {
      take = resolve;
    });
    const { create } = stub.master.tasks;
    stub.master.tasks.create = async (upload) => {
      await gate;
      return create(upload);
    };
    let checks = 0;
    const every: Clock['every'] = (periodMs, task) =>
      systemClock.every(periodMs, () => {
        checks += 1;
        task();
      });
    await using rest = await startRest(QUICK, stub, { clock: { ...systemClock, every } });
    const form = new FormData();
    form.set('file', new Blob([new Uint8Array(8 * 1024 * 1024)]), 'a.py');
    const asked = rest.form(form);
    // A client may be silent for four rate checks, so wait for many more.
    await until(() => checks >= 12, 'checks for slow clients');
    take();
    assert.equal((await asked).status, 200);
  });
});

describe('a response that the client does not read', () => {
  const endless = () =>
    Readable.from(
      (async function* () {
        for (;;) yield new Uint8Array(64 * 1024);
      })(),
    );

  test('a response that the client does not read is aborted', async () => {
    const stub = new StubNode();
    const stream = endless();
    stub.onOutput = async () => ({ ok: true, value: stream });
    await using rest = await startRest(QUICK, stub);
    const socket = connect(rest.port, '127.0.0.1');
    socket.on('error', () => {});
    socket.pause();
    socket.write('GET /runs/r1/output?stream=stdout&follow=true HTTP/1.1\r\nHost: localhost\r\n\r\n');
    await until(() => stream.destroyed, 'the output stream is released');
    socket.destroy();
  });

  test('an event stream that the client does not read stops reading events and is aborted', async () => {
    const stub = new StubNode();
    const about = { runId: 'r', taskId: 't', functionName: 'f'.repeat(255), purpose: 'run' } as const;
    const one = { type: 'run-queued', id: 1, atMs: null, ...about } as const;
    let read = 0;
    stub.services.events = {
      last: Number.POSITIVE_INFINITY,
      read: (after) => {
        read += 1;
        return { events: Array.from({ length: 10_000 }, () => one), upTo: after + 1 };
      },
      onEvents: () => () => {},
    };
    await using rest = await startRest({ ...QUICK, maxEventStreams: 1 }, stub);
    const socket = connect(rest.port, '127.0.0.1');
    socket.on('error', () => {});
    socket.pause();
    socket.write('GET /events?after=0 HTTP/1.1\r\nHost: localhost\r\n\r\n');
    await until(() => read > 0, 'the first read');
    while ((await rest.call('GET', '/events')).status !== 200);
    assert.ok(read < 50, `${read} times 4 MB`);
    socket.destroy();
  });

  test('a response with no data to send stays open, because a run may be silent for a long time', async () => {
    const stub = new StubNode();
    let say = (_text: string | null) => {};
    const stream = new Readable({ read() {} });
    say = (text) => void stream.push(text);
    stub.onOutput = async () => ({ ok: true, value: stream });
    await using rest = await startRest(QUICK, stub);
    const asked = rest.call('GET', '/runs/r1/output?stream=stdout&follow=true');
    say('first ');
    await new Promise((resolve) => setTimeout(resolve, 600));
    say('last');
    say(null);
    assert.equal((await asked).text, 'first last');
  });
});

describe('connections', () => {
  test('connections beyond the limit get 503, while connections within the limit are served', async () => {
    await using rest = await startRest({ maxConnections: 3 }, new StubNode(), { trusts: nobodyTrusted });
    const held = await busyConnections(rest, 3);
    const refused = await sendRaw(
      rest.port,
      'POST /submit HTTP/1.1\r\nHost: localhost\r\nContent-Length: 2\r\n\r\n{}',
    );
    assert.match(refused, /^HTTP\/1\.1 503 /);
    assert.match(refused, /retry-after: 5/);
    assert.match(refused, /"code":"UNAVAILABLE"/);
    assert.deepEqual(rest.stub.submissions, [], 'requests on a refused connection are ignored');
    held[0]?.destroy();
    for (;;) {
      const answer = await sendRaw(
        rest.port,
        'GET /healthz HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n',
      );
      if (/^HTTP\/1\.1 200 /.test(answer)) break;
    }
    for (const socket of held) socket.destroy();
  });
});
