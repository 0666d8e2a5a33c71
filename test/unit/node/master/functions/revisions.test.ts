/** Which runtime revision deploys, updates, rollbacks and projects get. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { allowAll } from '../projects/fixtures.ts';
import { setUp, updateOf } from './deploy-fixture.ts';
import { setUpStages } from './stages-fixture.ts';

/** A cluster at level 2 with the function `f`. */
async function withEarlyVersion(t: TestContext) {
  const world = setUp(t);
  const { functions, stateStore, apply } = world;
  await world.deploy('');
  const live = () => stateStore.taskNamed('f') ?? assert.fail();
  const update = async (...request: Parameters<typeof updateOf>) => {
    const answer = await functions.service.deploy(updateOf(...request));
    return answer.ok ? answer.value.task.deployment?.revision : answer.error.code;
  };
  const raise = () => apply({ type: 'feature-level', level: 5, members: [] });
  return { ...world, live, update, raise };
}

test('updates, deploys and rollbacks keep the revision, and a deploy names the latest', async (t) => {
  const { deploy, update, live, raise, answers } = await withEarlyVersion(t);
  raise();
  const early = live().id;
  assert.equal(await update({ environment: { A: '1' } }), 1);
  assert.equal(await update({ handler: 'app.handler', memory_bytes: 2 ** 27 }), 1);
  await deploy('');
  assert.equal(live().deployment?.revision, 1);
  assert.match(answers.at(-1)?.warnings.join() ?? '', /--runtime-revision 3/);
  assert.equal(await update({ runtime_revision: 3 }), 3);
  assert.equal(await update({}, { from: early }), 1);
});

test('the setting selects the revision, and removing it selects the latest', async (t) => {
  const { deploy, update, live, raise, stateStore } = await withEarlyVersion(t);
  assert.equal(await update({ runtime_revision: 1 }), 'CONFLICT');
  raise();
  assert.equal(await update({ runtime_revision: null }), 3);
  assert.equal(stateStore.versionsOf('f').length, 2, 'another revision is another version');
  assert.equal(await update({ runtime_revision: 1 }), 1);
  await deploy('', { files: { 'fsched.json': '{"runtime_revision": 2}' } });
  assert.equal(live().deployment?.revision, 2);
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
    const answer = await functions.deployProject(
      { ...project, http: null, by: 'test', authorize: allowAll },
      key,
      null,
    );
    assert.ok(answer.ok, JSON.stringify(answer));
    return ['f', 'g'].map((name) => stateStore.taskNamed(name)?.deployment?.revision);
  };
  assert.deepEqual(await deployProject('a', { environment: { A: '1' } }), [1, 3]);
  assert.deepEqual(await deployProject('b', { runtime_revision: 2 }), [2, 2]);
  assert.deepEqual(await deployProject('c', {}), [2, 2]);
});

test('a version that was prepared before the level rose is not stored without a revision', async (t) => {
  const { functions, raise } = await withEarlyVersion(t);
  const prepared = await functions.service.prepare(updateOf({ environment: { A: '1' } }));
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
  await deploy('', { files, config: { handler: 'src/main.handler', name: 'g', runtime_revision: 1 } });
  assert.deepEqual(
    answers.map(({ warnings }) => warnings.map((each) => each.split(' ')[0])),
    [['src/secrets.py'], []],
  );
});

const APP = { 'app.py': 'def handler(event): pass' };
const LEVEL_6 = { type: 'feature-level', level: 6, members: [] } as const;

test('revision 4 needs feature level 6, where new functions get it', async (t) => {
  const { deploy, update, apply, stateStore } = setUpStages(t);
  assert.deepEqual(await deploy(APP, { runtime_revision: 4 }), ['CONFLICT']);
  await deploy(APP, {});
  assert.deepEqual(await update({ runtime_revision: 4 }), ['CONFLICT']);
  apply(LEVEL_6);
  for (const name of ['f', 'g']) await deploy(APP, { name });
  assert.deepEqual(
    ['f', 'g'].map((name) => stateStore.taskNamed(name)?.deployment?.revision),
    [3, 4],
  );
});

test('code is inspected at the revision of the function that its fsched.json names', async (t) => {
  const { deploy, stateStore } = setUpStages(t);
  const files = {
    'run.sh': '',
    'requirements.txt': 'six',
    'fsched.json': '{"name": "g", "entry": "run.sh"}',
  };
  await deploy(files, { runtime_revision: 2 });
  assert.deepEqual(await deploy(files, {}), [2]);
  assert.equal(stateStore.taskNamed('g')?.settings?.runtimeRevision, 2);
  assert.deepEqual(await deploy(files, { name: 'h' }), [1, 'resolve', 'install']);
});

