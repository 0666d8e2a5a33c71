/** Real web frameworks, unchanged, on three nodes. This installs packages from the machine's registries. */
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { cpSync } from 'node:fs';
import { get, type IncomingMessage } from 'node:http';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { AFTER_RESPONSE_MS } from '../../node/worker/handlers/after-response.ts';
import { TestCluster } from '../support/daemon-process.ts';
import { EXAMPLES, FunctionUser } from '../support/function-user.ts';
import { requestUrl } from '../support/lambda/url-request.ts';

const cluster = await TestCluster.of(3, ['--function-urls', '127.0.0.1:0']);
await cluster.untilVoters(3);
const user = new FunctionUser(cluster.first);
after(async () => {
  user[Symbol.dispose]();
  await cluster[Symbol.asyncDispose]();
});

const JSON_TYPE = { 'content-type': 'application/json' };

/** Deploys a server and returns its URL at each node. It has one instance, so two of the URLs need a mesh hop. */
async function deploy(name: string, command: string): Promise<string[]> {
  const urls: string[] = [];
  // Only the first deployment changes anything. Each later deployment just returns the function's URL at another node.
  for (user.node of cluster.nodes)
    urls.push(
      (await user.json('deploy', name, '--serve', command, '--url', 'public', '--max-instances', '1'))
        .function_url,
    );
  return urls;
}

/**
 * Invokes the function directly at each node and as a durable run. Asserts that the results are equal, and returns the
 * result.
 */
async function invoke(name: string, event: unknown) {
  const durable = await cluster.first.post(`/functions/${name}/invoke?durable=true`, event);
  for (const node of cluster.nodes)
    assert.deepEqual((await node.post(`/functions/${name}/invoke`, event)).json, durable.json);
  return durable.json;
}

test('FastAPI runs under uvicorn, with server-sent events and a WebSocket', async (t) => {
  cpSync(join(EXAMPLES, 'web'), join(user.directory, 'web'), { recursive: true });
  const urls = await deploy('web', 'uvicorn app:app --port $PORT');
  await t.test('the FastAPI server handles invocation events', async () => {
    assert.deepEqual(await invoke('web', { text: 'to be or not to be' }), { words: 6, top: 'to' });
  });
  await t.test('the FastAPI server handles HTTP requests at its function URL', async () => {
    for (const url of urls) {
      assert.equal((await requestUrl(`${url}/`, JSON_TYPE, '{}')).status, 422);
      assert.equal((await requestUrl(`${url}/docs/`)).headers.location, `${url}/docs`);
      // The countdown lasts a day, so its first event arrives only if the response is streamed.
      const { host, port } = new URL(url);
      const sent = get({ host: '127.0.0.1', port, path: '/countdown/86400', headers: { host } });
      const [events] = (await once(sent, 'response')) as [IncomingMessage];
      assert.match(String(await once(events, 'data')), /^data: 86400\n\n/);
      events.destroy();
      assert.deepEqual(JSON.parse(await exchangeMessage(url, '/live', 'a b a')), { words: 3, top: 'a' });
    }
  });
});

/** Sends one short text message over a WebSocket, and returns the answer (RFC 6455, section 5.2). */
async function exchangeMessage(url: string, path: string, message: string): Promise<string> {
  const { host, port } = new URL(url);
  const key = { 'sec-websocket-key': Buffer.alloc(16).toString('base64'), 'sec-websocket-version': '13' };
  const headers = { host, connection: 'upgrade', upgrade: 'websocket', ...key };
  const sent = get({ host: '127.0.0.1', port, path, headers });
  sent.on('response', ({ statusCode }) => sent.destroy(new Error(`status ${statusCode}`)));
  const [, socket] = await once(sent, 'upgrade');
  socket.write(Buffer.concat([Buffer.from([0x81, 0x80 | message.length, 0, 0, 0, 0]), Buffer.from(message)]));
  const [frame] = await once(socket, 'data');
  socket.destroy();
  return frame.subarray(2).toString();
}

