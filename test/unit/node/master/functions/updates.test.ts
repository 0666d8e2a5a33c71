/** Verification, updates, rollbacks and commits of several functions. */

import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { type AliasChange, AliasService } from '../../../../../node/master/functions/alias-service.ts';
import { configOf, type SettingsPatch } from '../../../../../protocols/schema/function-config.ts';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import { secretVariable } from '../../../../../protocols/schema/secret.ts';
import { aliasOf, profileOf } from '../../../../support/builders/entities.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { setUp, updateOf } from './deploy-fixture.ts';

function withUpdates(t: TestContext) {
  const world = setUp(t);
  const { functions, stateStore } = world;
  const update = async (...request: Parameters<typeof updateOf>) => {
    const answer = await functions.service.deploy(updateOf(...request));
    return answer.ok ? answer.value.task.version : answer.error.code;
  };
  const live = () => stateStore.taskNamed('f') ?? assert.fail();
  return { ...world, update, live };
}

test('a version that fails to load goes live only if it replaces no working version', async (t) => {
  const cases = [
    [null, 'failed', '1 none'],
    ['loaded', 'failed', 'UNPROCESSABLE'],
    ['loaded', 'no-node', 'UNPROCESSABLE'],
    ['unknown', 'failed', 'UNPROCESSABLE'],
    ['no-node', 'failed', 'UNPROCESSABLE'],
    ['failed', 'failed', '2 none'],
    ['no-node', 'no-node', '2 none'],
  ] as const;
  for (const [previous, next, expected] of cases) {
    const { deploy, answers, stateStore } = withUpdates(t);
    if (previous !== null) await deploy('', { config: { environment: { LOAD: previous } } });
    assert.equal(
      await deploy('', { config: { environment: { LOAD: next } } }),
      expected,
      `${previous} ${next}`,
    );
    assert.ok(!stateStore.tasks().some(({ staged }) => staged));
    if (previous === null) assert.match(answers[0]?.warnings.join() ?? '', /the stack.*the output/s);
  }
});

test('a deployment skips verification on request', async (t) => {
  const { deploy, answers } = setUp(t);
  await deploy('', { config: { environment: { LOAD: 'failed' } }, more: { verify: false } });
  await deploy('', { more: { keepsSettings: false } });
  assert.deepEqual(
    answers.map(({ verification, warnings, dropped }) => [verification, warnings.length, dropped]),
    [
      ['skipped', 0, []],
      ['loaded', 0, ['variable LOAD']],
    ],
  );
});

test('an update keeps code, dependencies and profiles, and does not read fsched.json again', async (t) => {
  const { complete, update, live, apply, stateStore } = withUpdates(t);
  await complete('numpy', { files: { 'fsched.json': '{"url": "public", "cpus": 2, "max_running": 3}' } });
  const first = live();
  apply({ type: 'profile-put', profile: profileOf({ taskId: first.id }) });
  assert.equal(await update({ url: null, time_limit_seconds: 9 }), 2);
  assert.deepEqual(configOf(live()), { cpus: 2, max_running: 3, time_limit_seconds: 9 });
  assert.deepEqual([live().deployment, stateStore.profiles(live().id).length], [first.deployment, 1]);
  assert.equal(await update({ handler: 'app.handler', max_running: null }), 2);
  assert.deepEqual(
    [configOf(live()), stateStore.task(first.id)?.maxRunning],
    [{ cpus: 2, time_limit_seconds: 9 }, undefined],
  );
  assert.equal(await update({ environment: { THREADS: '8' } }), 3);
  assert.deepEqual(stateStore.profiles(live().id), []);
  assert.equal(await update({ min_instances: 3, max_instances: 2 }), 'BAD_REQUEST');
  assert.equal(await update({}, { name: 'f@1' }), 'NOT_FOUND');

  assert.equal(await update({}, { from: first.id }), 4);
  assert.deepEqual(
    [configOf(live()), stateStore.profiles(live().id).length],
    [{ url: 'public', cpus: 2 }, 1],
  );
  assert.equal(await update({}, { from: first.id }), 4);
});

test('an update can change a handler into a plain program and back', async (t) => {
  const { deploy, update, live } = withUpdates(t);
  await deploy('', { files: { 'main.py': 'print(1)\n' } });
  await update({ entry: 'main.py', args: '{size}' });
  assert.deepEqual([live().deployment?.handler, live().entry], [null, 'main.py']);
  assert.equal(await update({ concurrency: 2 }), 'BAD_REQUEST');
  await update({ handler: 'app.handler' });
  assert.deepEqual([live().deployment?.handler?.file, live().settings], ['app.py', {}]);
});

test('concurrent updates all apply, and an update that a deployment overtakes fails as a conflict', async (t) => {
  const { deploy, update, live, functions } = withUpdates(t);
  await deploy('');
  const names = [...'ABCDEFGH'];
  await Promise.all(names.map((name) => update({ environment: { [name]: '1' } })));
  assert.deepEqual(Object.keys(configOf(live()).environment ?? {}), names);

  const prepared = await functions.service.prepare(updateOf({ cpus: 2 }));
  await using outdated = prepared.ok ? prepared.value : assert.fail();
  await deploy('');
  const committed = await functions.service.commit([outdated]);
  assert.equal(committed.ok || committed.error.code, 'CONFLICT');
});

