/** Which runtime revision deploys, updates, rollbacks and projects get. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { revisionWarnings, withRevision } from '../../../../node/master/functions/deploy-revision.ts';
import type { UpdateRequest } from '../../../../node/master/functions/deploy-types.ts';
import type { SettingsPatch } from '../../../../protocols/schema/function-config.ts';
import { setUp } from './deploy-fixture.ts';

/** A cluster at level 2 with the function `f`. */
async function withEarlyVersion(t: TestContext) {
  const world = setUp(t);
  const { functions, stateStore, apply } = world;
  await world.deploy('');
  const live = () => stateStore.taskNamed('f') ?? assert.fail();
  const requestOf = (changes: SettingsPatch, more: Partial<UpdateRequest> = {}): UpdateRequest => ({
    ...{ tenant: 'default', name: 'f', mayKeepSecrets: true, changes },
    ...more,
  });
  const update = async (...request: Parameters<typeof requestOf>) => {
    const answer = await functions.service.deploy(requestOf(...request));
    return answer.ok ? answer.value.task.deployment?.revision : answer.error.code;
  };
  const raise = () => apply({ type: 'feature-level', level: 5, members: [] });
  return { ...world, live, requestOf, update, raise };
}

test('updates and rollbacks keep the revision, and a deploy gets the latest with a warning', async (t) => {
  const { deploy, update, live, raise, answers } = await withEarlyVersion(t);
  raise();
  const early = live().id;
  assert.equal(await update({ environment: { A: '1' } }), 1);
  assert.equal(await update({ handler: 'app.handler', memory_bytes: 2 ** 27 }), 1);
  await deploy('');
  assert.equal(live().deployment?.revision, 3);
  assert.match(answers.at(-1)?.warnings.join() ?? '', /--runtime-revision 1/);
  assert.equal(await update({}, { from: early }), 1);
});

test('the setting selects the revision, and removing it selects the latest', async (t) => {
  const { deploy, update, live, raise, answers, stateStore } = await withEarlyVersion(t);
  assert.equal(await update({ runtime_revision: 1 }), 'CONFLICT');
  raise();
  assert.equal(await update({ runtime_revision: null }), 3);
  assert.equal(stateStore.versionsOf('f').length, 2, 'another revision is another version');
  assert.equal(await update({ runtime_revision: 1 }), 1);
  await deploy('', { files: { 'fsched.json': '{"runtime_revision": 2}' } });
  assert.deepEqual([live().deployment?.revision, answers.at(-1)?.warnings], [2, []]);
  assert.equal(await update({ environment: { A: '1' } }), 2);
  assert.equal(await update({ runtime_revision: null }), 3);
  assert.equal(await update({ runtime_revision: 2 }, { name: 'sort' }), 'BAD_REQUEST');
});

test('a project keeps the revision of an existing function, unless it selects one', async (t) => {
  const { functions, live, raise, stateStore, apply } = await withEarlyVersion(t);
  raise();
  const { sha256 } = live();
  const deployProject = async (key: string, config: object) => {
    apply({ type: 'file-put', file: { tenant: 'default', sha256, size: 1, uploadedAtMs: 0 } });
    const members = ['f', 'g'].map((name) => ({
      name,
      sha256,
      fileName: 'f.zip',
      config,
      secrets: [],
      alias: null,
    }));
    const project = { tenant: 'default', name: 'p', functions: members, schedules: [], upgrade: false };
    const answer = await functions.deployProject({ ...project, http: null, by: 'test' }, key, null);
    assert.ok(answer.ok, JSON.stringify(answer));
    return ['f', 'g'].map((name) => stateStore.taskNamed(name)?.deployment?.revision);
  };
  assert.deepEqual(await deployProject('a', { environment: { A: '1' } }), [1, 3]);
  assert.deepEqual(await deployProject('b', { runtime_revision: 2 }), [2, 2]);
  assert.deepEqual(await deployProject('c', {}), [2, 2]);
});

test('a version that was prepared before the level rose is not stored without a revision', async (t) => {
  const { functions, requestOf, raise } = await withEarlyVersion(t);
  const prepared = await functions.service.prepare(requestOf({ environment: { A: '1' } }));
  assert.ok(prepared.ok);
  raise();
  const committed = await functions.service.commit([prepared.value]);
  assert.equal(committed.ok || committed.error.code, 'CONFLICT');
});

test('a deploy warns of a shadowed sibling, except at revision 1', async (t) => {
  const { deploy, apply, answers } = setUp(t);
  apply({ type: 'feature-level', level: 5, members: [] });
  const files = { 'src/main.py': 'import secrets\ndef handler(event): pass', 'src/secrets.py': '' };
  await deploy('', { files, config: { handler: 'src/main.handler' } });
  await deploy('', { files, config: { handler: 'src/main.handler', runtime_revision: 1 } });
  assert.deepEqual(
    answers.map(({ warnings }) => warnings.map((each) => each.split(' ')[0])),
    [['src/secrets.py'], []],
  );
});

test('only a handler that leaves revision 1 gets the warning', () => {
  const at = (revision: number, handler: object | null = {}) =>
    ({ deployment: { revision, handler } }) as never;
  const moves = [
    [at(1), at(2)],
    [at(1), at(1)],
    [at(2), at(3)],
    [at(1, null), at(3)],
    [undefined, at(3)],
  ];
  assert.deepEqual(
    moves.map(([from, to]) => revisionWarnings(from, to as never).length),
    [1, 0, 0, 0, 0],
  );
});

test("a project's function inherits a selected revision as a setting, and gets no setting otherwise", () => {
  const request = { keepsRevision: true, config: { name: 'f' } } as never;
  for (const inherited of [{ settings: { runtimeRevision: 2 } }, {}]) {
    const previous = { deployment: { revision: 2 }, ...inherited };
    const versions = { featureLevel: 5, taskNamed: () => previous } as never;
    assert.deepEqual(withRevision({ deployment: {} } as never, request, versions), previous);
  }
});
