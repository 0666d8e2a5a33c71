/** What a gateway sends to its clients, byte for byte, and how its cached decisions follow the daemon's. */
import assert from 'node:assert/strict';
import { createHmac, hash } from 'node:crypto';
import { once } from 'node:events';
import { METHODS } from 'node:http';
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { test } from 'node:test';
import { setTimeout } from 'node:timers/promises';
import type { Invoker } from '../../../../../node/calls/routing/types.ts';
import type { CallStream, Header } from '../../../../../protocols/schema/call-stream.ts';
import { STREAMED_VALUE } from '../../../../../protocols/schema/invocation.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { sendRaw, until } from '../../api/rest/harness.ts';
import { startNode } from './fixture.ts';

const returns = (value: Uint8Array) => succeed({ type: 'value', value, durationMs: 1 } as const);
const echo: Invoker['invoke'] = async (_task, { event }) => returns(event);
const IGNORED = { onDrain() {}, onCancel() {} };
const LARGE = 'x'.repeat(40_000);

/** A server whose response is described by the request's path: /STATUS/LENGTH/BODY/END. */
const scripted: Invoker['invoke'] = async (task, call) => {
  const stream = call.stream as CallStream;
  if (!stream?.request) return echo(task, call);
  const [, status, length, body = '', end] = stream.request.target.split('/');
  const headers: Header[] = [['x-name', 'caf\xe9']];
  if (length !== '-') headers.push(['content-length', length ?? '']);
  stream.attach(IGNORED);
  const sent = stream.request.input === 'body' ? await text(stream.openInput()) : body;
  stream.begin({ status: Number(status), headers });
  for (const piece of sent.split('+')) stream.write(Buffer.from(piece === 'large' ? LARGE : piece));
  if (end === 'end') stream.end();
  return returns(STREAMED_VALUE);
};

const request = (line: string, headers: readonly string[] = [], body = '') =>
  `${line} HTTP/1.1\r\n${[...headers, `Content-Length: ${body.length}`].join('\r\n')}\r\n\r\n${body}`;
const web = (line: string, body = '', ...more: string[]) =>
  request(line, ['Host: web.fn.test', ...more], body);
const invoke = (target: string, body: string, ...more: string[]) =>
  request(`POST /functions/${target}`, ['Host: localhost', ...more], body);
const CLOSE = 'Connection: close';

/** Sorts the headers of each response, and removes what differs between any two responses. */
const comparable = (wire: string) =>
  wire.replace(/[0-9a-f]{32}/g, 'ID').replace(/HTTP\/1\.1 \d{3}.*?\r\n\r\n/gs, (head) => {
    const [status, ...lines] = head.replace(/Date: .*/, 'Date').split('\r\n');
    return [
      status,
      ...lines.map((line) => line.replace(/^[\w-]+/, (name) => name.toLowerCase())).sort(),
    ].join('|');
  });

