/**
 * Tests web servers on a real daemon. server-bridge.slow.test.ts tests the details, and external/ tests real
 * frameworks.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { get } from 'node:http';
import { after, test } from 'node:test';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { requestUrl } from '../../support/lambda/url-request.ts';
import { within } from './conformance/patience.ts';

const cluster = await TestCluster.of(1, [
  '--llc',
  'emulated',
  '--allow-network',
  '--function-urls',
  '127.0.0.1:0',
]);
const node = cluster.first;
const user = new FunctionUser(node);
after(async () => {
  user[Symbol.dispose]();
  await cluster[Symbol.asyncDispose]();
});

const SERVER = `import json, os, socket
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
PROCESS = os.urandom(8).hex()
class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    def do_POST(self):
        event = json.loads(self.rfile.read(int(self.headers["content-length"])))
        if "exit" in event: os._exit(event["exit"])
        if "deaf" in event:
            self.server.socket.shutdown(socket.SHUT_RDWR)
            self.close_connection = True
            return
        print("got", event)
        devices = [name for _, name in socket.if_nameindex()]
        body = json.dumps({"event": event, "path": self.path, "process": PROCESS, "port": self.server.server_port, "devices": devices})
        self.send_response(event.get("status", 200))
        self.send_header("content-length", len(body))
        self.end_headers()
        self.wfile.write(body.encode())
    def do_PUT(self):
        body = json.dumps([self.path, self.headers["authorization"], self.headers["x-forwarded-for"], self.rfile.read(2).hex()])
        self.send_response(207)
        self.send_header("content-length", len(body))
        self.end_headers()
        self.wfile.write(body.encode())
ThreadingHTTPServer(("127.0.0.1", int(os.environ["PORT"])), Handler).serve_forever()
`;
user.write({ 'api/server.py': SERVER });

const invoke = (event: object, query = '') => node.post(`/functions/api/invoke${query}`, event);

test('a web server that does not start fails even its first deployment, and the error shows its output', async () => {
  assert.match(
    await user.fails(1, 'deploy', 'api', '--serve', 'echo no database; exit 3'),
    /status 3.*no database/s,
  );
  assert.equal((await node.get('/functions/api')).status, 404);
});

test('direct calls and durable runs post their event to the same resident server', async () => {
  const deployed = await user.json('deploy', 'api', '--serve', 'python server.py', '--url', 'token');
  assert.deepEqual([deployed.verification, deployed.scaling.concurrency], ['loaded', 80]);
  const { json: first } = await invoke({ n: 1 });
  assert.deepEqual([first.event, first.path], [{ n: 1 }, '/']);
  const { result } = await user.json('invoke', '--durable', 'api', '{"n":2}');
  const { result: next } = await user.json('invoke', '--durable', 'api', '{"n":3}');
  assert.deepEqual([result.value.event, result.value.process], [{ n: 2 }, next.value.process]);
  // Other users may be unable to raise a priority again, and then keep best-effort runs apart from calls.
  if (process.getuid?.() === 0) assert.equal(result.value.process, first.process);
  if (result.isolation.sandbox !== 'none') assert.deepEqual([first.port, first.devices], [8080, ['lo']]);
  await eventually('its log', async () =>
    (await user.ok('logs', '--function', 'api')).includes("got {'n': 1}"),
  );
});

test("requests to a server's function URL and routes reach the server without fsched's token", async () => {
  user.write({
    'routes.json': '{"routes": [{"method": "PUT", "path": "/a/{rest+}", "function_name": "api"}]}',
  });
  await user.ok('routes', 'set', 'shop', 'routes.json');
  const { function_url: url } = await user.json(
    'deploy',
    'api',
    '--serve',
    'python server.py',
    '--url',
    'token',
  );
  const path = '/a/b%2Fc?x=1&x=%20';
  const token = { authorization: `Bearer ${node.apiToken}` };
  for (const base of [url, url.replace('//api.', '//shop.')]) {
    const { status, json } = await requestUrl(base + path, token, Uint8Array.of(0, 255), 'PUT');
    assert.deepEqual([status, json()], [207, [path, null, '127.0.0.1', '00ff']]);
  }
});

test('an error status fails the call, and a server that exits is replaced', async () => {
  const { process } = (await invoke({})).json;
  assert.match(JSON.stringify((await invoke({ status: 503 })).json), /Server\.Status503/);
  assert.equal((await invoke({})).json.process, process);
  assert.match(
    JSON.stringify((await invoke({ exit: 9 })).json),
    /Runtime\.ExitError|Server\.ConnectionError/,
  );
  const { json } = await invoke({});
  assert.notEqual(json.process ?? assert.fail(JSON.stringify(json)), process);
});

test('a call that finds its server no longer listening goes to a new instance', async () => {
  for (const isDurable of [false, true]) {
    const { process } = (await invoke({})).json;
    assert.match(JSON.stringify((await invoke({ deaf: true })).json), /Server\.ConnectionError/);
    const json = isDurable
      ? (await user.json('invoke', '--durable', 'api', '{}')).result.value
      : (await invoke({})).json;
    assert.notEqual(json.process ?? assert.fail(JSON.stringify(json)), process);
  }
});

/** Closes its port with its third response. */
const RECYCLING = `let count = 0;
const server = require('node:http').createServer(async (request, response) => {
  const body = await require('node:stream/consumers').buffer(request);
  if (++count === 3) {
    server.close();
    response.setHeader('connection', 'close');
    if (request.url.includes('stay')) setInterval(() => {}, 1000);
  }
  response.end(JSON.stringify({ count, bytes: body.length }));
}).listen(process.env.PORT);`;

