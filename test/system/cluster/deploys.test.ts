/** The commands that deploy and publish a function, on a real daemon. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { after, test } from 'node:test';
import { TestCluster } from '../../support/daemon-process.ts';
import { startWatch } from '../../support/deploy-watch.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { requestUrl } from '../../support/lambda/url-request.ts';
import { NO_SANDBOX } from '../../unit/node/worker/isolation/machine.ts';

const cluster = await TestCluster.of(1, ['--function-urls', '127.0.0.1:0']);
const node = cluster.first;
const user = new FunctionUser(node);
after(async () => {
  user[Symbol.dispose]();
  await cluster[Symbol.asyncDispose]();
});

const source = (tag: string) => `import os
PROCESS = os.urandom(8).hex()
if "BREAK" in os.environ: raise RuntimeError("told to break")
def handler(event, context):
    variables = {name: os.environ.get(name) for name in ("A", "B", "PASSWORD")}
    return {"tag": "${tag}", "process": PROCESS, "arn": context.invoked_function_arn, **variables}
`;
const BROKEN = 'print("starting up")\nimport nosuchmodule\ndef handler(event): pass\n';

const invoke = async (name: string) => (await node.post(`/functions/${name}/invoke`, {})).json;
const patch = (name: string, body: object) =>
  node.request(`/functions/${name}`, {
    method: 'PATCH',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(body),
  });

test('a deploy shows why a version fails to load, and --no-verify and a rollback go live', async () => {
  user.write({ 'f.py': source('good') });
  await user.ok('deploy', 'f.py');
  user.write({ 'f.py': BROKEN });
  assert.match(await user.fails(1, 'deploy', 'f.py'), /f\.py", line 2.*starting up/s);
  assert.equal(await user.ok('deploy', 'f.py', '--no-verify'), 'f@2');
  assert.equal(await user.ok('rollback', 'f'), 'f@3');
  assert.equal((await invoke('f')).tag, 'good');
});

test('a canary is set, ignored by an array with a warning, and promoted', async () => {
  await user.ok('alias', 'set', 'f@live', '1', '--canary', '3=50%');
  assert.match((await user.run('submit', 'f@live', '--array', '1-1', '--detach')).stderr, /f@1.*f@3/);
  assert.partialDeepStrictEqual(await user.json('alias', 'promote', 'f@live'), { version: 3, canary: null });
  assert.match((await invoke('f@live')).arn, /:function:f:live$/);
  assert.match((await invoke('f')).arn, /:function:f$/);
});

test('a function update changes only the given settings, and a secret variable reaches only the handler', async () => {
  const password = 'hunter2-of-this-test';
  user.write({ 'g/app.py': source('g'), 'g/fsched.json': '{"url": "token"}', password: `${password}\r\n` });
  await user.ok(
    'deploy',
    'g',
    '--env',
    'A=1',
    '--env',
    'B=2',
    '--secret-env',
    'PASSWORD=password',
    '--memory',
    '256MiB',
  );
  const updated = await user.json('update', 'g', '--env', 'A=9', '--unset', 'url');
  assert.deepEqual(
    [
      updated.environment,
      updated.secret_environment,
      updated.secrets,
      updated.settings,
      updated.memory_bytes,
    ],
    [{ A: '9', B: '2' }, ['PASSWORD'], [], {}, 2 ** 28],
  );
  const one = await invoke('g');
  const two = await invoke('g');
  assert.deepEqual([one.A, one.B, one.PASSWORD, two.process], ['9', '2', password, one.process]);
  const commandLines = readdirSync('/proc').flatMap((pid) => {
    try {
      return readFileSync(`/proc/${pid}/cmdline`, 'utf8');
    } catch {
      return [];
    }
  });
  assert.ok(!JSON.stringify([(await node.get('/tasks')).json, commandLines]).includes(password));

  assert.equal((await patch('g', { environment: { BREAK: '' } })).status, 422);
  const plan = (...flags: string[]) => user.json('deploy', 'g', '--env', 'A=1', '--dry-run', ...flags);
  assert.deepEqual((await plan()).kept, ['memory_bytes', 'environment.B', 'secret_environment.PASSWORD']);
  assert.deepEqual((await plan('--unset', 'memory', '--unset-env', 'PASSWORD')).kept, ['environment.B']);
  assert.deepEqual((await plan('--reset')).dropped, ['variable PASSWORD', 'variable B', 'memory']);
  const restored = (await node.post('/functions/g/rollback', { version: 1 })).json;
  assert.deepEqual(
    [restored.version, restored.settings, (await invoke('g')).PASSWORD],
    [3, { url: 'token' }, password],
  );
});

test('a URL has a payload format and CORS settings, and routes are set, listed and deleted', async () => {
  const routes = [{ method: 'ANY', path: '$default', function_name: 'rest' }];
  user.write({
    'rest.py': 'def handler(event): return {"statusCode": 200, "body": event["httpMethod"]}',
    'routes.json': `\uFEFF${JSON.stringify({ routes })}`,
  });
  const { warnings, function_url: url } = await user.json('deploy', 'rest.py', '--url', 'public');
  assert.match(warnings.join(), /--url-payload/);
  await user.ok('update', 'rest', '--url-payload', '1.0', '--url-cors', '{"allow_origins": ["*"]}');
  const { bytes, headers } = await requestUrl(url, { origin: 'https://example.com' });
  assert.equal(String(bytes), 'GET');
  assert.equal(headers['access-control-allow-origin'], '*');
  assert.match(await user.ok('routes', 'set', 'shop', 'routes.json'), /ANY +\$default +rest +2\.0 +token/);
  user.write({ 'copy.json': await user.ok('routes', 'list', 'shop', '--json') });
  await user.ok('routes', 'set', 'copy', 'copy.json');
  await user.ok('routes', 'delete', 'shop');
  assert.match(await user.ok('routes'), /^copy: http:/);
});

test('deploy says that it leaves out .env, unless .fschedignore includes it', async () => {
  user.write({ 'dotenv/app.py': 'def handler(event): pass', 'dotenv/.env': 'A=1' });
  const deploy = () => user.run('deploy', 'dotenv', '--no-verify');
  assert.match((await deploy()).stderr, /packed 1 file.*\n.*\.env is not uploaded/);
  user.write({ 'dotenv/.fschedignore': '!.env' });
  assert.doesNotMatch((await deploy()).stderr, /not uploaded/);
});

test('a server of files serves no private file, from an archive or a directory', {
  skip: NO_SANDBOX,
}, async () => {
  const serve = ['--serve', 'python3 -m http.server $PORT', '--url', 'public'];
  const pack = (...paths: string[]) =>
    execFileSync('tar', ['-czf', 'files.tgz', '-C', 'files', ...paths], { cwd: user.directory });
  user.write({ 'files/page.txt': 'hello', 'files/.env': 'A=1', 'files/.git/config': '[core]' });
  pack('.');
  const { name, function_url: url, warnings } = await user.json('deploy', 'files.tgz', ...serve);
  const statusOf = async (path: string) => (await requestUrl(new URL(path, url).href)).status;
  assert.equal(name, 'files');
  assert.equal(await statusOf('/page.txt'), 200);
  assert.equal(await statusOf('/.env'), 404);
  assert.equal(await statusOf('/.git/config'), 404);
  assert.match(warnings.join(), /\.env/);

  pack('page.txt');
  const { sha256 } = await user.json('deploy', 'files.tgz', ...serve);
  assert.equal(
    sha256,
    createHash('sha256')
      .update(readFileSync(`${user.directory}/files.tgz`))
      .digest('hex'),
  );

  user.write({ 'files/.gitignore': '*.env', 'files/prod.env': 'A=1' });
  assert.match(await user.fails(2, 'deploy', 'files', ...serve), /prod\.env/);
  assert.equal(await statusOf('/prod.env'), 404);
});

test('deploy --watch deploys each save, survives broken code, follows logs and retains three versions', async () => {
  const logging = (tag: string) => `${source(tag)}print("loading ${tag}", flush=True)\n`;
  user.write({ 'w/app.py': logging('1') });
  const uploads = (await node.get('/files')).json.files.length;
  await using watch = startWatch(user, 'w');
  const printed = (stream: 'stdout' | 'stderr', text: string) =>
    eventually(text, () => watch.output[stream].includes(text));
  await printed('stdout', 'w@1');
  watch.save('w/app.py', BROKEN);
  await printed('stderr', 'nosuchmodule');
  assert.equal((await invoke('w')).tag, '1');
  for (const tag of ['2', '3', '4']) {
    watch.save('w/app.py', logging(tag));
    await printed('stdout', `w@${tag}`);
    assert.equal((await invoke('w')).tag, tag);
  }
  await printed('stdout', 'loading 4');
  await eventually('the deletion of w@1', async () => (await node.get('/functions/w@1')).status === 404);
  assert.deepEqual(
    [(await node.get('/functions/w@2')).status, (await node.get('/files')).json.files.length],
    [200, uploads],
  );
});

const TYPESCRIPT = `import { createRequire } from 'node:module';
@((value: unknown) => value) class Row {}
export async function handler(event: { exit?: true }) {
  if (event.exit) process.exit();
  const frame = new Error().stack.split('\\n')[1];
  const { value } = await import('./late.mts');
  const loaded = Object.keys(createRequire(import.meta.url).cache);
  return { frame, value, hasCompiler: loaded.some((path) => path.includes('tsc-program')) };
}`;

test('later instances start from compiled code, even after a crash of the node', {
  skip: NO_SANDBOX,
}, async () => {
  user.write({ 'app/index.mts': TYPESCRIPT, 'app/late.mts': 'export const value: number = 1' });
  await user.ok('deploy', 'app', '--no-verify');
  const call = async (event = {}) => (await node.post('/functions/app/invoke', event)).json;
  const first = await call();
  assert.equal(first.hasCompiler, true);
  assert.match(first.frame, /index\.mts:5:17/);
  await eventually('an instance without the compiler', async () => {
    await call({ exit: true });
    return (await call()).hasCompiler === false;
  });
  await node.kill('SIGKILL');
  await node.start();
  assert.deepEqual(JSON.parse(await user.ok('invoke', 'app')), { ...first, hasCompiler: false });
});
