import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { NodeFitness } from '../../../../../node/master/scheduler/filters/platform.ts';
import { profileOf } from '../../../../support/builders/entities.ts';
import { putTenant } from '../../../../support/builders/tenants.ts';
import { settled } from '../../../../support/fake-clock.ts';
import { spec, TASK } from '../../cluster/state/fixtures.ts';
import { setUp } from './deploy-fixture.ts';

test('dependencies are installed once per tenant, lock file and platform', async (t) => {
  const { complete, stateStore, apply } = setUp(t);
  apply(putTenant('other'));
  assert.deepEqual(await complete('numpy'), ['1 installed', 'resolve', 'install']);
  assert.deepEqual(await complete('numpy'), ['2 reused']);
  assert.deepEqual(await complete('numpy>=1'), ['3 reused', 'resolve']);
  assert.deepEqual(await complete('numpy', { upgrade: true }), ['4 reused', 'resolve']);
  assert.deepEqual(await complete('numpy', { tenant: 'other' }), ['1 installed', 'resolve', 'install']);
  assert.deepEqual(stateStore.files.all(), []);
});

test('the previous version stays live during a build and after the build fails', async (t) => {
  const { deploy, build, stateStore } = setUp(t);
  await deploy('');
  const live = stateStore.taskNamed('f');
  const before = stateStore.tasks();
  const failing = deploy('numpy');
  await build('lock');
  assert.deepEqual([stateStore.taskNamed('f'), stateStore.taskNamed('f@2')], [live, undefined]);
  await build(null);
  assert.equal(await failing, 'UNPROCESSABLE');
  assert.deepEqual(stateStore.tasks(), before);
});

test('warnings about a dependency declaration come with every deployment, even without a build', async (t) => {
  const { complete, answers } = setUp(t);
  const files = { 'poetry.lock': '' };
  assert.deepEqual(await complete('numpy', { files }), ['1 installed', 'resolve', 'install']);
  assert.deepEqual(await complete('numpy', { files }), ['2 reused']);
  for (const { warnings } of answers) assert.match(warnings.join(), /poetry\.lock/);
});

test('a function whose only dependency is the AWS SDK deploys with a warning if the SDK build fails', async (t) => {
  const { deploy, build, answers } = setUp(t);
  const files = { 'lib.py': 'import boto3' };
  const failing = deploy('', { files });
  await build(null);
  assert.equal(await failing, '1 none');
  assert.equal(answers.length, 1);
  for (const { warnings } of answers) assert.match(warnings.join(), /AWS SDK/);
});

test('a slow deployment does not replace a later one', async (t) => {
  const { deploy, build } = setUp(t);
  const slow = deploy('numpy');
  await build('lock');
  assert.equal(await deploy(''), '1 none');
  await build('environment');
  assert.equal(await slow, 'CONFLICT');
});

test('a new master discards the versions that the old master staged but never made live', async (t) => {
  const { apply, functions, stateStore } = setUp(t);
  apply({ type: 'task-create', task: { ...TASK, id: 'staged', staged: true } });
  functions.start();
  await settled();
  assert.deepEqual(stateStore.tasks(), [TASK]);
});

test('a new platform gets dependencies from the same lock file, and runs wait only if no node has them', async (t) => {
  const { complete, build, stateStore, clock, platforms, functions } = setUp(t);
  functions.start();
  await complete('numpy');
  const task = stateStore.taskNamed('f') ?? assert.fail();
  const run = spec('run', { taskId: task.id });
  const fitness = new NodeFitness({ stateStore });
  platforms.b = 'arm64';
  for (const [node, python] of Object.entries(platforms))
    fitness.update({ node, interpreters: [{ runtime: 'python', version: '3.11.2', platform: python }] });
  assert.deepEqual([[...fitness.unfitFor(run)], functions.awaitsBuild(run)], [['b'], null]);

  delete platforms.a;
  assert.match(functions.awaitsBuild(run) ?? '', /arm64/);
  await clock.pass(5_000);
  await build(null);
  assert.equal(functions.awaitsBuild(run), null);

  await clock.pass(605_000);
  const step = await build('for arm64');
  assert.deepEqual(step.inputs, [{ name: 'fsched.lock', ...task.deployment?.dependencies?.lock }]);
  assert.deepEqual([[...fitness.unfitFor(step)], [...fitness.unfitFor(run)]], [['a'], []]);
});

test('a function URL needs a handler and a name that fits a host name', async (t) => {
  const { deploy } = setUp(t);
  const withUrl = (more = {}) => deploy('', { config: { url: 'public', ...more } });
  assert.equal(await withUrl({ name: 'a.b' }), 'BAD_REQUEST');
  assert.equal(await withUrl({ command: 'cat app.py' }), 'BAD_REQUEST');
  assert.equal(await withUrl(), '1 none');
});

test('a slowdown target is stored with the version', async (t) => {
  const { deploy, stateStore } = setUp(t);
  const config = { max_slowdown: 1.1 };
  assert.equal(await deploy('', { config }), '1 none');
  assert.equal(stateStore.taskNamed('f', 'default')?.settings?.maxSlowdown, 1.1);
});

/** Deploys and benchmarks version 1. Returns a function that deploys a change and reports the profile carry-over. */
async function afterBenchmark(t: TestContext) {
  const { complete, apply, stateStore, answers } = setUp(t);
  await complete('');
  apply({ type: 'profile-put', profile: profileOf({ taskId: answers[0]?.task.id ?? '' }) });
  return async (...request: Parameters<typeof complete>) => {
    assert.match(String((await complete(...request))[0]), /^\d/, JSON.stringify(request));
    const { task, carryOver } = answers.at(-1) ?? assert.fail();
    assert.equal(stateStore.profiles(task.id).length, carryOver?.count ?? 0);
    return carryOver;
  };
}

test('profiles carry over when only settings change, by flag or in fsched.json', async (t) => {
  const change = await afterBenchmark(t);
  const carried = (version: number) => ({ version, changed: [], count: 1 });
  assert.deepEqual(await change('', { config: { memory_bytes: 1 << 30 } }), carried(1));
  assert.deepEqual(await change('', { files: { 'fsched.json': '{"time_limit_seconds": 9}' } }), carried(2));
});

test('profiles do not carry over to a different program, and the response says what changed', async (t) => {
  const cases: [Parameters<ReturnType<typeof setUp>['deploy']>, string[]][] = [
    [['', { files: { 'app.py': 'def handler(event):\n    True\n' } }], ['code']],
    [['', { files: { 'model.bin': '' } }], ['code']],
    [['numpy'], ['code', 'dependencies']],
    [['', { files: { 'fsched.json': '{"environment": {"THREADS": "8"}}' } }], ['variables']],
    [['', { config: { size_from: 'n' } }], ['size_from']],
    [
      ['', { config: { entry: 'app.py', command: 'python3', args: '{size}' } }],
      ['handler', 'args'],
    ],
  ];
  for (const [request, changed] of cases) {
    const change = await afterBenchmark(t);
    assert.deepEqual(await change(...request), { version: 1, changed, count: 0 });
    assert.equal(await change(...request), null);
  }
});
