/** What runtime revision 3 gives web servers, with real processes in the launcher's sandbox. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { fstatSync, globSync, readdirSync } from 'node:fs';
import { createServer } from 'node:http';
import { connect } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { test } from 'node:test';
import { Dialer } from '../../../../node/worker/exec/resident/dialer.ts';
import type { Dispatch } from '../../../../protocols/schema/attempt.ts';
import type { Handler } from '../../../../protocols/schema/function.ts';
import { dispatchOf } from '../../../support/builders/entities.ts';
import { eventually } from '../../../support/eventually.ts';
import { listenOnFreePort } from '../../../support/local-server.ts';
import { NO_SERVER_SANDBOX } from '../../../support/server-sandbox.ts';
import { sandboxed } from './function-bench.ts';
import { NO_SANDBOX } from './isolation/machine.ts';
import type { LaunchBenchOptions } from './launch-bench.ts';
import { residentBench } from './resident-bench.ts';

/** The server executes its event as Python, and responds with the variable `r`. */
const SERVER = `import json, os, select, signal, socket, sys, time, urllib.request
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
def attempt(work):
    try: return work() and "ok" or "ok"
    except OSError as error: return os.strerror(error.errno)
class Handler(BaseHTTPRequestHandler):
    def log_message(self, *_): pass
    def do_POST(self):
        exec(json.loads(self.rfile.read(int(self.headers["content-length"]))), globals())
        body = json.dumps(globals().pop("r", None)).encode()
        self.send_response(200)
        self.send_header("content-length", len(body))
        self.end_headers()
        self.wfile.write(body)
ThreadingHTTPServer(("0.0.0.0", int(os.environ.get("FIXED") or os.environ["PORT"])), Handler).serve_forever()
`;

async function serverBench(options: LaunchBenchOptions = {}) {
  const node = await residentBench({ isolation: { ...sandboxed(), allowNetwork: true }, ...options });
  const code = await node.deploy({ 'server.py': SERVER, 'cache/page': 'old', 'cache/other': '' });
  const orderOf = (changes: Partial<Dispatch> = {}, own: Partial<Handler> = {}, revision = 3): Dispatch => {
    const handler = { runtime: 'http', file: 'server.py', name: 'server', language: 'python' } as const;
    return dispatchOf({
      ...code,
      runId: randomUUID(),
      taskId: randomUUID(),
      domain: node.bench.domain.id,
      timeLimitMs: 300_000,
      deployment: {
        handler: { ...handler, command: 'python server.py; exit 7', ...own },
        dependencies: null,
        revision,
      },
      ...changes,
    });
  };
  return { ...node, orderOf, start: (...given: Parameters<typeof orderOf>) => node.open(orderOf(...given)) };
}

const skip = NO_SANDBOX || NO_SERVER_SANDBOX;

const connects = (port: number): Promise<boolean> => {
  const socket = connect(port, '127.0.0.1');
  return once(socket, 'connect')
    .then(() => true)
    .catch(() => false)
    .finally(() => socket.destroy());
};

async function listen() {
  const server = createServer((_, response) => response.end('from the node'));
  const port = await listenOnFreePort(server);
  const close = () => new Promise<void>((resolve) => server.close(() => resolve()));
  return { port, [Symbol.asyncDispose]: close };
}

test('each instance of a server has its own writable code, which disappears with it', { skip }, async () => {
  await using node = await serverBench();
  {
    await using one = await node.start();
    await using other = await node.start();
    const change = `open("cache/page", "w").write("new"); os.remove("cache/other"); os.makedirs("a/b")
os.chmod("cache", 0o500); open("/run/app.pid", "w"); r = os.getcwd()`;
    const read = 'r = [open("/var/task/cache/page").read(), sorted(os.listdir("cache")), os.path.isdir("a")]';
    assert.equal(await one.value(change), '/var/task');
    assert.deepEqual(await one.value(read), ['new', ['page'], true]);
    assert.deepEqual(await other.value(read), ['old', ['other', 'page'], false]);
    const outside = `layers = os.path.dirname(os.environ["HOME"]) + "/layers"
r = [os.listdir(layers), attempt(lambda: os.mkdir("/usr/new")), attempt(lambda: os.mkdir("/new"))]`;
    assert.deepEqual(await one.value(outside), [[], 'Read-only file system', 'Read-only file system']);
  }
  await eventually('an empty work directory', () =>
    readdirSync(node.bench.executor.root ?? '').every((name) => !name.startsWith('resident')),
  );
});

test('a server of revision 2 keeps its read-only code and its port on the node', { skip }, async () => {
  await using node = await serverBench();
  await using old = await node.start({ network: true }, {}, 2);
  const write = 'r = attempt(lambda: open("cache/page", "w"))';
  assert.match(String(await old.value(write)), /Read-only file system|Permission denied/);
  assert.equal(await connects(Number(await old.value('r = os.environ["PORT"]'))), true);
});

test('what a server writes to /proc/1/fd reaches its log', { skip }, async () => {
  await using node = await serverBench();
  await using server = await node.start();
  await server.value('os.system("echo out > /proc/1/fd/1; echo err >> /proc/1/fd/2")', 'id');
  assert.deepEqual([server.log('id'), server.log('id', 'stderr')], ['out\n', 'err\n']);
});

