/** Which runtime revision deploys, updates and rollbacks get. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import type { DeployRequest } from '../../../../../node/master/functions/deploy-types.ts';
import { SUPPORTED_LEVEL } from '../../../../../protocols/schema/features.ts';
import { setUp } from './deploy-fixture.ts';
import { setUpStages } from './stages-fixture.ts';

const APP = { 'app.py': 'def handler(event): pass' };
const LAYERED = { ...APP, '.fsched-layers/python/shared.py': '' };

/** Makes the newest version of `f` one that an earlier release stored, with a selected revision. */
async function withStored(t: TestContext, revision: number, files = APP, more = {}) {
  const stages = setUpStages(t);
  const { deploy, apply, live } = stages;
  apply({ type: 'feature-level', level: SUPPORTED_LEVEL, members: [] });
  await deploy(files, {});
  const deployment = { ...(live().deployment ?? assert.fail()), revision, ...more };
  const selected = { settings: { runtimeRevision: revision }, given: ['runtime_revision'] };
  apply({ type: 'task-create', task: { ...live(), id: 'stored', version: 2, deployment, ...selected } });
  const after = (done: Promise<unknown>) => done.then(() => live().deployment ?? assert.fail());
  return { ...stages, after };
}

test('updates and rollbacks keep a stored revision, and a deploy gets the latest and says so', async (t) => {
  const { deploy, update, after, said } = await withStored(t, 1);
  assert.equal((await after(update({ environment: { A: '1' } }))).revision, 1);
  assert.equal((await after(update({ handler: 'app.handler' }))).revision, 1);
  assert.equal(said(), '');
  assert.equal((await after(deploy(APP, {}))).revision, 4);
  assert.match(said(), /revision 1.*fsched rollback f/);
  assert.equal((await after(update({}, { from: 'stored' }))).revision, 1);
});

test('a deploy of the same code moves a version that had selected its revision', async (t) => {
  const { deploy, live } = await withStored(t, 3);
  assert.deepEqual(await deploy(APP, {}), [3]);
  assert.equal(live().deployment?.revision, 4);
  assert.equal(live().settings?.runtimeRevision, undefined);
});

test('an update with new code gets the latest revision', async (t) => {
  const { update, after, requestFor, live } = await withStored(t, 2);
  const codeOf = (files: typeof APP) => {
    const { sha256, fileName } = requestFor(files, {}) as DeployRequest;
    return { code: { sha256, fileName } };
  };
  assert.equal(
    (await after(update({ environment: { A: '1' } }, { code: { sha256: live().sha256, fileName: 'f.zip' } })))
      .revision,
    2,
  );
  assert.equal((await after(update({}, codeOf({ 'app.py': `${APP['app.py']} # new` })))).revision, 4);
});

test('a function below revision 3 moves when an update makes it a server', async (t) => {
  for (const [stored, expected] of [
    [2, 4],
    [3, 3],
  ] as const) {
    const { update, after } = await withStored(t, stored);
    assert.equal((await after(update({ serve: 'python3 app.py' }))).revision, expected);
  }
});

test("stored copies of layers stay until a deploy, which copies only the layers' data", async (t) => {
  const { deploy, update, after } = await withStored(t, 2, LAYERED, { layerCopies: 'all' });
  assert.equal((await after(update({ handler: 'app.handler', environment: { A: '1' } }))).layerCopies, 'all');
  assert.equal((await after(deploy(LAYERED, {}))).layerCopies, undefined);
  const withData = { ...LAYERED, '.fsched-layers/python/a.txt': '' };
  assert.equal((await after(deploy(withData, {}))).layerCopies, 'data');
  assert.equal((await after(update({}, { from: 'stored' }))).layerCopies, 'all');
});

test('a deploy warns of a shadowed sibling', async (t) => {
  const { deploy, said } = setUpStages(t);
  const files = { 'src/main.py': 'import secrets\ndef handler(event): pass', 'src/secrets.py': '' };
  await deploy(files, { handler: 'src/main.handler' });
  assert.match(said(), /^src\/secrets\.py/);
});

test('a deploy names the URL that it opens', async (t) => {
  const { deploy, answers } = setUp(t);
  for (const url of ['public', 'token', 'public', 'public', undefined])
    await deploy('', { config: url ? { url } : {} });
  assert.deepEqual(
    answers.map(({ warnings }) => /is now public/.exec(warnings.join())?.[0]),
    [undefined, undefined, 'is now public', undefined, undefined],
  );
});

test('a rollback and a deploy name the workers that they stop, and an update does not', async (t) => {
  const { deploy, update, live, said } = setUpStages(t);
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
