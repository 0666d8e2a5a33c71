/** Functions that call each other, on two nodes. The cluster installs AWS's clients from the registries. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { buildSync } from 'esbuild';
import { MAX_CHAIN } from '../../../protocols/schema/callers.ts';
import { TestCluster } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { EXAMPLES, FunctionUser } from '../../support/function-user.ts';
import { NO_SERVER_SANDBOX } from '../../support/server-sandbox.ts';
import { TenantCaller } from '../../support/tenant-caller.ts';

/** Submits a job for each request, and the job calls back. A request with `wait` stays open until one has `stop`. */
const BOARD = `import json, os, threading, urllib.request
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
stopped = threading.Event()
class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        event = json.loads(self.rfile.read(int(self.headers["content-length"])))
        headers = {"Authorization": "Bearer " + os.environ["FSCHED_API_TOKEN"], "Prefer": "respond-async, wait=0"}
        job = urllib.request.Request(os.environ["FSCHED_API"] + "/functions/job/invoke", b'{"to": "board"}', headers)
        if "stop" in event: stopped.set()
        if not stopped.is_set(): urllib.request.urlopen(job).read()
        if "wait" in event: stopped.wait()
        self.send_response(200)
        self.send_header("content-type", "application/json")
        self.end_headers()
        self.wfile.write(b"{}")
ThreadingHTTPServer(("127.0.0.1", int(os.environ["PORT"])), Handler).serve_forever()`;

/** Sends `payload` to the function `to`, or else says who has called. */
const RELAY = `import json, os, urllib.error, urllib.request
def handler(event, context):
    if "fail" in event: raise KeyError("no such row")
    if "secrets" in event: return dict(os.environ)
    if "to" not in event:
        print("called by", context.caller)
        return {"caller": context.caller, "trace": os.environ.get("TRACEPARENT")}
    path = event.get("path") or f"/functions/{event['to']}/invoke{event.get('query', '')}"
    headers = {"Authorization": "Bearer " + os.environ["FSCHED_API_TOKEN"], **event.get("headers", {})}
    body = {**event, "depth": event["depth"] + 1} if "depth" in event else event.get("payload", {})
    try:
        with urllib.request.urlopen(urllib.request.Request(os.environ["FSCHED_API"] + path, json.dumps(body).encode(), headers)) as response:
            return json.load(response)
    except urllib.error.HTTPError as error:
        print("refused at", event.get("depth"))
        return {"status": error.code, "depth": event.get("depth"), **json.load(error)}
`;
const SERVER = `import json, os, subprocess
from http.server import BaseHTTPRequestHandler, HTTPServer
class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        self.rfile.read(int(self.headers["content-length"]))
        body = json.dumps({"caller": self.headers.get_all("x-fsched-caller"), "called": json.loads(subprocess.check_output(["sh", "call.sh"]))})
        self.send_response(200)
        self.end_headers()
        self.wfile.write(body.encode())
HTTPServer(("127.0.0.1", int(os.environ["PORT"])), Handler).serve_forever()
`;
const CURL =
  'curl -sS --oauth2-bearer "$FSCHED_API_TOKEN" -d {} "$FSCHED_API/functions/callee/invoke" && echo\n';
const BOTO3 = `import boto3, json
def handler(event, context):
    client = boto3.client("lambda")
    def invoke(name, **more):
        try: response = client.invoke(FunctionName=name, **more)
        except client.exceptions.ClientError as error: return error.response["Error"]["Code"]
        return json.loads(response["Payload"].read() or "{}").get("caller", response["StatusCode"])
    names = [invoke(name) for name in ["callee", "beta/open", "beta/closed", "other"]]
    return [*names, invoke("callee", InvocationType="Event"), boto3.Session().get_credentials().access_key[:3]]
`;
const AWS_SDK = `import { InvokeCommand, LambdaClient } from '@aws-sdk/client-lambda';
export const handler = async () =>
  JSON.parse((await new LambdaClient().send(new InvokeCommand({ FunctionName: 'callee' }))).Payload.transformToString());
`;
const CLIENT = join(import.meta.dirname, '../../../client/index.ts');
const OWN_CLIENT = `import { createFschedClient } from './client.mjs';
const client = createFschedClient({ url: process.env.FSCHED_API, token: process.env.FSCHED_API_TOKEN });
export const handler = async () =>
  (await client.POST('/functions/{name}/invoke', { params: { path: { name: 'callee' } }, body: {} })).data;
`;
const TRACE = '0af7651916cd43dd8448eb211c80319c';
const options = { skip: NO_SERVER_SANDBOX };

