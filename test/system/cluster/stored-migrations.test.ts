/** Tests the migrations of stored data, on data directories that real daemons of earlier releases wrote. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { OLDEST_LEVEL, SUPPORTED_LEVEL } from '../../../protocols/schema/features.ts';
import { startAny } from '../../release/compat/any-daemon.ts';
import { type Fixture, unpack } from '../../release/compat/fixture.ts';
import { BUNDLE, DaemonProcess } from '../../support/daemon-process.ts';
import { eventually } from '../../support/eventually.ts';
import { startQueue } from '../../support/fake-sqs.ts';
import { FunctionUser } from '../../support/function-user.ts';
import { REVISION_CASES } from '../../support/revision-cases.ts';
import { TenantCaller } from '../../support/tenant-caller.ts';
import { createTenant, routesWithTraces } from '../../support/tenant-traces.ts';

const open = ({ dataDir, listen }: Fixture, ...flags: string[]) =>
  startAny(BUNDLE, dataDir, ['--listen', listen, ...flags]);

const untilLevel = (node: DaemonProcess, level: number) =>
  eventually(`level ${level}`, async () => (await node.get('/cluster')).json.feature_level === level);

/** Returns the JSON text of the return value, or the type of the exception. */
async function resultOf(node: DaemonProcess, name: string): Promise<string> {
  const init = { method: 'POST', body: '{}', headers: { 'content-type': 'application/json' } };
  const response = await node.fetch(`/functions/${name}/invoke`, init);
  const text = await response.text();
  return response.ok ? text : (/"type":"([\w.]+)"/.exec(text)?.[1] ?? text);
}

// b2ef38a6 deployed the cases. 0.2.0 then updated one of them, and deployed its code as `later`.
test('handlers that 0.2.0 changed get their results back, and those deployed on 0.2.0 keep theirs', async () => {
  using fixture = unpack('52570b05-revisions');
  await using node = await open(fixture);
  using user = new FunctionUser(node);
  for (const [name, { first }] of Object.entries(REVISION_CASES))
    assert.equal(await resultOf(node, name), first, name);
  assert.equal(await resultOf(node, 'later'), '"root"');

  const early = 'sibling-of-root-module';
  await user.ok('update', early, '--env', 'A=2');
  assert.equal(await resultOf(node, early), '"sibling"');
  const files = Object.entries(REVISION_CASES[early]?.files ?? {});
  user.write(Object.fromEntries(files.map(([path, text]) => [`${early}/${path}`, text])));
  await user.ok('deploy', early);
  assert.equal(await resultOf(node, early), '"root"');
  await user.ok('rollback', early);
  assert.equal(await resultOf(node, early), '"sibling"');
});

// 0.3.0 kept the tenant `kept`, deleted `gone` and `gone.sub`, and deleted `again` and created it again.
test('the upgrade deletes no run, and a tenant that is created afterwards gets none of a deleted namesake', async () => {
  using fixture = unpack('617ceed5-tenants');
  await using node = await open(fixture, '--runs-in-memory', '1');
  const runsOf = (actsFor: string) => new TenantCaller(node, { actsFor }).ok('GET', '/runs');
  assert.equal((await runsOf('gone')).runs.length, 4);
  const heir = await createTenant(node, 'gone');
  assert.deepEqual(await routesWithTraces(node, heir, fixture.traces ?? assert.fail()), []);
  assert.equal((await runsOf('again')).runs.length, 5);
  const summaries = ({ runs }: { runs: { run_id: string; state: string }[] }) =>
    runs.map(({ run_id, state }) => ({ run_id, state }));
  const kept = fixture.responses['/runs'] as Parameters<typeof summaries>[0];
  assert.deepEqual(summaries(await runsOf('kept')), summaries(kept));
});

// On 0.6.1, the tenant `acme` had no network, but its function had a dead-letter queue and an event source.
test('what the rules exclude keeps working after the upgrade, and is a problem until a rule admits it', async () => {
  using fixture = unpack('b9bed238-destinations');
  using letters = await startQueue('127.124.0.7', 8397);
  using jobs = await startQueue('127.124.0.7', 8398);
  await using node = await open(fixture, '--allow-dial', '127.124.0.0/24');
  using user = new FunctionUser(node);
  const own = ['--tenant', 'acme'];
  const problems = async (): Promise<string[]> =>
    (await node.get('/cluster')).json.health.problems.flatMap(
      ({ code, message }: { code: string; message: string }) => (code === 'outside-rules' ? message : []),
    );
  const bothWork = async (): Promise<void> => {
    letters.messages.clear();
    jobs.messages.add('job');
    await user.ok('submit', 'app', '{}', ...own);
    await eventually(
      'the job and the dead letter',
      () => jobs.messages.size === 0 && letters.messages.size === 1,
    );
  };

  await user.ok('update', 'app', ...own, '--env', 'ROUND=2');
  await bothWork();
  const add = ['trigger', 'add', 'new', 'app', '--sqs', jobs.sqs.queue_url, '--function-credentials'];
  assert.match(await user.fails(1, ...add, ...own), /outside the tenant's network rules/);

  assert.match((await user.run('tenants', 'set', 'acme', '--network', 'none')).stderr, /an exception/);
  await eventually('the problems', async () => (await problems()).length === 2);
  for (const message of await problems()) {
    const [, command = ''] = /only an exception .* with: fsched (.*)/.exec(message) ?? assert.fail(message);
    await user.ok(...command.split(' '));
    await bothWork();
  }
  await eventually('the end of the problems', async () => (await problems()).length === 0);

  await user.ok('tenants', 'set', 'acme', '--network', 'none');
  await eventually('the end of the consumer', async () =>
    /jobs is disconnected.*tenants\sset\sacme/s.test(await user.ok('trigger', 'list', ...own)),
  );
});

// Three nodes of 83533c5 were killed during a run, which `c` had not heard of.
test('a stopped cluster keeps its state, despite a lagging member, an absent one and an unfinished run', async () => {
  await using stack = new AsyncDisposableStack();
  const start = (name: string) => {
    const fixture = stack.use(unpack(`83533c5-${name}`));
    const flags = ['--listen', fixture.listen, '--election-timeout-ms', '3000', '--llc-geometry', '16x1MiB'];
    const node = new DaemonProcess(name, fixture.dataDir, flags);
    stack.defer(async () => void (await node.kill('SIGKILL')));
    return node.start().then(() => ({ node, fixture }));
  };
  const [, { node: lagging, fixture }] = await Promise.all([start('a'), start('c')]);
  await untilLevel(lagging, OLDEST_LEVEL);
  for (const [id, output] of Object.entries(fixture.outputs ?? assert.fail())) {
    const read = async () => (await lagging.get(`/runs/${id}`)).json.result?.stdout;
    assert.equal(await eventually(`run ${id}`, read), output);
  }
  assert.equal((await lagging.get('/cluster')).json.cluster_id, fixture.clusterId);

  const { node: absent } = await start('b');
  await untilLevel(absent, SUPPORTED_LEVEL);
  const nap = { function_name: 'nap', parameters: { input_size: 0 } };
  assert.equal((await absent.post('/submit?wait=120', nap)).json.result.stdout, 'slept 0\n');
});