test('an update keeps, replaces or removes each secret, and keeping a secret needs permission', async (t) => {
  const { deploy, update, live, functions } = withUpdates(t);
  const p = secretVariable('P', 'one');
  const q = secretVariable('Q', '');
  const file = { name: 'key', value: Uint8Array.of(1) };
  await deploy('', { config: { environment: { Q: 'plain' } }, more: { secrets: [p, file] } });
  assert.equal(await update({ cpus: 1 }, { mayKeepSecrets: false }), 'FORBIDDEN');
  assert.equal(await update({}), 1);
  assert.equal(await update({}, { secrets: [p] }), 2);
  await update({}, { secrets: [q] });
  assert.deepEqual(
    [functions.service.secretsOf(live()), live().environment],
    [succeed([p, q, file]), undefined],
  );
  await update({ environment: { P: null, Q: 'plain' } });
  assert.deepEqual(functions.service.secretsOf(live()), succeed([file]));
  assert.equal(await update({}, { removedSecrets: ['key'], mayKeepSecrets: false }), 5);
  assert.deepEqual(live().secrets, []);
});

test('prepared versions are invisible until one write commits them all', async (t) => {
  const { deploy, functions, stateStore, apply } = withUpdates(t);
  const names = ['f', 'g'];
  for (const name of names) await deploy('', { config: { name } });
  const answers = await Promise.all(
    names.map((name) => functions.service.prepare(updateOf({ cpus: 2 }, { name }))),
  );
  const prepared = answers.map((each) => (each.ok ? each.value : assert.fail()));
  const versions = () => names.map((name) => stateStore.versionsOf(name, 'default').length);
  assert.deepEqual(versions(), [1, 1]);
  let writes = 0;
  await functions.service.commit(prepared, async (tasks) => {
    writes += 1;
    return succeed(tasks.map((task) => apply({ type: 'task-create', task, replacesStaged: true })));
  });
  for (const each of prepared) await each[Symbol.asyncDispose]();
  assert.deepEqual([writes, versions(), stateStore.tasks().filter(({ staged }) => staged)], [1, [2, 2], []]);
});

test('a deployment warns while its URL calls an alias that does not exist', async (t) => {
  const { deploy, answers, apply, functions } = withUpdates(t);
  const commandsIn = (warnings: readonly string[] = []) => warnings.join().match(/alias set \S+ \d+/g);
  const updated = async (changes: SettingsPatch) => {
    const answer = await functions.service.deploy(updateOf(changes));
    return answer.ok ? commandsIn(answer.value.warnings) : answer.error.message;
  };
  await deploy('', { config: { url: 'public', url_alias: 'live' } });
  assert.deepEqual(commandsIn(answers[0]?.warnings), ['alias set f@live 1']);
  apply({ type: 'alias-put', alias: aliasOf('f', null), replaces: null });
  assert.equal(await updated({ time_limit_seconds: 3 }), null);
  assert.deepEqual(await updated({ url_alias: 'beta' }), ['alias set f@beta 3']);
  assert.equal(await updated({ url_alias: null }), null);
});

test('an alias of an earlier version with a volume is named by each deploy, and cannot be set', async (t) => {
  const { deploy, answers, apply, stateStore } = setUp(t);
  const key = { tenant: 'default', functionName: 'f', name: 'live' };
  const aliases = new AliasService({
    stateStore,
    propose: async (command) => succeed(apply(command)),
    load: async () => {},
    clock: new FakeClock(),
    random: { id: () => 'revision' },
  });
  const set = async (change: AliasChange) => {
    const answer = await aliases.put(key, change);
    return answer.ok ? answer.value.version : answer.error.code;
  };
  const advised = async (seconds: number) => {
    await deploy('', { config: { volumes: ['data:/data'], time_limit_seconds: seconds } });
    return answers
      .at(-1)
      ?.warnings.join()
      .match(/alias set \S+ \w+/g);
  };
  await deploy('');
  assert.deepEqual([await set({ version: 1 }), await advised(2)], [1, null]);
  await set({ canary: { version: 2, weight: 0.5 } });
  assert.deepEqual(await advised(3), ['alias set f@live latest']);
  assert.equal(await set({ url: 'none' }), 1);
  assert.equal(await set({ canary: { version: 2, weight: 1 } }), 'CONFLICT');
  assert.equal(await set({ version: 3 }), 'CONFLICT');
  assert.equal(await set({ version: 2, canary: null }), 'CONFLICT');
  assert.equal(await set({ version: 3, canary: null }), 3);
  assert.deepEqual(await advised(4), ['alias set f@live latest']);
  assert.deepEqual([await set({ version: 'latest' }), await advised(5)], [4, null]);
});

test('an update does not advise a version number for an alias that a volume shuts out', async (t) => {
  const { deploy, apply, functions, live } = withUpdates(t);
  await deploy('', { config: { volumes: ['data:/data'] } });
  apply({ type: 'alias-put', alias: aliasOf('f', live().id), replaces: null });
  const answer = await functions.service.deploy(updateOf({ time_limit_seconds: 2 }));
  assert.deepEqual(answer.ok && answer.value.warnings.join().match(/alias set \S+ \w+/g), [
    'alias set f@live latest',
  ]);
});

test('a plan names a volume that would leave its path, and a client without warnings is refused', async (t) => {
  const { deploy, functions, update } = withUpdates(t);
  await deploy('', { config: { volumes: ['data:/data'] } });
  const plan = await functions.service.plan(updateOf({ volumes: ['other:/other'] }));
  assert.match(plan.ok ? String(plan.value.lostVolumes) : '', /volume data is detached/);
  assert.equal(await update({ volumes: ['data:/moved'] }, { keepsMounts: true }), 'BAD_REQUEST');
  assert.equal(await update({ time_limit_seconds: 2 }, { keepsMounts: true }), 2);
});