const DJANGO = `import json, os
from django.conf import settings
from django.core.wsgi import get_wsgi_application
from django.http import JsonResponse
from django.urls import path
settings.configure(ROOT_URLCONF=__name__, ALLOWED_HOSTS=[".localhost"], SECRET_KEY="test")
def item(request, name):
    response = JsonResponse({"name": name, "tags": request.GET.getlist("tag"), "form": request.POST.dict(), "url": request.build_absolute_uri()}, status=201)
    response.set_cookie("a", "1")
    response.set_cookie("b", "2")
    return response
urlpatterns = [path("", lambda request: JsonResponse({**json.loads(request.body), "pid": os.getpid()})), path("items/<name>", item)]
application = get_wsgi_application()
`;

test('Django runs under gunicorn', async (t) => {
  user.write({ 'shop/requirements.txt': 'django\ngunicorn', 'shop/site_wsgi.py': DJANGO });
  const urls = await deploy('shop', 'gunicorn site_wsgi');
  const { n, pid } = await invoke('shop', { n: 1 });
  assert.equal(n, 1);
  await t.test('the Django server handles HTTP requests at its function URL', async () => {
    for (const base of urls) {
      const url = `${base}/items/caf%C3%A9?tag=a&tag=b%2Cc`;
      const { status, headers, json } = await requestUrl(
        url,
        { 'content-type': 'application/x-www-form-urlencoded' },
        'x=1',
      );
      assert.deepEqual([status, headers['set-cookie']], [201, ['a=1; Path=/', 'b=2; Path=/']]);
      assert.deepEqual(json(), { name: 'café', tags: ['a', 'b,c'], form: { x: '1' }, url });
    }
  });
  await t.test('a gunicorn worker survives being frozen beyond its default timeout', async () => {
    await delay(AFTER_RESPONSE_MS + 33_000);
    assert.equal((await invoke('shop', {})).pid, pid);
  });
  await t.test("a deploy names gunicorn's timeout however it was set", async () => {
    for (const [script, warning] of [
      ['OPTIONS="-w 1 --timeout 10"; exec gunicorn $OPTIONS site_wsgi', '"--timeout 10"'],
      ['python -m gunicorn -t$((3 + 4)) site_wsgi', '"--timeout 7"'],
      ['GUNICORN_CMD_ARGS="-w 1" gunicorn site_wsgi', '"--timeout 0"'],
      ['echo gunicorn --timeout 10; LIMIT=0; gunicorn --timeout $LIMIT site_wsgi', undefined],
    ] as const) {
      user.write({ 'shop/start.sh': script });
      const { warnings = [] } = await user.json('deploy', 'shop', '--serve', 'sh start.sh');
      assert.equal(/"--timeout \d+"/.exec(warnings.join())?.[0], warning, script);
    }
  });
  await t.test('an import error fails the deployment, although the port was open', async () => {
    user.write({ 'shop/site_wsgi.py': 'import nosuchmodule' });
    assert.match(
      await user.fails(1, 'deploy', 'shop', '--serve', 'gunicorn site_wsgi'),
      /No module named 'nosuchmodule'/,
    );
  });
});

const EXPRESS = `import express from 'express';
const app = express().use(express.json(), express.static('public'));
app.post('/', (request, response) => response.json({ n: 2 * request.body.n }));
app.put('/headers', ({ headers }, response) => response.json(headers));
app.listen(process.env.PORT);
`;

test('an Express server runs as a function', async (t) => {
  user.write({
    'site/package.json': '{"type": "module", "dependencies": {"express": "5"}}',
    'site/src/server.js': EXPRESS,
    'site/public/a.txt': '0123456789',
  });
  const urls = await deploy('site', 'node src/server.js');
  assert.deepEqual(await invoke('site', { n: 21 }), { n: 42 });
  await t.test('the Express server handles HTTP requests at its function URL', async () => {
    for (const url of urls) {
      const part = await requestUrl(`${url}/a.txt`, { range: 'bytes=2-4' });
      assert.deepEqual([part.status, String(part.bytes)], [206, '234']);
      const seen = (await requestUrl(`${url}/headers`, { authorization: 'Bearer own' }, '', 'PUT')).json();
      assert.deepEqual(
        [seen.authorization, seen['x-forwarded-for'], seen['x-forwarded-proto'], seen['x-forwarded-host']],
        ['Bearer own', '127.0.0.1', 'http', new URL(url).host],
      );
      const token = { authorization: `Bearer ${cluster.first.apiToken}` };
      assert.equal((await requestUrl(`${url}/headers`, token, '', 'PUT')).json().authorization, undefined);
    }
  });
  await t.test('a server that ignores PORT gets its own port', async () => {
    user.write({ 'site/src/server.js': EXPRESS.replace('process.env.PORT', '3000') });
    await user.ok('deploy', 'site', '--serve', 'node src/server.js');
    assert.deepEqual(await invoke('site', { n: 1 }), { n: 2 });
  });
});

