/** The bridge to a web server as a process. It runs without a sandbox, so the network is shared. */

import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { type IncomingMessage, request } from 'node:http';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { buffer, text } from 'node:stream/consumers';
import { test } from 'node:test';
import { Dialer } from '../../../../../node/worker/exec/resident/dialer.ts';
import { eventually } from '../../../../support/eventually.ts';
import { IDLE_SERVER, SERVER, start, TRACE, WITHOUT_NETWORK } from './server-bridge-rig.ts';

test('a web server gets events through its bridge, and connections from its dialer', async (t) => {
  await using server = start();
  assert.equal(await server.started, null);

  await t.test('an event is posted with its id, deadline and trace', async () => {
    const { method, url, headers } = await server.call({});
    assert.deepEqual(
      [
        method,
        url,
        headers['content-type'],
        headers['x-request-id'],
        headers['x-fsched-deadline-ms'],
        headers.traceparent,
      ],
      ['POST', '/events?a=1', 'application/json', 'c0', '1234', TRACE],
    );
  });

  await t.test('each form of response becomes a value or an exception', async () => {
    const ok = 'HTTP/1.1 200 OK\r\nConnection: close\r\n';
    for (const [raw, expected] of [
      [`${ok}Transfer-Encoding: chunked\r\n\r\n2\r\n[1\r\n1\r\n]\r\n0\r\n\r\n`, [1]],
      ['HTTP/1.0 201 Created\r\n\r\n\xc3\xa9 "x"', 'é "x"'],
      [`HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n${ok}Content-Length: 1\r\n\r\n7`, 7],
      ['HTTP/1.1 204 No Content\r\nConnection: close\r\n\r\n', null],
      ['HTTP/1.0 302 Found\r\n\r\n', 'Server.Status302'],
      ['HTTP/1.0 500 Oops\r\n\r\n\xff', 'Server.Status500'],
      [`${ok}\r\n\x89PNG`, 'Server.BinaryResponse'],
      [`${ok}\r\n\xed\xa0\x80`, 'Server.BinaryResponse'],
      [`${ok}Content-Length: 9\r\n\r\n12`, 'Server.ConnectionError'],
      [`${ok}Transfer-Encoding: chunked\r\n\r\n1\r\n1\r\n`, 'Server.ConnectionError'],
      ['SSH-2.0\r\n', 'Server.ConnectionError'],
    ] as const)
      assert.deepEqual(await server.call({ raw }), expected, raw);
    assert.equal(await server.call({ size: 6 * 1024 ** 2 + 1 }), 'Function.ResponseSizeTooLarge');
  });

  await t.test('calls overlap', async () => {
    const values = await Promise.all(Array.from({ length: 10 }, () => server.call({ group: 10 })));
    assert.deepEqual(values.sort(), [0, 1, 2, 3, 4, 5, 6, 7, 8, 9]);
  });

  await t.test('a body that exceeds all buffers comes back unchanged', async () => {
    const body = randomBytes(8 * 1024 ** 2);
    const { socket, close } = await server.connect();
    const sent = request({ createConnection: () => socket, method: 'PUT', path: '/echo' }).end(body);
    const [response] = (await once(sent, 'response')) as [IncomingMessage];
    assert.ok(body.equals(await buffer(response)));
    socket.destroy();
    close();
  });

  await t.test('the server sees the end of a connection, also if its gateway has died', async () => {
    for (const hasDied of [false, true]) {
      const dialer = new Dialer(server.dialerPath);
      const opened = await dialer.open(false);
      const connection = opened.ok ? opened.value : assert.fail();
      const socket = connection.attach();
      socket.write('GET /forever HTTP/1.1\r\nHost: a\r\n\r\n');
      assert.match(String(await once(socket, 'data')), /first/);
      socket.destroy();
      (hasDied ? dialer : connection).close();
      assert.equal(String(await once(server.stdout, 'data')), 'closed\n');
      dialer.close();
    }
  });

  await t.test('each of many simultaneous requests gets a socket of its own', async () => {
    const all = await Promise.all(Array.from({ length: 300 }, server.connect));
    assert.equal(new Set(all.map(({ socket }) => socket.localPort)).size, 300);
    for (const { socket, close } of all) {
      socket.destroy();
      close();
    }
  });

  await t.test(
    "a server that exits takes the bridge with it, and its call gets the process's fault",
    async () => {
      assert.match(await server.call({ exit: 7 }), /^(lost|Server\.ConnectionError)$/);
      assert.deepEqual(await server.closed, [7, null]);
      assert.ok(server.isRetired());
    },
  );
});