test('a server that closes its port to recycle loses no request to its URL', async () => {
  user.write({ 'recycling/server.cjs': RECYCLING });
  const flags = ['--serve', 'node server.cjs', '--url', 'public'];
  const { function_url: url } = await user.json('deploy', 'recycling', ...flags);
  for (const [path, bytes] of [
    ['/stay', 0],
    ['/stay', 10],
    ['/stay', 2 ** 21],
    ['/exit', 10],
    ['/exit', 2 ** 21],
    ['/exit', 0],
  ] as const)
    for (const count of [1, 2, 3]) {
      const { status, json } = await requestUrl(url + path, {}, bytes ? Buffer.alloc(bytes) : undefined);
      assert.deepEqual({ status, ...json() }, { status: 200, count, bytes });
    }
});

test('an anonymous event stream survives a new version, and ends when its URL is closed', async () => {
  user.write({
    'ticking/server.cjs': `require('node:http').createServer((request, response) => {
      setInterval(() => response.write('.'), 50);
    }).listen(process.env.PORT);`,
  });
  const flags = ['--serve', 'node server.cjs', '--url', 'public'];
  const { host, port } = new URL((await user.json('deploy', 'ticking', ...flags)).function_url);
  const [response] = await once(get({ host: '127.0.0.1', port, headers: { host } }), 'response');
  const ended = once(response.resume(), 'error');
  await user.ok('update', 'ticking', '--env', 'A=1');
  for (let ticks = 0; ticks < 30; ticks++) await once(response, 'data');
  await user.ok('update', 'ticking', '--url', 'token');
  assert.equal((await within('the end of the stream', ended))[0].code, 'ECONNRESET');
});

test('a benchmark starts its own server process', async () => {
  const { profile } = await user.json('benchmark', 'api', '--event', '{}', '--executions', '2');
  assert.notEqual(profile.profiler ?? assert.fail(), 'cachegrind');
  assert.equal(profile.interference.alone_seconds.length, 2);
});

test("a visitor cannot send what a server takes for an event, or for an adapter's context", async () => {
  user.write({
    'jobs/server.js': `require('node:http').createServer((request, response) =>
      response.end(JSON.stringify(Object.keys(request.headers).filter((name) => /fsched|amzn/.test(name)))),
    ).listen(process.env.PORT);`,
  });
  const flags = ['--serve', 'node server.js', '--url', 'public'];
  const { function_url: url } = await user.json('deploy', 'jobs', ...flags);
  const forged = { 'x-fsched-deadline-ms': '1', 'x-amzn-request-context': '{}' };
  assert.deepEqual((await node.post('/functions/jobs/invoke', {})).json, ['x-fsched-deadline-ms']);
  assert.deepEqual((await requestUrl(url, forged, 'name=Ada')).json(), []);
  await user.ok('schedule', 'add', 'yearly', 'jobs', '--cron', '@yearly');
  await eventually('the refusal', async () => (await requestUrl(url, {}, '{}')).status === 403);
  await user.ok('update', 'jobs', '--event-path', '/tick');
  assert.equal((await requestUrl(url, {}, 'name=Ada')).status, 200);
  assert.equal((await requestUrl(new URL('/%74ick', url).href, {}, '{}')).status, 403);
});

test('with --network, a new version starts beside the old one, and its port is private or the deploy warns', async () => {
  await user.ok('update', 'api', '--network', '--event-path', '/events');
  const { json: older } = await invoke({});
  const { warnings = [] } = await user.json('update', 'api', '--env', 'A=1');
  const { json: newer } = await invoke({});
  assert.equal(newer.path, '/events');
  assert.notEqual(newer.process, older.process);
  assert.equal(newer.port !== older.port, /without a token/.test(warnings.join()));
});