test('a gateway sends its responses in order, in every framing', async () => {
  await using gateway = await startNode(scripted);
  const last = web('GET /200/1/z/end', '', CLOSE);
  for (const [first, expected] of [
    [web('GET /200/5/ab+cde/end'), /content-length: 5.*abcdeHTTP.*z$/s],
    [web('GET /200/-/ab+cde/end'), /chunked.*2\r\nab\r\n3\r\ncde\r\n0\r\n\r\nHTTP/s],
    [web('GET /200/-/large++a/end'), /9c40\r\nx+\r\n1\r\na\r\n0\r\n\r\nHTTP/],
    [web('GET /200/40000/large/end'), /x{40000}HTTP/],
    [web('POST /201/3/-/end', 'abc'), /^HTTP\/1.1 201 Created.*caf\xe9abcHTTP/s],
    [web('HEAD /200/5/abcde/end'), /content-length: 5[^\n]*caf\xe9HTTP/],
    [web('HEAD /200/-/ab/end'), /caf\xe9HTTP/],
    [web('GET /204/-/ab/end'), /^HTTP\/1.1 204 .*caf\xe9HTTP/],
    [web('GET /304/2/ab/end'), /^HTTP\/1.1 304 .*caf\xe9HTTP/],
    [web('GET /599/0//end'), /^HTTP\/1.1 599 unknown.*z$/],
    // A response that fails ends its connection, so the next request gets none.
    [web('GET /200/5/ab/end'), /caf\xe9ab$/],
    [web('GET /200/-/ab/-'), /2\r\nab\r\n$/],
    [web('GET /200/2/abc/end'), /caf\xe9$/],
    [request('HEAD /', ['Host: missing.fn.test']), /^HTTP\/1.1 404 [^{]*z$/],
    [request('GET /', ['Host: locked.fn.test']), /^HTTP\/1.1 401 .*www-authenticate.*z$/],
  ] as const) {
    const wire = comparable(await sendRaw(gateway.urlPort, first + last));
    assert.match(wire, expected);
  }
});

test('a gateway admits, decodes and refuses calls to the REST listener', async () => {
  await using gateway = await startNode(echo);
  for (const scope of ['read', 'submit'] as const) gateway.stub.addToken(scope, scope);
  const token = 'Authorization: Bearer submit';
  for (const [sent, status] of [
    [invoke('f/invoke', '[1]', token), 200],
    [invoke('f%40live/invoke?logs=true', '', token), 200],
    [invoke('f/invoke', '\xef\xbb\xbf[1]'), 200],
    [invoke('f/invoke', '[1]', 'X-Forwarded-For: 192.0.2.1'), 401],
    [invoke('f/invoke', '[1]', 'Origin: http://other.test'), 403],
    [invoke('f/invoke', '[1]', 'Authorization: Bearer wrong'), 401],
    [invoke('f/invoke', '[1]', 'Authorization: Bearer read'), 403],
    [invoke('f/invoke', '[1', token), 400],
    [invoke('f/invoke?log=true', '[1]', token), 400],
    [invoke('f/invoke?logs=yes', '[1]', token), 400],
    [invoke('f/invoke', '[1]', token, 'Content-Type: text/plain'), 415],
    [invoke('f/invoke', '[1]', token, 'Content-Encoding: gzip'), 415],
    [invoke('missing/invoke', '[1]', token), 404],
    [request('POST /2015-03-31/functions/f/invocations?a', ['Host: n'], '[1]'), 403],
  ] as const) {
    const bytes = Buffer.from(sent.replace('\r\n', `\r\n${CLOSE}\r\n`), 'latin1');
    const wire = comparable(await sendRaw(gateway.port, bytes));
    assert.equal(wire.slice(9, 12), String(status), sent);
  }
});

test('a gateway follows a revocation at once, and asks the daemon again when a token expires', async () => {
  await using node = await startNode(echo);
  const status = async () =>
    (await node.call('POST', '/functions/f/invoke', {}, { authorization: 'Bearer t' })).status;
  node.stub.addToken('t', 'submit');
  assert.equal(await status(), 200);
  node.stub.authenticator.set('t', fail('REVOKED'));
  node.world.change();
  assert.equal(await status(), 401);
  node.stub.addToken('t', 'submit');
  node.world.expiresAtMs = Date.now();
  assert.equal(await status(), 200);
  node.stub.authenticator.set('t', fail('EXPIRED'));
  assert.equal(await status(), 401);
});

test('a gateway lets the daemon wait for an unknown token only while the address is within its rate limit', async () => {
  await using node = await startNode(echo, { rateLimit: 0.4 });
  const waited: string[] = [];
  const principal = { scope: 'submit', tokenId: 'id', who: '', trusted: false, tenant: null } as const;
  node.stub.bearer = async (token, mayWait) => {
    await mayWait();
    waited.push(token);
    return succeed(principal);
  };
  const statuses = [];
  for (const token of 'abc')
    statuses.push(
      (await node.call('POST', '/functions/f/invoke', {}, { authorization: `Bearer ${token}` })).status,
    );
  assert.deepEqual(
    [statuses, waited],
    [
      [200, 200, 429],
      ['a', 'b'],
    ],
  );
});

test('a WebSocket passes bytes both ways until its token is revoked or its node is cut off', async () => {
  await using node = await startNode(async (_task, { stream = assert.fail() }) => {
    const cancelled = Promise.withResolvers<void>();
    stream.attach({ onDrain() {}, onCancel: cancelled.resolve });
    const input = stream.openInput();
    stream.begin({ status: 101, headers: [] });
    input.on('data', (bytes: Buffer) => stream.write(Buffer.from(String(bytes).toUpperCase()))).resume();
    await cancelled.promise;
    return returns(STREAMED_VALUE);
  });
  const open = async (token: string) => {
    node.stub.addToken(token, 'submit');
    const headers = [
      'Host: private.fn.test',
      'Connection: Upgrade',
      'Upgrade: websocket',
      `Authorization: Bearer ${token}`,
    ];
    const socket = connect(node.urlPort, '127.0.0.1').on('error', () => {});
    let received = '';
    socket.on('data', (bytes) => (received += bytes)).write(`${request('GET /', headers)}early`);
    await until(() => /^HTTP\/1.1 101 .*\r\n\r\nEARLY$/s.test(received));
    return { socket, echoes: () => socket.write('late') && until(() => received.endsWith('LATE')) };
  };
  const revoked = await open('a');
  const other = await open('b');
  node.stub.authenticator.set('a', fail('REVOKED'));
  node.world.change();
  await once(revoked.socket, 'close');
  await other.echoes();
  node.stub.invoker.leaseMs.tokens = 0;
  node.world.change();
  await until(() => other.socket.closed);
});

test("credentials end with the node's lease for tokens, and public URLs go on", async () => {
  await using node = await startNode(echo);
  node.stub.addToken('t', 'submit');
  const token = 'Authorization: Bearer t';
  const visit = async (name: string, ...headers: string[]) =>
    Number(
      (await sendRaw(node.urlPort, request('GET /', [`Host: ${name}.fn.test`, CLOSE, ...headers]))).split(
        ' ',
      )[1],
    );
  // No change of the state announces the end, so a gateway must not reuse what it has learned in the last moment.
  node.stub.invoker.leaseMs.tokens = 1;
  assert.equal(await visit('locked', token), 200);
  node.stub.invoker.leaseMs.tokens = 0;
  await setTimeout(5);
  const asLocalUser = (await node.call('POST', '/functions/f/invoke', {})).status;
  assert.deepEqual(
    [await visit('locked', token), asLocalUser, await visit('open'), await visit('open', token)],
    [503, 503, 200, 200],
  );
});

test("a revoked token's stream has ended when the server has synced", async () => {
  const revoked = Promise.withResolvers<void>();
  await using node = await startNode(async (_task, { stream = assert.fail() }) => {
    stream.attach(IGNORED);
    stream.begin({ status: 200, headers: [] });
    stream.write(Buffer.from('before'));
    await revoked.promise;
    stream.write(Buffer.from('after'));
    stream.end();
    return returns(STREAMED_VALUE);
  });
  node.stub.addToken('t', 'submit');
  const socket = connect(node.urlPort, '127.0.0.1').on('error', () => {});
  let received = '';
  socket.on('data', (bytes) => (received += bytes));
  socket.write(request('GET /', ['Host: private.fn.test', 'Authorization: Bearer t', CLOSE]));
  await until(() => received.includes('before'));
  node.stub.authenticator.set('t', fail('REVOKED'));
  node.world.change();
  await node.server.sync();
  revoked.resolve();
  await until(() => socket.closed);
  assert.doesNotMatch(received, /after/);
});

test("waiting calls get only a share of their own listener's connections, and return it", async () => {
  const gate = Promise.withResolvers<void>();
  let waiting = 0;
  const held: Invoker['invoke'] = async (task, call) => {
    waiting += 1;
    await gate.promise;
    return echo(task, call);
  };
  await using node = await startNode(held, { maxConnections: 32, maxUrlConnections: 16 });
  const principal = { scope: 'submit', tokenId: 'id', who: '', trusted: false, tenant: null } as const;
  node.stub.accessKey = async () => succeed({ principal, secret: SECRET });
  const signed = (path: string) => async () =>
    (await node.call('POST', path, '1', signedHeaders(path, '1'))).status;
  const url = async () =>
    Number((await sendRaw(node.urlPort, request('GET /', ['Host: open.fn.test', CLOSE]))).slice(9, 12));
  const direct = async () => (await node.call('POST', '/functions/open/invoke', {})).status;
  const lambda = signed('/2015-03-31/functions/open/invocations');
  const entries = [url, direct, lambda, signed('/2021-11-15/functions/open/response-streaming-invocations')];
  const statuses = () => Promise.all(entries.map((call) => call()));
  const first = [url, url, direct, lambda].flatMap((call) => Array.from({ length: 4 }, call));
  await until(() => waiting === 16);
  assert.deepEqual(await statuses(), [429, 429, 429, 429]);
  gate.resolve();
  assert.deepEqual(new Set([...(await Promise.all(first)), ...(await statuses())]), new Set([200]));
});

test('a slow reader holds a stream back, and a disconnect cancels it', async () => {
  const seen = { writes: 0, isBlocked: false, isCancelled: false };
  await using node = await startNode(async (_task, { stream = assert.fail() }) => {
    const cancelled = Promise.withResolvers<void>();
    const pump = () => {
      do seen.writes += 1;
      while (stream.write(Buffer.alloc(65_536)));
      seen.isBlocked = true;
    };
    stream.attach({
      onDrain: () => setImmediate(() => seen.isCancelled || pump()),
      onCancel: cancelled.resolve,
    });
    stream.begin({ status: 200, headers: [] });
    pump();
    await cancelled.promise;
    seen.isCancelled = true;
    return returns(STREAMED_VALUE);
  });
  const socket = connect(node.urlPort, '127.0.0.1').pause();
  socket.write(web('GET /'));
  await until(() => seen.isBlocked);
  socket.resume();
  await until(() => socket.bytesRead > 2 ** 24);
  assert.ok(seen.writes * 65_536 < socket.bytesRead + 2 ** 25);
  socket.destroy();
  await until(() => seen.isCancelled);
});

test("a call uses the version that the gateway drew, and counts against the listener's shares", async () => {
  const gate = Promise.withResolvers<void>();
  const ids: string[] = [];
  await using node = await startNode(
    async (task, call) => {
      ids.push(`${task.id} ${task.selection?.qualifier}`);
      await gate.promise;
      return echo(task, call);
    },
    { maxConnections: 32 },
  );
  const { resolve } = node.stub.invoker;
  node.stub.invoker.resolve = async (name, tenant) => {
    const found = await resolve(name, tenant);
    const versions = found.ok ? [found.value, { ...found.value, id: 'canary' }] : [];
    return succeed({
      ...(versions[0] ?? assert.fail()),
      selection: { qualifier: 'live', versions, canary: { weight: 1 } },
    });
  };
  const call = () => node.call('POST', '/functions/f/invoke', {});
  const held = Array.from({ length: 8 }, call);
  await until(() => ids.length === 8);
  assert.equal((await call()).status, 429);
  gate.resolve();
  await Promise.all(held);
  assert.deepEqual([(await call()).status, new Set(ids)], [200, new Set(['canary live'])]);
});

test('a call whose version is deleted before it starts goes to the version that its name then has', async () => {
  const ids: string[] = [];
  await using node = await startNode(async (task, call) => {
    ids.push(task.id);
    if (task.id !== 'f') return echo(task, call);
    const { resolve } = node.stub.invoker;
    node.stub.invoker.resolve = (_name, tenant) => resolve('older', tenant);
    return fail({ code: 'NOT_FOUND', message: 'deleted' } as const);
  });
  const { status } = await node.call('POST', '/functions/f/invoke', {});
  assert.deepEqual([status, ids], [200, ['f', 'older']]);
});

test("an SDK's retry does not repeat a call that was in a gateway when it crashed", async () => {
  let calls = 0;
  await using node = await startNode(() => new Promise(() => void calls++));
  const principal = { scope: 'submit', tokenId: 'id', who: '', trusted: false, tenant: null } as const;
  node.stub.accessKey = async () => succeed({ principal, secret: SECRET });
  const attempt = async () => {
    const path = '/2015-03-31/functions/f/invocations';
    return node.call('POST', path, '1', { ...signedHeaders(path, '1'), 'amz-sdk-invocation-id': 'a' });
  };
  attempt().catch(() => undefined);
  await until(() => calls === 1);
  node.world.crash();
  await until(() => node.server.gateways.status.failures === 1 && node.server.gateways.nextAddress !== null);
  await node.server.sync();
  assert.deepEqual([(await attempt()).status, calls], [409, 1]);
});

test('a gateway serves a custom domain with its cookies, and only until the domain is removed', async () => {
  const response = { statusCode: 200, cookies: ['a=1; Domain=shop.example', 'b=1; Domain=fn.test'] };
  await using node = await startNode(async () => returns(Buffer.from(JSON.stringify(response))));
  const { apply } = node.stub;
  apply({ type: 'task-create', task: { ...handlerTask('open'), settings: { url: 'public' } } });
  apply({ type: 'domain-grant-put', grant: { pattern: 'shop.example', tenant: 'default', createdAtMs: 1 } });
  const target = { type: 'function', name: 'open', alias: null } as const;
  apply({ type: 'domain-put', domain: { name: 'shop.example', tenant: 'default', target, updatedAtMs: 0 } });
  const visit = () => sendRaw(node.urlPort, request('GET /', ['Host: Shop.Example:80', CLOSE]));
  assert.match(await visit(), /^HTTP\/1.1 200 .*a=1; Domain=shop.example\r\nset-cookie: b=1\r\n/s);
  apply({ type: 'domain-grant-delete', pattern: 'shop.example', force: true });
  node.world.change();
  assert.match(await visit(), /^HTTP\/1.1 404 /);
});

test('a web server gets every method, and a handler only the usual ones', async () => {
  const methods: (string | undefined)[] = [];
  await using node = await startNode((task, call) => {
    methods.push(call.stream?.request?.method);
    return scripted(task, call);
  });
  const send = (method: string, name: string) =>
    sendRaw(node.urlPort, request(`${method} /200/0//end`, [`Host: ${name}.fn.test`, CLOSE]));
  const all = METHODS.filter((method) => method !== 'CONNECT');
  for (const method of all) assert.match(await send(method, 'web'), /^HTTP\/1.1 200 /, method);
  assert.deepEqual(methods.splice(0), all);
  assert.match(await send('PROPFIND', 'open'), /^HTTP\/1.1 405 .*allow: GET, /s);
  assert.match(await send('PROPFIND', 'private'), /^HTTP\/1.1 401 /);
  assert.deepEqual(methods, []);
  assert.match(await send('QUERY', 'open'), /^HTTP\/1.1 200 /);
});

test('an interim response precedes the final one, except for HTTP/1.0', async () => {
  await using node = await startNode((task, call) => {
    const headers: Header[] = [
      ['link', '</a.css>'],
      ['connection', 'close'],
    ];
    call.stream?.inform?.({ status: 103, headers });
    return scripted(task, call);
  });
  const sent = web('GET /200/1/z/end', '', CLOSE);
  assert.match(
    await sendRaw(node.urlPort, sent),
    /^HTTP\/1.1 103 Early Hints\r\nlink: <\/a.css>\r\n\r\nHTTP\/1.1 200 .*z$/s,
  );
  assert.match(await sendRaw(node.urlPort, sent.replace('1.1', '1.0')), /^HTTP\/1.1 200 .*z$/s);
});

const SECRET = 'secret';

function signedHeaders(path: string, body: string) {
  const time = new Date().toISOString().replace(/[-:]|\.\d+/g, '');
  const scope = `${time.slice(0, 8)}/us-east-1/lambda/aws4_request`;
  const canonical = `POST\n${path}\n\nhost:n\n\nhost\n${hash('sha256', body)}`;
  const signature = [...scope.split('/'), `AWS4-HMAC-SHA256\n${time}\n${scope}\n${hash('sha256', canonical)}`]
    .reduce(
      (key: Buffer, part) => createHmac('sha256', key).update(part).digest(),
      Buffer.from(`AWS4${SECRET}`),
    )
    .toString('hex');
  const authorization = `AWS4-HMAC-SHA256 Credential=KEY/${scope}, SignedHeaders=host, Signature=${signature}`;
  return { host: 'n', 'x-amz-date': time, authorization };
}