test("the bridge sends no traffic to another process that takes the server's port", async () => {
  await using server = start();
  const { port } = await server.call({ stop: true });
  let connections = 0;
  await using other = createServer((socket) => {
    connections++;
    socket.destroy();
  }).listen(port, '127.0.0.1');
  await once(other, 'listening');
  assert.equal(await server.call({}), 'unread');
  assert.equal(await server.send('GET /'), 'refused');
  assert.equal(connections, 0);
  await server.retired;
});

test('a server that stops listening during its first call declines the next one', async () => {
  await using server = start(`const server = require('node:http').createServer(() => {
  server.close();
  console.log('closed');
}).listen(process.env.PORT, '127.0.0.1');`);
  void server.call({});
  await once(server.stdout, 'data');
  assert.equal(await server.call({}), 'unread');
});

test('a server that stops listening during a request declines the next call', async () => {
  await using server = start(`const server = require('node:http').createServer(() => {
  server.close();
  console.log('closed');
}).listen(process.env.PORT, '127.0.0.1');`);
  await server.started;
  await using socket = (await server.connect()).socket;
  socket.write('GET / HTTP/1.1\r\nHost: a\r\n\r\n');
  await once(server.stdout, 'data');
  assert.equal(await server.call({}), 'unread');
});

test('a server that stops listening before its first request fails that call', async () => {
  await using server = start(IDLE_SERVER);
  await server.stopListening();
  assert.equal(await server.call({}), 'Server.ConnectionError');
});

test('a request that a private port refuses does not count as taken', async () => {
  // This bridge keeps the port reserved.
  await using holder = start();
  const { port } = await holder.call({ stop: true });
  const handler = { runtime: 'http', file: 'server.cjs', name: 'server', port } as const;
  await using server = start(IDLE_SERVER, process.execPath, {}, { isNetworkShared: false, handler });
  await server.stopListening();
  assert.equal(await server.send('GET /'), 'gone');
  assert.equal(await server.call({}), 'Server.ConnectionError');
});

/** Each line names what the server does once it has read it. */
const SCRIPTED = `const server = require('node:net').createServer({ allowHalfOpen: true }, (socket) => {
  const actions = { close: 'destroy', abort: 'resetAndDestroy', half: 'end' };
  socket.on('error', () => {}).on('end', () => socket.end());
  socket.on('data', (line) => {
    const word = String(line).trim();
    if (word === 'answer') socket.end('a', () => socket.destroy());
    else if (word === 'recycle') server.close(), socket.end('a');
    else socket[actions[word]]();
  });
}).listen(process.env.PORT, '127.0.0.1');
setInterval(() => {}, 1000);`;

test('a request is called unread only if the server cannot have read it', async () => {
  await using server = start(SCRIPTED);
  await server.started;
  assert.equal(await server.send('close'), 'unknown');
  assert.equal(await server.send('half'), 'unknown');
  assert.equal(await server.send('abort'), 'reset');
  assert.equal(server.isRetired(), false);
  assert.equal(await server.send('recycle'), 'a');
  assert.equal(await server.send('close'), 'refused');
  await server.retired;
});

