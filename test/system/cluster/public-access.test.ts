/** Servers in debug mode and sites that demand a login, on a real daemon. test/external has real Django. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FunctionUser } from '../../support/function-user.ts';
import { getPath } from '../../support/get-path.ts';
import { sharedCluster } from '../../support/shared-cluster.ts';

const oneNode = sharedCluster(1, ['--function-urls', '127.0.0.1:0']);

/** Like Django with a catch-all, it shows a debug page only for an invalid host name. */
const SERVER = `import http.server, os
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        is_invalid = "_" in self.headers["Host"]
        self.send_response(400 if is_invalid else 200)
        self.end_headers()
        is_debug = is_invalid and os.environ.get("DEBUG")
        self.wfile.write(b"Django Version: 6.1, Python Executable: python" if is_debug else b"shop")
http.server.HTTPServer(("127.0.0.1", int(os.environ["PORT"])), Handler).serve_forever()
`;

test('a given server with DEBUG from a variable is refused, and the check counts as no call', async () => {
  using user = new FunctionUser((await oneNode()).first);
  user.write({ 'shop/main.py': SERVER });
  const deploy = ['deploy', 'shop', '--serve', 'python3 main.py', '--url', 'public'];
  assert.match(await user.fails(5, ...deploy, '--env', 'DEBUG=1'), /turn DEBUG off.*--url token/s);
  const { function_url: url } = await user.json(...deploy);
  const [{ calls, health }] = (await user.json('function', 'list')).functions;
  assert.equal(calls, 0);
  assert.equal(health, 'idle');
  assert.match(await user.fails(5, 'update', 'shop', '--env', 'DEBUG=1'), /DEBUG on/);
  assert.equal((await getPath(url, '/')).text, 'shop');
});

test('a site that demands a login is refused, also if only its source does', async () => {
  const { first: node } = await oneNode();
  using user = new FunctionUser(node);
  user.write({
    'staff/index.html': 'plans',
    'staff/.htpasswd': 'ann:x',
    'staff/_headers': '/*\n  Basic-Auth: a:b',
  });
  const deploy = ['deploy', 'staff', '--static', '.'];
  const refusal = /would let anyone reach .* does not enforce the access rules/s;
  assert.match(await user.fails(5, ...deploy, '--url', 'public'), refusal);
  await user.ok(...deploy, '--url', 'token');
  assert.match(await user.fails(5, 'update', 'staff', '--url', 'public'), refusal);
  assert.match(await user.fails(5, 'alias', 'set', 'staff@live', '1', '--url', 'public'), refusal);
  const routes = [
    { method: 'GET', path: '/other', function_name: 'staff', access: 'token' },
    { method: 'ANY', path: '$default', function_name: 'staff', access: 'public' },
  ];
  user.write({ 'routes.json': JSON.stringify({ routes }) });
  assert.match(await user.fails(5, 'routes', 'set', 'web', 'routes.json'), refusal);

  user.write({
    'built/page.html': 'plans',
    'built/functions/_middleware.js': "export const onRequest = () => new Response('no', { status: 401 });",
  });
  const build = ['--build', 'mkdir out && cp page.html out/index.html && rm -r functions', '--static', 'out'];
  await user.ok('deploy', 'built', ...build, '--url', 'token');
  assert.match(await user.fails(5, 'update', 'built', '--url', 'public'), refusal);
});
