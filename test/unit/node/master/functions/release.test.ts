import assert from 'node:assert/strict';
import { test } from 'node:test';
import { nextBatch } from '../../../../../node/master/archive/batch.ts';
import { describeCommand } from '../../../../../node/master/functions/command-service.ts';
import { MAX_PROCFILE_BYTES, withProcfile } from '../../../../../node/master/functions/procfile.ts';
import type { FunctionConfig } from '../../../../../protocols/schema/function-config.ts';
import { secretVariable } from '../../../../../protocols/schema/secret.ts';
import { memberOf } from '../../../../support/builders/entities.ts';
import { putTenant } from '../../../../support/builders/tenants.ts';
import { eventually } from '../../../../support/eventually.ts';
import { settled } from '../../../../support/fake-clock.ts';
import { TASK } from '../../cluster/state/fixtures.ts';
import { WORKER } from './deploy-fixture.ts';
import { setUpStages } from './stages-fixture.ts';

const APP = { 'app.py': 'def handler(event):\n    pass\n' };
const changed = (tag: string) => ({ 'app.py': `${APP['app.py']}# ${tag}\n` });
const MIGRATE = { release: 'migrate && seed' };

test('each new version runs its release command with its secrets, and a failure leaves the old one live', async (t) => {
  const { deploy, update, live, script, runs, secrets, stateStore } = setUpStages(t);
  assert.deepEqual(await deploy(APP, MIGRATE, { secrets: [secretVariable('DB', 'x')], verify: false }), [
    1,
    'release',
  ]);
  assert.deepEqual(
    [runs[0]?.argv, runs[0]?.taskId, secrets],
    [['/bin/sh', '-c', MIGRATE.release], live().id, [['env:DB']]],
  );
  assert.deepEqual(await update(MIGRATE), [1]);
  assert.deepEqual(await update({ cpus: 2 }), [2, 'release']);
  const before = live();
  script.fails = 'release';
  assert.deepEqual(await deploy(changed('a'), MIGRATE, { mayKeepSecrets: true }), [
    'UNPROCESSABLE',
    'release',
  ]);
  assert.deepEqual([live(), stateStore.tasks().filter(({ staged }) => staged)], [before, []]);
  assert.deepEqual(await update({ cpus: 1 }, { skipsRelease: true }), [3]);
});

test('the release commands of a function run one at a time, and those of others do not wait', async (t) => {
  const { deploy, script, runs, end, clock, stateStore, admission } = setUpStages(t);
  script.isManual = true;
  // A run is not in the run table while its commit is in progress.
  const commit = Promise.withResolvers<void>();
  admission.committed = commit.promise;
  const all = [
    deploy(changed('a'), MIGRATE),
    deploy(changed('b'), MIGRATE),
    deploy(APP, { ...MIGRATE, name: 'g' }),
  ];
  await eventually(
    'three staged versions',
    () => stateStore.tasks().filter(({ staged }) => staged).length === 3,
  );
  await clock.pass(1000);
  commit.resolve();
  await clock.pass(1000);
  assert.deepEqual(runs.map(({ taskId }) => stateStore.task(taskId)?.name).sort(), ['f', 'g']);
  script.isManual = false;
  for (const run of [...runs]) end(run);
  await clock.pass(1000);
  await Promise.all(all);
  assert.equal(runs.length, 3);
});

for (const outcome of ['succeeded', 'failed'])
  test(`a new master awaits a release command that then ${outcome}, and does not repeat it`, async (t) => {
    const { functions, createMaster, requestFor, script, runs, end, stateStore } = setUpStages(t);
    script.isManual = true;
    script.fails = outcome === 'failed' ? 'release' : '';
    const request = requestFor(APP, MIGRATE);
    const first = functions.deploy(request, 'key', null);
    const run = await eventually('the release', () => runs[0]);
    functions.stop();
    const interrupted = await first;
    assert.equal(interrupted.ok || interrupted.error.code, 'NO_MASTER');
    const next = createMaster();
    next.start();
    t.after(() => next.stop());
    const second = next.deploy(request, 'key', null);
    await eventually(
      'the repeated request',
      () => stateStore.tasks().filter(({ staged }) => staged).length === 2,
    );
    assert.equal(stateStore.run(run.id)?.state, 'assigned');
    end(run);
    assert.equal((await second).ok, outcome === 'succeeded');
    await settled();
    assert.deepEqual([runs.length, stateStore.tasks().filter(({ staged }) => staged)], [1, []]);
  });