const DOUBLERS = {
  'functions-framework for Python': {
    command: 'functions-framework --target double',
    'requirements.txt': 'functions-framework',
    'main.py': 'def double(request):\n    return {"n": 2 * request.get_json()["n"]}\n',
  },
  'functions-framework for Node': {
    command: 'functions-framework --target double',
    'package.json': '{"dependencies": {"@google-cloud/functions-framework": "4"}}',
    'index.js': 'exports.double = (request, response) => response.json({ n: 2 * request.body.n });',
  },
  "Knative's runtime for Node": {
    command: 'faas-js-runtime ./index.js',
    'package.json': '{"dependencies": {"faas-js-runtime": "2"}}',
    'index.js': 'module.exports = { handle: async (context, body) => ({ n: 2 * body.n }) };',
  },
};

async function checkDoubles(t: test.TestContext, name: string, command: string): Promise<void> {
  const urls = await deploy(name, command);
  assert.deepEqual(await invoke(name, { n: 21 }), { n: 42 });
  await t.test('the server handles HTTP requests at its function URL', async () => {
    for (const url of urls)
      assert.deepEqual((await requestUrl(`${url}/`, JSON_TYPE, '{"n":2}')).json(), { n: 4 });
  });
}

for (const [index, [title, { command, ...files }]] of Object.entries(DOUBLERS).entries())
  test(`${title} runs as a server`, async (t) => {
    const name = `double${index}`;
    user.write(Object.fromEntries(Object.entries(files).map(([path, text]) => [`${name}/${path}`, text])));
    await checkDoubles(t, name, command);
  });

const GO = `package main
import ("encoding/json"; "net/http"; "os")
func main() {
  http.ListenAndServe(":"+os.Getenv("PORT"), http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
    var event map[string]int
    json.NewDecoder(r.Body).Decode(&event)
    json.NewEncoder(w).Encode(map[string]int{"n": 2 * event["n"]})
  }))
}
`;

test('a Go binary runs as a server', {
  skip: spawnSync('go', ['version']).status !== 0 && 'needs Go',
}, async (t) => {
  user.write({ 'binary/main.go': GO });
  execFileSync('go', ['build', '-o', 'server', 'main.go'], { cwd: join(user.directory, 'binary') });
  await checkDoubles(t, 'binary', './server');
});

test('fastapi run serves the src layout of a uv workspace beside a frontend, and an edit installs nothing', async () => {
  const main = (word: string) => `import os, sys
from importlib.metadata import version
from fastapi import FastAPI
from shop import NAME
app = FastAPI()
@app.post("/")
def event():
    return ["${word}", NAME, version("shop"), sys.prefix == os.environ["VIRTUAL_ENV"]]
`;
  user.write({
    'stack/pyproject.toml': '[tool.uv.workspace]\nmembers = ["backend"]\n',
    'stack/package.json': '{"dependencies": {"vite": "7"}}',
    'stack/bun.lock': '{}',
    'stack/backend/pyproject.toml':
      '[project]\nname = "shop"\nversion = "1.2"\ndependencies = ["fastapi", "fastapi-cli"]\n',
    'stack/backend/src/shop/__init__.py': 'NAME = "shop"\n',
    'stack/backend/src/shop/main.py': main('first'),
  });
  const command = 'PYTHONPATH=. fastapi run --entrypoint shop.main:app --port $PORT';
  await deploy('stack', command);
  assert.deepEqual(await invoke('stack', {}), ['first', 'shop', '1.2', true]);
  user.write({ 'stack/backend/src/shop/main.py': main('second') });
  assert.equal((await user.json('deploy', 'stack', '--serve', command)).build, 'reused');
  assert.equal((await invoke('stack', {}))[0], 'second');
});