for (const [what, open] of [
  ['a file', 'f = open("cache/page", "wb")'],
  ['a deleted file', 'f = open("big", "wb"); os.remove("big")'],
])
  test(`${what} in the writable layer counts against the disk limit`, { skip }, async () => {
    await using node = await serverBench({ disk: { bytes: 2 ** 20, files: null } });
    await using server = await node.start();
    await server.value('r = 1');
    const result = await server.call(`${open}; f.write(bytes(2 ** 23)); f.flush(); time.sleep(100)`);
    assert.match(result.type === 'error' ? result.error.message : result.type, /disk/);
  });

test('with network access, ports are private and the services of the node stay reachable', {
  skip,
}, async () => {
  await using node = await serverBench();
  await using database = await listen();
  await using taken = await listen();
  const fixed = { network: true, environment: [{ name: 'FIXED', value: String(taken.port) }] };
  await using one = await node.start(fixed, { port: taken.port });
  await using other = await node.start(fixed, { port: taken.port });
  const query = `r = urllib.request.urlopen("http://127.0.0.1:${database.port}").read().decode()`;
  for (const server of [one, other]) assert.equal(await server.value(query), 'from the node');

  // The node's own listener has closed, so only the servers could accept this connection.
  await taken[Symbol.asyncDispose]();
  assert.equal(await connects(taken.port), false);
  const dial = (port: number) => `r = attempt(lambda: socket.create_connection(("127.0.0.1", ${port})))`;
  await using neighbour = await node.start({ network: true });
  assert.equal(await neighbour.value(dial(taken.port)), 'Connection refused');

  await one.value('inner = socket.create_server(("127.0.0.1", 90))');
  assert.deepEqual([await one.value(dial(90)), await other.value(dial(90))], ['ok', 'Connection refused']);
});

for (const network of [false, true])
  test(`a gateway's socket is its own, and belongs to the server's user (network: ${network})`, {
    skip,
  }, async () => {
    await using node = await serverBench();
    const dialers = () =>
      ['work', 'open'].flatMap((root) => globSync(join(node.bench.directory, root, '*.sock')));
    const server = await node.start({ network });
    const uid = await server.value('r = os.getuid()');
    const [path = assert.fail()] = dialers();
    const dialer = new Dialer(path);
    const opened = await dialer.open(true);
    const socket = (opened.ok ? opened.value : assert.fail(opened.error.cause)).attach();
    const { ino, uid: owner } = fstatSync(Object(socket)._handle.fd);
    const event = JSON.stringify(`import glob
def link(path):
    try: return os.readlink(path)
    except OSError: return None
r = ["socket:[${ino}]" in map(link, glob.glob("/proc/*/fd/*")), os.path.exists("${path}")]`);
    socket.write(`POST / HTTP/1.0\r\nContent-Length: ${event.length}\r\n\r\n${event}`);
    assert.match(await text(socket), /\r\n\[false, false\]$/);
    assert.equal(owner, uid);
    dialer.close();
    await server[Symbol.asyncDispose]();
    assert.deepEqual(dialers(), []);
  });

test('a port that a server binds for IPv6 is private too', { skip }, async () => {
  await using node = await serverBench();
  await using taken = await listen();
  await using server = await node.start({ network: true });
  // On the node's network, this address would be in use.
  const bind = `both = socket.socket(socket.AF_INET6); both.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 0)
r = attempt(lambda: both.bind(("::ffff:127.0.0.1", ${taken.port})))`;
  assert.equal(await server.value(bind), 'ok');
});

test('a private socket keeps its options, its flags and its place in epoll', { skip }, async () => {
  await using node = await serverBench();
  await using server = await node.start({ network: true });
  const script = `listener, client, poller = socket.socket(), socket.socket(), select.epoll()
listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT, 1); listener.set_inheritable(True)
listener.bind(("127.0.0.1", 91)); listener.listen()
client.setblocking(False); poller.register(client, select.EPOLLIN); client.connect_ex(("127.0.0.1", 91))
listener.accept()[0].send(b"x"); events = poller.poll(60); poller.modify(client, select.EPOLLOUT)
r = [listener.getsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT), listener.get_inheritable(), client.get_inheritable(),
  os.get_blocking(client.fileno()), [fd == client.fileno() for fd, _ in events], client.recv(1).decode()]`;
  assert.deepEqual(await server.value(script), [1, true, false, false, [true], 'x']);
});

test('a server below a shell gets SIGTERM and time to flush, and what it prints is logged', {
  skip,
}, async () => {
  await using node = await serverBench();
  const flush = 'signal.signal(15, lambda *_: (time.sleep(0.2), print("flushed"), os._exit(0)))';
  const command = `python -c 'import os, signal, time; ${flush}; exec(open("server.py").read())'; exit 7`;
  const server = await node.start({ graceMs: 120_000 }, { command });
  await server.value('r = 1');
  await server.site.close();
  assert.equal(server.log(null), 'flushed\n');
});

test('a server that never closes the probe connection becomes ready', { skip }, async () => {
  await using node = await serverBench();
  const keep =
    'import socketserver; socketserver.TCPServer.shutdown_request = lambda _, each: kept.append(each)';
  const command = `python -c 'kept = []; ${keep}; exec(open("server.py").read())'`;
  for (const network of [false, true]) {
    await using server = await node.start({ network }, { command });
    assert.equal(await server.value('r = len(kept) > 0'), true);
  }
});