const cluster = await TestCluster.of(2, [
  '--gateways',
  '2',
  '--allow-network',
  '--share-with',
  '*',
  '--function-urls',
  '127.0.0.1:0',
]);
const node = await cluster.follower();
const user = new FunctionUser(node);
after(async () => {
  user[Symbol.dispose]();
  await cluster[Symbol.asyncDispose]();
});
user.write({
  'relay/app.py': RELAY,
  'site/server.py': SERVER,
  'site/call.sh': CURL,
  'site/Procfile':
    'web: python3 server.py\nworker: until sh call.sh; do sleep 1; done; sleep 999\nrelease: sh call.sh\n',
  'boto/app.py': BOTO3,
  'sdk/index.mjs': AWS_SDK,
});
const deploy = (tenant: string, name: string, ...flags: string[]) =>
  user.ok('deploy', 'relay', '--name', name, '--tenant', tenant, ...flags);
const invoke = async (name: string, event: object, tenant = 'acme', headers = {}) =>
  (await node.post(`/functions/${name}/invoke`, event, { 'fsched-tenant': tenant, ...headers })).json;
const relay = (event: object) => invoke('caller', event);
const operator = new TenantCaller(node);
const acme = new TenantCaller(node, { actsFor: 'acme' });

test(
  'a function without network access calls the listed functions, and they learn its name',
  options,
  async () => {
    for (const tenant of ['acme', 'beta']) await operator.ok('PUT', `/tenants/${tenant}`, {});
    await Promise.all([
      deploy('acme', 'callee'),
      deploy('acme', 'other'),
      deploy('acme', 'caller', '--calls', 'callee,site,other@live,beta/open,beta/closed,beta/missing'),
      deploy('beta', 'open', '--callers', 'acme/*'),
      deploy('beta', 'closed', '--callers', 'acme/another'),
    ]);
    assert.equal((await relay({ to: 'callee' })).caller, 'acme/caller');
    assert.equal((await relay({ to: 'callee', query: '?durable=true' })).caller, 'acme/caller');
    const { run_id: id } = await relay({ to: 'callee', headers: { prefer: 'respond-async' } });
    const result = await eventually('the result', async () => (await acme.ok('GET', `/runs/${id}`)).result);
    assert.equal(result.value.caller, 'acme/caller');
    assert.equal((await invoke('callee', {})).caller, null);
  },
);

test('it can call nothing else, and do nothing else', options, async () => {
  for (const query of ['', '?durable=true']) {
    const refusal = await relay({ to: 'other', query });
    assert.equal(refusal.status, 403);
    assert.match(refusal.message, /not "other": deploy it with that in --calls/);
  }
  assert.equal((await relay({ to: 'callee@1' })).status, 403);
  assert.equal((await relay({ to: 'callee', query: '?time_limit_seconds=999' })).status, 403);
  for (const path of ['/submit', '/functions', '/tokens'])
    assert.equal((await relay({ to: '', path, payload: { function_name: 'callee' } })).status, 403, path);
  const asOperator = await relay({ to: 'other', headers: { Authorization: `Bearer ${node.apiToken}` } });
  assert.equal(asOperator.status, 401);
});

test('a leaked token is useless, and no client can name a caller', options, async () => {
  const { FSCHED_API_TOKEN: token } = await relay({ secrets: true });
  assert.equal(
    (await invoke('callee', {}, 'acme', { authorization: `Bearer ${token}` })).code,
    'UNAUTHORIZED',
  );
  const claim = encodeURIComponent(JSON.stringify({ calls: ['callee', 'other'], callers: ['acme/forged'] }));
  for (const query of ['', '?durable=true']) {
    const { json } = await node.post(
      `/functions/callee/invoke${query}`,
      {},
      { 'fsched-tenant': 'acme', 'fsched-claim': claim },
    );
    assert.equal(json.caller, null);
    assert.equal(
      (await relay({ to: 'callee', query, headers: { 'fsched-claim': claim } })).caller,
      'acme/caller',
    );
  }
});

test('the trace continues', options, async () => {
  for (const query of ['', '?durable=true']) {
    const { trace } = await invoke('caller', { to: 'callee', query }, 'acme', {
      traceparent: `00-${TRACE}-b7ad6b7169203331-01`,
    });
    assert.match(trace, new RegExp(TRACE));
  }
});

test("another tenant's function needs consent, and without it seems not to exist", options, async () => {
  for (const query of ['', '?durable=true']) {
    assert.equal((await relay({ to: 'beta%2Fopen', query })).caller, 'acme/caller');
    const closed = await relay({ to: 'beta%2Fclosed', query });
    const missing = await relay({ to: 'beta%2Fmissing', query });
    assert.equal(closed.status, 404);
    assert.deepEqual(closed, { ...missing, message: missing.message.replace('missing', 'closed') });
    const { exception } = await relay({ to: 'beta%2Fopen', query, payload: { fail: true } });
    assert.deepEqual([exception.type, exception.stack], ['KeyError', '']);
  }
  await user.ok('update', 'open', '--tenant', 'beta', '--callers', 'acme/boto');
  assert.equal((await relay({ to: 'beta%2Fopen' })).status, 404);
});