test('a lost release command is not repeated, and blocks the next one while it may be running', async (t) => {
  const { deploy, script, runs, apply, worker, clock, stateStore } = setUpStages(t);
  apply({ type: 'member-put', member: memberOf(WORKER) });
  script.isManual = true;
  const first = deploy(APP, MIGRATE);
  const { id } = await eventually('the release', () => runs[0]);
  const requeue = { type: 'run-requeue', runId: id, attempt: 1, reason: 'r', atMs: clock.nowMs() } as const;
  apply(requeue);
  assert.deepEqual([await first, stateStore.run(id)?.state], [['UNPROCESSABLE', 'release'], 'lost']);
  assert.deepEqual(nextBatch(stateStore, 0, clock.nowMs() + 100_000), []);
  assert.equal(nextBatch(stateStore, 0, clock.nowMs() + 400_000).length, 1);
  script.isManual = false;
  worker.executing = null;
  assert.deepEqual(await deploy(APP, MIGRATE), ['CONFLICT']);
  worker.executing = [id];
  const waiting = deploy(APP, MIGRATE);
  await eventually('the staged version', () => stateStore.tasks().some(({ staged }) => staged));
  await clock.pass(1000);
  assert.equal(runs.length, 1);
  worker.executing = [];
  await clock.pass(1000);
  assert.deepEqual(await waiting, [1, 'release']);
  worker.executing = null;
  clock.advance(400_000);
  assert.deepEqual(await deploy(changed('a'), MIGRATE), [2, 'release']);
});

test('a one-off command is submitted once, and moves to another node only if it has not started', async (t) => {
  const { deploy, functions, live, script, apply, stateStore } = setUpStages(t);
  await deploy(APP, { memory_bytes: 2 ** 28 });
  script.isManual = true;
  const exec = async (argv: string[], idempotencyKey: string, task = live()) => {
    const run = await functions.exec({ task, argv, idempotencyKey, timeLimitMs: null });
    return run.ok ? run.value.spec.id : run.error.code;
  };
  const one = await exec(['ls'], '1');
  const two = await exec(['ls'], '2');
  assert.deepEqual(stateStore.run(one)?.spec.needs, { memoryBytes: 2 ** 28 });
  assert.deepEqual(
    [await exec(['ls'], '1'), await exec(['rm'], '1'), await exec([''], '3'), await exec(['ls'], '4', TASK)],
    [one, 'CONFLICT', 'BAD_REQUEST', 'UNPROCESSABLE'],
  );
  apply({ type: 'run-requeue', runId: one, attempt: 1, reason: 'refused', atMs: 2, excused: true });
  apply({ type: 'run-requeue', runId: two, attempt: 1, reason: 'died', atMs: 2 });
  assert.deepEqual(
    [one, two].map((id) => stateStore.run(id)?.state),
    ['queued', 'lost'],
  );
});

test('a command is displayed as a shell would read it, on one line', () => {
  assert.equal(describeCommand(['sh', '-c', "echo 'a'\n", '']), "sh -c 'echo '\\''a'\\''�' ''");
});