test('a move lists the revisions that it passes, and only a deploy without a choice names the latest', async (t) => {
  const { deploy, update, apply, said } = setUpStages(t);
  apply(LEVEL_6);
  const named = async (done: Promise<unknown>) =>
    done.then(() => said().match(/(?:from |--runtime-)revision \d/g));
  await deploy(APP, { runtime_revision: 2 });
  assert.equal(await named(deploy(APP, { runtime_revision: 2 })), null);
  assert.equal(await named(update({ environment: { A: '1' } })), null);
  assert.deepEqual(await named(deploy(APP, {}, { keepsSettings: false })), ['--runtime-revision 4']);
  assert.deepEqual(await named(update({ runtime_revision: 3 })), ['--runtime-revision 2', 'from revision 3']);
  assert.deepEqual(await named(deploy(APP, { runtime_revision: 4 })), [
    '--runtime-revision 3',
    'from revision 4',
  ]);
  assert.equal(await named(deploy(APP, {})), null);
});

test('a function below revision 3 moves when it becomes a server, unless it has selected its revision', async (t) => {
  const server = { serve: 'python3 app.py' };
  for (const [level, config, expected] of [
    [4, {}, 4],
    // The fixture's clock is before release 0.2.0, so a version of level 4 gets revision 1.
    [4, server, 1],
    [5, {}, 3],
    [5, { runtime_revision: 2 }, 2],
  ] as const) {
    const { deploy, apply, stateStore } = setUp(t);
    apply({ ...LEVEL_6, level });
    await deploy('', { config });
    apply(LEVEL_6);
    await deploy('', { config: server });
    assert.equal(stateStore.versionsOf('f')[1]?.deployment?.revision, expected);
  }
});

const LAYERED = { ...APP, '.fsched-layers/python/shared.py': '' };

test("the revision decides which of its layers' files the code gets", async (t) => {
  const { deploy, update, apply, live, said } = setUpStages(t);
  const copies = (done: Promise<unknown>) => done.then(() => live().deployment?.layerCopies);
  apply(LEVEL_6);
  assert.equal(await copies(deploy(APP, { runtime_revision: 2 })), undefined);
  assert.equal(await copies(deploy(LAYERED, {})), 'all');
  assert.match(said(), /copied/);
  assert.equal(await copies(deploy({ ...LAYERED, '.fsched-layers/python/a.txt': '' }, {})), 'all');
  assert.equal(await copies(update({ handler: 'app.handler', environment: { A: '1' } })), 'all');
  assert.equal(await copies(update({ runtime_revision: 3 })), undefined);
  assert.equal(await copies(update({ runtime_revision: 4 })), 'data');
  assert.equal(await copies(deploy(LAYERED, {})), undefined);
  assert.equal(await copies(update({ runtime_revision: 2 })), 'all');
});

test('layers that were separate at revision 2 stay separate, also in a rollback', async (t) => {
  const { deploy, update, apply, live } = setUpStages(t);
  await deploy(LAYERED, { runtime_revision: 2 });
  const from = live().id;
  apply(LEVEL_6);
  assert.deepEqual([await deploy(LAYERED, {}), live().deployment?.layerCopies], [[2], undefined]);
  await update({ runtime_revision: 4 });
  assert.deepEqual([await update({}, { from }), live().deployment?.layerCopies], [[4], undefined]);
});

test('a deploy names the URL that it opens', async (t) => {
  const { deploy, apply, answers } = setUp(t);
  apply({ type: 'feature-level', level: 5, members: [] });
  for (const url of ['public', 'token', 'public', 'public', undefined])
    await deploy('', { config: url ? { url } : {} });
  assert.deepEqual(
    answers.map(({ warnings }) => /is now public/.exec(warnings.join())?.[0]),
    [undefined, undefined, 'is now public', undefined, undefined],
  );
});

test('a rollback and a deploy name the workers that they stop, and an update does not', async (t) => {
  const { deploy, update, apply, live, said } = setUpStages(t);
  apply(LEVEL_6);
  const files = { 'a.js': '', Procfile: 'web: node a.js\nmail: node a.js\npdf: node a.js' };
  const stopped = () => said().match(/"\w+" goes from .*/g);
  await deploy(files, { scale: { mail: 1 } });
  const from = live().id;
  await update({ scale: { mail: 4, pdf: 2 } });
  await update({ scale: { mail: 3 } });
  assert.equal(stopped(), null);
  await update({}, { from });
  assert.deepEqual(stopped(), ['"mail" goes from 3 to 1', '"pdf" goes from 2 to 0']);
  await deploy(files, { scale: { mail: 1, pdf: 1 } });
  assert.equal(stopped(), null);
  await deploy(files, { scale: { pdf: 1 } }, { keepsSettings: false });
  assert.deepEqual(stopped(), ['"mail" goes from 1 to 0']);
});
