/** Verified deploys, updates, rollbacks and --watch on two real daemons. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { after, test } from 'node:test';
import { TestCluster } from '../../support/daemon-process.ts';
import { startWatch } from '../../support/deploy-watch.ts';
import { eventually } from '../../support/eventually.ts';
import { FunctionUser } from '../../support/function-user.ts';

const cluster = await TestCluster.of(2);
const node = await cluster.follower();
const user = new FunctionUser(node);
after(async () => {
  user[Symbol.dispose]();
  await cluster[Symbol.asyncDispose]();
});

const source = (tag: string) => `import os
PROCESS = os.urandom(8).hex()
CALLS = []
if "BREAK" in os.environ: raise RuntimeError("told to break")
def handler(event, context):
    CALLS.append(1)
    variables = {name: os.environ.get(name) for name in ("A", "B", "PASSWORD")}
    return {"tag": "${tag}", "process": PROCESS, "calls": len(CALLS), "version": context.function_version, **variables}
`;
const BROKEN = 'print("starting up")\nimport nosuchmodule\ndef handler(event): pass\n';

const invoke = async (name: string) => (await node.post(`/functions/${name}/invoke`, {})).json;
const patch = (name: string, body: object) =>
  node.request(`/functions/${name}`, {
    method: 'PATCH',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(body),
  });

test('a version that fails to load goes live only if no working version would be replaced', async () => {
  user.write({ 'f.py': BROKEN });
  const first = await user.json('deploy', 'f.py');
  assert.deepEqual([first.version, first.verification], [1, 'failed']);
  assert.match(first.warnings.join(), /nosuchmodule/);
  assert.equal((await patch('f', { environment: { A: '1' } })).json.verification, 'failed');

  user.write({ 'f.py': source('good') });
  assert.equal((await user.json('deploy', 'f.py')).verification, 'loaded');
  const instances = async (): Promise<string[]> =>
    (await node.get('/functions/f/stats')).json.instances.map(({ id }: { id: string }) => id);
  const callWarm = async () => {
    const { json, headers } = await node.post('/functions/f/invoke', {});
    assert.doesNotMatch(headers.get('server-timing') ?? assert.fail(), /cold-start/);
    return json;
  };
  const [loaded = assert.fail()] = await instances();
  const good = await callWarm();
  assert.deepEqual([good.tag, good.calls, good.version], ['good', 1, '3']);
  assert.deepEqual(await instances(), [loaded]);

  user.write({ 'f.py': BROKEN });
  assert.match(await user.fails(1, 'deploy', 'f.py'), /f\.py", line 2.*starting up/s);
  // The check that the previous version still loads may have started a second process, on the other node.
  assert.ok((await instances()).includes(loaded));
  assert.partialDeepStrictEqual(await callWarm(), { tag: 'good', version: '3' });
  assert.equal(await user.ok('deploy', 'f.py', '--no-verify'), 'f@4');
  assert.equal(await user.ok('rollback', 'f'), 'f@5');
  assert.equal((await invoke('f')).tag, 'good');
  assert.equal((await node.get('/functions/f@4')).status, 200);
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
  const plan = await user.json('deploy', 'g', '--env', 'A=1', '--dry-run');
  assert.deepEqual([plan.replaces, plan.dropped], [2, ['variable PASSWORD', 'variable B', 'memory']]);
  const restored = (await node.post('/functions/g/rollback', { version: 1 })).json;
  assert.deepEqual(
    [restored.version, restored.settings, (await invoke('g')).PASSWORD],
    [3, { url: 'token' }, password],
  );
});

test('a function URL for a handler that expects payload format 1.0 causes a warning', async () => {
  user.write({ 'rest.py': 'def handler(event): return event["httpMethod"]' });
  const { warnings } = await user.json('deploy', 'rest.py', '--url', 'public', '--no-verify');
  assert.match(warnings.join(), /--url-payload/);
});

test('deploy says that it leaves out .env, unless .fschedignore includes it', async () => {
  user.write({ 'dotenv/app.py': 'def handler(event): pass', 'dotenv/.env': 'A=1' });
  const deploy = () => user.run('deploy', 'dotenv', '--no-verify');
  assert.match((await deploy()).stderr, /packed 1 file.*\n.*\.env is not uploaded/);
  user.write({ 'dotenv/.fschedignore': '!.env' });
  assert.doesNotMatch((await deploy()).stderr, /not uploaded/);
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