test('a request is unread if it arrives after the server has closed its connection, but not only its side', async () => {
  await using server = start(SCRIPTED);
  await server.started;
  for (const [word, fate] of [
    ['answer', 'unread'],
    ['half', 'unknown'],
  ]) {
    const { socket, explain } = await server.connect();
    socket.write(`${word}\n`);
    await once(socket.resume(), 'end');
    const earlierBytes = socket.bytesWritten;
    socket.write('half\n');
    assert.equal(await explain(undefined, earlierBytes), fate, word);
    socket.destroy();
  }
});

test('a response is read although the server has closed before the end of an upload', async () => {
  await using server = start(SCRIPTED);
  await server.started;
  const { socket } = await server.connect();
  socket.pause().write('answer\n');
  const write = () => new Promise((resolve) => socket.write('half\n', resolve));
  await eventually('the response', () => socket.readableLength > 0);
  for (let count = 0; count < 3; count++) await write();
  assert.equal(await text(socket), 'a');
});

test('a request that was reset does not count as taken, so it cannot move from instance to instance', async () => {
  await using server = start(SCRIPTED.replace('const word', 'server.close();\nconst word'));
  await server.started;
  assert.equal(await server.send('abort'), 'reset');
  assert.equal(await server.send('abort'), 'gone');
});

test('a dialer that has ended, or never existed, has sent no request', async () => {
  await using server = start();
  await server.call({ exit: 1 });
  await server.closed;
  assert.equal(await server.send('GET /'), 'gone');
  assert.partialDeepStrictEqual(await new Dialer('/nonexistent').open(false), { error: { fate: 'gone' } });
  assert.partialDeepStrictEqual(await new Dialer('/dev/null/a').open(false), { error: { fate: 'unknown' } });
});

/** Answers one request. `ENDING` runs once the next connection waits. `take` accepts it, and waits for its request. */
const SECOND_ARRIVES = `import os, select, socket, struct, time
s = socket.create_server(("127.0.0.1", int(os.environ["PORT"])))
s.accept()[0].close()
def take():
    global c
    c = s.accept()[0]
    select.select([c], [], [])
def abort(): c.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0)); c.close()
take()
c.recv(65536)
c.sendall(b"HTTP/1.1 200 OK\\r\\nConnection: close\\r\\nContent-Length: 1\\r\\n\\r\\n1")
c.close()
select.select([s], [], [])
exec(os.environ["ENDING"])
time.sleep(60)`;

test('a reset proves a request unread only if its connection was never accepted', {
  skip: WITHOUT_NETWORK,
}, async () => {
  for (const [ENDING, fate] of [
    // The request has no other sign of its arrival. A port that closes sooner refuses it.
    ['time.sleep(0.2); s.close()', /^(unread|refused)$/],
    ['take(); c.recv(1); s.close(); c.close()', /^reset$/],
    ['take(); c.recv(4096); s.close(); abort()', /^reset$/],
    ['take(); c.recv(4096); abort(); s.close()', /^reset$/],
    ['take(); c.recv(4096); s.close(); c.close()', /^unknown$/],
    // A connect to AF_UNSPEC resets the connection, and changes no counter.
    ['take(); c.recv(4096); import ctypes; ctypes.CDLL(None).connect(c.fileno(), bytes(16), 16)', /^reset$/],
  ] as const) {
    const env = { ENDING, PATH: process.env.PATH };
    await using dialled = start(SECOND_ARRIVES, 'python3', env, { hasOwnNetwork: true });
    await dialled.started;
    await dialled.send('GET /');
    assert.match(await dialled.send('POST /'), fate, ENDING);

    await using posted = start(SECOND_ARRIVES, 'python3', env, { hasOwnNetwork: true });
    await posted.call({});
    assert.equal(await posted.call({}), fate.test('unread') ? 'unread' : 'Server.ConnectionError', ENDING);
  }
});

test('a benchmark keeps its result if the server stops listening between repetitions', async () => {
  await using server = start(SERVER, process.execPath, { FSCHED_PROFILE_FILE: 'calls' });
  assert.equal((await server.call({ stop: true })).method, 'POST');
});