test(
  'servers, workers, release and exec commands call too, with and without network access',
  options,
  async () => {
    const site = ['--tenant', 'acme', '--calls', 'callee'];
    for (const [round, network] of ['--no-network', '--network'].entries()) {
      const { stderr, exitCode } = await user.run('deploy', 'site', ...site, network, '--scale', 'worker=1');
      assert.equal(exitCode, 0, stderr);
      assert.match(stderr, /"caller": ?"acme\/site"/);
      const { caller, called } = await relay({ to: 'site' });
      assert.deepEqual({ caller, called: called.caller }, { caller: ['acme/caller'], called: 'acme/site' });
      assert.match(await user.ok('exec', 'site', '--tenant', 'acme', '--', 'sh', 'call.sh'), /acme\/site/);
      await eventually("the worker's call", async () =>
        new RegExp(`v${round + 1} .*"acme/site"`).test(
          await user.ok('logs', '--function', 'site', '--tenant', 'acme'),
        ),
      );
    }
    await user.ok('function', 'delete', 'site', '--tenant', 'acme', '--yes');
  },
);

test("boto3 and the AWS SDK work unchanged, and a function's own keys stay", options, async () => {
  const flags = [
    '--tenant',
    'acme',
    '--calls',
    'callee,beta/open,beta/closed',
    '--env',
    'AWS_EC2_METADATA_DISABLED=true',
  ];
  await Promise.all(['boto', 'sdk'].map((name) => user.ok('deploy', name, ...flags)));
  const results = ['acme/boto', 'acme/boto', 'ResourceNotFoundException', 'AccessDeniedException', 202];
  assert.deepEqual(await invoke('boto', {}), [...results, 'FSI']);
  assert.equal((await invoke('sdk', {})).caller, 'acme/sdk');
  await user.ok(
    'update',
    'boto',
    '--tenant',
    'acme',
    '--env',
    'AWS_ACCESS_KEY_ID=own',
    '--env',
    'AWS_SECRET_ACCESS_KEY=dummy',
  );
  assert.deepEqual(await invoke('boto', {}), [...results, 'own']);
});

test('our own client works unchanged', options, async () => {
  user.write({
    'own/index.mjs': OWN_CLIENT,
    'own/client.mjs':
      buildSync({ entryPoints: [CLIENT], bundle: true, format: 'esm', platform: 'node', write: false })
        .outputFiles[0]?.text ?? '',
  });
  await user.ok('deploy', 'own', '--tenant', 'acme', '--calls', 'callee', '--handler', 'index.handler');
  assert.equal((await invoke('own', {})).caller, 'acme/own');
});

test('a loop ends, although its first caller has used up the quota', options, async () => {
  await operator.ok('PUT', '/tenants/tight', { limits: { runs: 1 } });
  await deploy('tight', 'loop', '--calls', 'loop');
  const { status, depth, message } = await invoke('loop', { to: 'loop', depth: 0 }, 'tight');
  assert.deepEqual({ status, depth }, { status: 400, depth: MAX_CHAIN }, message);
});

test('a loop of events ends too', options, async () => {
  await deploy('acme', 'echo', '--calls', 'echo');
  await invoke('echo', { to: 'echo', depth: 0, headers: { prefer: 'respond-async, wait=0' } });
  await eventually('the last event', async () => {
    const { runs } = await acme.ok('GET', '/runs?function_name=echo&state=succeeded');
    return runs.length >= MAX_CHAIN;
  });
  assert.equal((await acme.ok('GET', '/runs?function_name=echo')).runs.length, MAX_CHAIN);
});

test(
  'a loop between a server and a job is a problem while a longer call of the server is open',
  options,
  async () => {
    user.write({ 'board/Procfile': 'web: python3 server.py\n', 'board/server.py': BOARD });
    await deploy('acme', 'job', '--calls', 'board');
    await user.ok('deploy', 'board', '--tenant', 'acme', '--calls', 'job', '--max-instances', '1');
    const waiting = invoke('board', { wait: true });
    const { name } = await eventually('the problem', async () => {
      const { functions } = await acme.ok('GET', '/functions');
      return functions.find((each: { problem_codes?: string[] }) =>
        each.problem_codes?.includes('call-loop'),
      );
    });
    await Promise.all([waiting, invoke('board', { stop: true })]);
    assert.equal(name, 'board');
  },
);