test('a Procfile gives the server and the release command, unless the settings say what to run', async (t) => {
  const Procfile =
    '# comment: no\r\nweb: python app.py \r\nrelease:\tmigrate\r\nworker: work\r\n#release: old\r\n';
  const { deploy, live, said } = setUpStages(t);
  assert.deepEqual(await deploy({ 'app.py': 'serve()\n', Procfile }, {}), [1, 'release']);
  assert.deepEqual([live().settings?.serve, live().settings?.release], ['python app.py', 'migrate']);
  assert.match(said(), /--scale worker=1$/);
  assert.deepEqual(await deploy({ ...APP, Procfile }, { handler: 'app.handler' }), [2]);
  assert.match(said(), /--release/);
  const read = (config: FunctionConfig, text: string) => withProcfile(config, Buffer.from(text));
  assert.deepEqual(read({ release: 'own' }, 'web: a\nrelease: b'), {
    ok: true,
    value: {
      config: { serve: 'a', release: 'own' },
      remarks: [],
      derived: [{ setting: 'serve', value: 'a', source: 'Procfile' }],
    },
  });
  assert.equal(read({}, `web: ${'x'.repeat(5000)}`).ok, false);
  const large = `web: a${'\n'.repeat(MAX_PROCFILE_BYTES)}`;
  assert.equal(read({}, large).ok, false);
  assert.deepEqual(await deploy({ 'app.py': '', Procfile: large }, { serve: 'b' }), [3]);
});

test('a bundle with a handler stays a handler beside a Procfile, unless it exports a web application', async (t) => {
  const Procfile = 'web: node index.mjs\nrelease: migrate\n';
  const { deploy, live, said } = setUpStages(t);
  assert.deepEqual(await deploy({ ...APP, Procfile }, {}), [1]);
  assert.deepEqual([live().deployment?.handler?.runtime, live().settings?.serve], ['python', undefined]);
  assert.match(said(), /Procfile is not used, because the code has the handler app.py:handler/);
  await deploy({ bootstrap: '#!/bin/sh\n', Procfile }, {});
  assert.deepEqual([live().deployment?.handler?.runtime, live().settings?.serve], ['provided', undefined]);
  assert.deepEqual(await deploy({ 'index.mjs': 'export default (input) => 1;\n', Procfile }, {}), [3]);
  assert.deepEqual([live().deployment?.handler?.name, live().settings?.serve], ['default', undefined]);
  assert.match(said(), /handler index.mjs:default.*--serve/);
  const application = { 'index.mjs': 'const app = express();\nexport default app;\n', Procfile };
  assert.deepEqual(await deploy(application, {}), [4, 'release']);
  assert.equal(live().settings?.serve, 'node index.mjs');
  assert.match(said(), /--handler index.mjs:default .*is a web application/);
  await deploy(application, { handler: 'index.mjs:default' });
  assert.deepEqual([live().deployment?.handler?.name, live().settings?.serve], ['default', undefined]);
  await deploy({ ...APP, Procfile }, { port: 3000 });
  assert.deepEqual([live().settings?.serve, live().settings?.port], ['node index.mjs', 3000]);
});

test('an unreadable line of a Procfile is named, also when the deployment fails', async (t) => {
  const { deploy, said } = setUpStages(t);
  const Procfile = '\uFEFF# comment\r\n\r\nweb python app.py\r\nrelease:\r\n';
  assert.deepEqual(await deploy({ 'app.py': '', Procfile }, {}), ['BAD_REQUEST']);
  assert.deepEqual(said().match(/line \d of Procfile/g), ['line 3 of Procfile', 'line 4 of Procfile']);
  assert.deepEqual(await deploy({ 'app.py': '', Procfile: 'release migrate\nweb: python app.py' }, {}), [1]);
  assert.match(said(), /^line 1 of Procfile/);
});

test("functions of the same name in two tenants share no release command and no command's key", async (t) => {
  const { deploy, functions, script, runs, end, clock, stateStore, apply } = setUpStages(t);
  script.isManual = true;
  apply(putTenant('other'));
  const tenants = ['default', 'other'];
  const all = tenants.map((tenant) => deploy(APP, MIGRATE, { tenant }));
  await eventually(
    'two staged versions',
    () => stateStore.tasks().filter(({ staged }) => staged).length === 2,
  );
  await clock.pass(1000);
  assert.equal(runs.length, 2);
  for (const run of [...runs]) end(run);
  await Promise.all(all);
  for (const tenant of tenants) {
    const task = stateStore.taskNamed('f', tenant) ?? assert.fail();
    const run = await functions.exec({ task, argv: ['ls'], idempotencyKey: 'same', timeLimitMs: null });
    assert.equal(run.ok && run.value.spec.taskId, task.id);
  }
});