test('a server that is killed before it is ready causes no protocol error', async () => {
  await using server = start('kill -KILL $$', '/bin/sh');
  assert.deepEqual([await server.closed, server.faults], [[137, null], []]);
});

test("the bridge repeats a benchmark's call and times each repetition", async () => {
  await using server = start(SERVER, process.execPath, { FSCHED_PROFILE_FILE: 'calls' });
  assert.equal((await server.call({})).method, 'POST');
  const durations = readFileSync(join(server.directory, 'calls'), 'utf8').split(' ').map(Number);
  assert.ok(durations.length >= 2 && durations.every((seconds) => seconds > 0), String(durations));
});

test('a server that exits before it accepts a connection never becomes ready', async () => {
  // This server listens and then exits, as gunicorn does if the application fails at import.
  await using listening =
    start(`require('node:net').createServer().listen(process.env.PORT, '127.0.0.1', () => {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 300);
    process.exit(3);
  });`);
  await using missing = start('', '/nonexistent');
  assert.equal((await listening.started)?.type, 'Runtime.ExitError');
  assert.equal((await missing.started)?.type, 'Runtime.InvalidEntrypoint');
});

test('with a health path, a server is ready once it is healthy, and retired after three failures in a row', async () => {
  const source = `const statuses = [500, 400, 302, 503, 503, 503];
require('node:http').createServer((request, response) => {
  console.log(request.method, request.url, statuses[0]);
  response.writeHead(statuses.shift()).end();
}).listen(process.env.PORT, '127.0.0.1');`;
  await using server = start(source, process.execPath, {}, { healthPath: '/up?a=1' });
  let probes = '';
  server.stdout.on('data', (bytes) => {
    probes += bytes;
  });
  assert.equal(await server.started, null);
  assert.ok(!probes.includes('503'));
  await server.retired;
  await eventually('six probes', () => probes.split('GET /up?a=1').length === 7);
  assert.match(probes, /500.*400.*302.*503.*503.*503/s);
});

test('a server that stops listening, or closes the connections of its health check, is retired', async () => {
  const check = async (fault: string) => {
    const source = `let count = 0;
const server = require('node:http').createServer((request, response) => { ${fault} });
server.listen(process.env.PORT, '127.0.0.1');
setInterval(() => {}, 1000);`;
    await using server = start(source, process.execPath, {}, { healthPath: '/' });
    assert.equal(await server.started, null);
    await server.retired;
  };
  await Promise.all(
    ['response.end(); server.close()', 'count++ ? request.socket.destroy() : response.end()'].map(check),
  );
});

test('a worker is ready without a port, and its bridge ends with its status', async () => {
  await using worker = start('process.exit(3)', process.execPath, {}, { processType: 'worker' });
  assert.deepEqual([await worker.started, (await worker.closed)[0]], [null, 3]);
  assert.ok(!worker.isRetired());
});

test('a stopping worker finishes below a shell or a launcher, and its pool processes get no signal', async () => {
  const worker = `const pool = require('node:child_process').spawn('sleep', ['600']);
process.on('SIGTERM', () => setTimeout(() => (console.log('pool', pool.signalCode), pool.kill(), process.exit()), 400));
console.log('up');`;
  const launcher = `require('node:child_process').spawn(process.execPath, ['-e', process.env.WORKER], { stdio: 'inherit' });`;
  for (const [source, program] of [
    [worker, process.execPath],
    [`'${process.execPath}' -e "$WORKER"; true`, '/bin/sh'],
    [launcher, process.execPath],
  ]) {
    await using running = start(source, program, { WORKER: worker }, { processType: 'worker' });
    await once(running.stdout, 'data');
    void running.call({});
    assert.equal(await text(running.stdout), 'pool null\n');
    assert.equal((await running.closed)[0], 0);
  }
});