test("a call to another function does not go to the caller's proxy", options, async () => {
  const proxy = ['--env', 'http_proxy=http://127.0.0.1:9', '--env', 'no_proxy=other.test'];
  await deploy('acme', 'proxied', '--calls', 'callee', ...proxy);
  assert.equal((await invoke('proxied', { to: 'callee' })).caller, 'acme/proxied');
});

test('the example needs no token and no network', options, async () => {
  await user.ok('deploy', join(EXAMPLES, 'hello'));
  await user.ok('deploy', join(EXAMPLES, 'signup'), '--calls', 'hello');
  assert.equal((await invoke('signup', { name: 'Ada' }, 'default')).greeting, 'Hello, Ada!');
});

test('an invoke token calls its functions, and reads nothing', options, async () => {
  const { token } = await user.json('token', 'create', '--of', 'acme', '--calls', 'callee,gone');
  const holder = new TenantCaller(node, { token });
  assert.equal(JSON.parse(await holder.cli('invoke', 'callee')).caller, null);
  await assert.rejects(holder.cli('invoke', 'gone'), /no function|not found|unknown/i);
  await assert.rejects(holder.cli('invoke', 'other'), /may call only callee, gone/);
  for (const query of ['', '?durable=true']) {
    const { json } = await holder.request('POST', `/functions/callee/invoke${query}`, { fail: true });
    assert.deepEqual([json.exception.type, json.exception.stack], ['KeyError', '']);
  }
  assert.equal((await holder.request('POST', '/functions/callee/invoke?logs=true', {})).status, 403);
  for (const path of ['/functions', '/functions/callee', '/functions/callee/logs', '/runs', '/tenants'])
    assert.equal((await holder.request('GET', path)).status, 403, path);
  assert.equal((await holder.request('POST', '/submit', { function_name: 'callee' })).status, 403);
});

test('consent, calls and tokens end with the tenant that they name', options, async () => {
  const openShop = async () => {
    await operator.ok('PUT', '/tenants/shop', {});
    await deploy('shop', 'checkout', '--calls', 'beta/pay', '--callers', 'beta/pay');
  };
  const deployPay = () => deploy('beta', 'pay', '--callers', 'shop/checkout', '--calls', 'shop/checkout');
  /** The result of a direct and of a durable call in each direction. */
  const results = async () => {
    const call = (from: string, tenant: string, to: string) =>
      Promise.all(
        ['', '?durable=true'].map(async (query) => {
          const { caller, status } = await invoke(from, { to, query }, tenant);
          return caller ?? status;
        }),
      );
    return {
      toPay: await call('checkout', 'shop', 'beta%2Fpay'),
      toShop: await call('pay', 'beta', 'shop%2Fcheckout'),
    };
  };
  const open = { toPay: ['shop/checkout', 'shop/checkout'], toShop: ['beta/pay', 'beta/pay'] };
  const ended = { toPay: [404, 404], toShop: [403, 403] };
  await deployPay();
  await openShop();
  const { token } = await user.json('token', 'create', '--calls', 'shop/checkout');
  const holder = new TenantCaller(node, { token, actsFor: 'shop' });
  await holder.ok('POST', '/functions/checkout/invoke', {});
  assert.deepEqual(await results(), open);

  await user.ok('function', 'delete', 'checkout', '--tenant', 'shop', '--yes');
  await operator.ok('DELETE', '/tenants/shop');
  await openShop();
  assert.deepEqual(await results(), ended);
  assert.equal((await holder.request('POST', '/functions/checkout/invoke', {})).status, 401);
  const shown = () => user.json('function', 'show', 'pay', '--tenant', 'beta');
  assert.match((await shown()).problems.join(), /--callers shop\/checkout/);

  await user.ok('update', 'pay', '--tenant', 'beta', '--env', 'A=1');
  await user.ok('rollback', 'pay', '1', '--tenant', 'beta');
  await deployPay();
  assert.deepEqual(await results(), ended);
  await user.ok(
    'update',
    'pay',
    '--tenant',
    'beta',
    '--callers',
    'shop/checkout',
    '--calls',
    'shop/checkout',
  );
  assert.deepEqual(await results(), open);
  assert.deepEqual((await shown()).problems, []);
  await cluster.untilStatesAreEqual();
});

test("a tenant's usage has calls, CPU time and memory", options, async () => {
  await eventually('the usage', async () => {
    await invoke('callee', {});
    const { tenants } = await acme.ok('GET', '/tenants');
    return tenants[0].calls > 10 && tenants[0].cpu_seconds > 0.1 && tenants[0].memory_bytes > 2 ** 20;
  });
});
