/** A deploy without flags returns to the last detected start that answered, but keeps a flag that corrected one. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { SUPPORTED_LEVEL } from '../../../../../protocols/schema/features.ts';
import type { FunctionConfig } from '../../../../../protocols/schema/function-config.ts';
import type { Task } from '../../../../../protocols/schema/task.ts';
import { imageVariant } from '../../../../support/builders/images.ts';
import { setUpStages } from './stages-fixture.ts';

type Files = Record<string, string>;

const PAGE = { 'maintenance/index.html': '' };
const START = { 'package.json': '{"scripts": {"start": "node server.js"}}' };
const APP = { ...START, 'server.js': 'app.listen(3000)', 'pause.js': '', 'fixed.js': '', ...PAGE };
const HANDLER = { 'api.js': 'exports.handler = async (event) => 1;', ...PAGE };
const NETLIFY = { 'netlify.toml': '', 'public/index.html': '', 'netlify/functions/hi.js': HANDLER['api.js'] };
const PAUSE = { 'paused.js': 'exports.handler = async (event) => 503;' };
const STATIC = { static: 'maintenance' };
const SERVE = { serve: 'node pause.js' };
const FIX = { serve: 'node fixed.js' };
const returning = (status: number) => ({ environment: { STATUS: String(status) } });

function setUp(t: TestContext, level = SUPPORTED_LEVEL) {
  const stages = setUpStages(t);
  const reach = (next: number) => stages.apply({ type: 'feature-level', level: next, members: [] });
  reach(level);
  const started = (): string => {
    const { settings = {}, entry = '' } = stages.live();
    return settings.serve ?? settings.static ?? entry;
  };
  /** Returns what the new version starts. */
  async function start(files: Files, config: FunctionConfig = {}, more: object = {}): Promise<string> {
    // The variables only script how one version responds.
    const removed = config.environment ? [] : ['environment'];
    const [version] = await stages.deploy(files, config, { removed, ...more });
    assert.equal(typeof version, 'number', stages.said());
    return started();
  }
  const idOf = (version: number): string => stages.stateStore.taskNamed(`f@${version}`)?.id ?? assert.fail();
  return { ...stages, reach, start, idOf };
}

for (const [name, files, expected] of [
  ['server', APP, 'npm start'],
  ['handler', { ...HANDLER, 'pause.js': '' }, 'api.js'],
] as const)
  for (const [flag, config, gained] of [
    ['--static', STATIC, {}],
    ['--serve', SERVE, {}],
    ['--handler', { handler: 'paused.handler' }, PAUSE],
  ] as const)
    test(`a ${name} returns after ${flag}, and both deploys say so`, async (t) => {
      const { start, said } = setUp(t);
      await start(files);
      assert.notEqual(await start({ ...files, ...gained }, config), expected);
      assert.match(said(), /only until a deploy without .*fsched\.json/);
      assert.equal(await start({ ...files, ...gained }), expected);
      assert.match(said(), new RegExp(`no longer starts ${flag} `));
      assert.equal(await start({ ...files, ...gained, edit: '' }), expected);
      assert.doesNotMatch(said(), /no longer starts/);
    });

test('a server returns after several flags, updates and an upload of the site alone', async (t) => {
  const { start, update } = setUp(t);
  await start(APP);
  await update({ environment: { A: '1' } });
  await start(APP, SERVE);
  await start(PAGE, STATIC);
  await start({ ...PAGE, 'maintenance/a.css': '' }, STATIC);
  await update({ time_limit_seconds: 9 });
  assert.equal(await start(APP), 'npm start');
  await update(STATIC);
  assert.equal(await start(APP), 'npm start');
});

test('--keep-settings keeps a temporary start, which stays temporary', async (t) => {
  const { start } = setUp(t);
  await start(APP);
  await start(APP, SERVE);
  assert.equal(await start({ ...APP, edit: '' }, {}, { keepsSettings: true }), SERVE.serve);
  assert.equal(await start(APP), 'npm start');
});

test('a server returns beside a new handler, after an image', async (t) => {
  const { start, apply, live } = setUp(t);
  await start(APP);
  const image = { sha256: 'a'.repeat(64), variants: [imageVariant()] };
  const deployment = { handler: null, dependencies: null, image };
  const task: Task = { ...live(), id: 'image', settings: {}, deployment, startStatus: 'temporary' };
  apply({ type: 'task-create', task });
  assert.equal(await start({ ...APP, ...PAUSE }), 'npm start');
});

test('a server that has answered returns, although it failed when the flag was given', async (t) => {
  const { start, update, loads } = setUp(t);
  await start(APP, { environment: { LOAD: 'later' } });
  await update({ time_limit_seconds: 9 });
  loads.later = loads.failed ?? assert.fail();
  await start(APP, returning(500), { verify: false });
  await start(APP, STATIC);
  assert.equal(await start(APP), 'npm start');
});

for (const [name, files, config, verify] of [
  ['does not answer', APP, returning(500), true],
  ['does not load', APP, { environment: { LOAD: 'failed' } }, false],
  ['lacks its pages', { ...APP, 'views/index.ejs': '' }, returning(404), true],
] as const)
  test(`a flag lasts if it corrected a guess that ${name}`, async (t) => {
    const { start, said } = setUp(t);
    await start(files, config, { verify });
    await start(files, SERVE);
    await start(files, FIX);
    assert.doesNotMatch(said(), /only until/);
    assert.equal(await start(files), FIX.serve);
    await start(files, STATIC);
    assert.equal(await start(files), FIX.serve, 'the corrected start has answered since');
  });

test("a server's command that detection has offered lasts", async (t) => {
  const { start } = setUp(t);
  const both = { ...APP, ...HANDLER };
  assert.equal(await start(both), 'api.js');
  await start(both, { serve: 'npm start' });
  assert.equal(await start(both), 'npm start');
  await start(both, { serve: 'PAUSED=1 npm start' });
  assert.equal(await start(both), 'npm start');
});

test('a Fetch project that detection has offered lasts', async (t) => {
  const { start, live, said } = setUp(t);
  const site = { ...NETLIFY, ...START, 'server.js': APP['server.js'] };
  await start(site);
  assert.match(said(), /add --fetch netlify\.toml/);
  await start(site, { fetch: 'netlify.toml' });
  assert.doesNotMatch(said(), /lasts only/);
  await start(site);
  assert.equal(live().deployment?.handler?.fetch?.platform, 'netlify');
});

for (const more of [{}, { keepsSettings: true }])
  test(`a platform's function stops being a handler at a deploy with ${JSON.stringify(more)}`, async (t) => {
    const { start, live, said, reach } = setUp(t, 10);
    // Release 0.7.0 detected this handler, and did not record that no flag gave it.
    await start(NETLIFY, { handler: 'netlify/functions/hi.handler' });
    reach(SUPPORTED_LEVEL);
    await start({ ...NETLIFY, edit: '' }, {}, more);
    assert.equal(live().deployment?.handler?.fetch?.platform, 'netlify');
    assert.match(said(), /no longer starts --handler/);
  });

test('a Worker in an enclosing folder does not stay a function without its settings', async (t) => {
  const { start } = setUp(t);
  const worker = { 'top/index.js': 'export default { fetch() {} }' };
  await start(worker);
  await assert.rejects(
    start({ ...worker, 'top/wrangler.json': '{"main": "index.js"}' }),
    /part of .* in top\//,
  );
});

test('a flag lasts if the earlier start has left the code', async (t) => {
  const { start } = setUp(t);
  const rewritten = { 'config.ru': '', 'public/index.html': '' };
  await start(APP);
  await start(rewritten, { serve: 'rackup config.ru' });
  assert.equal(await start(rewritten), 'rackup config.ru');
});

test('a rollback restores the standing of the version that it copies', async (t) => {
  const { start, update, idOf } = setUp(t);
  await start(APP, returning(500));
  await start(APP, FIX);
  await start(APP);
  await start(APP, STATIC);
  await update({}, { from: idOf(2) });
  assert.equal(await start(APP), FIX.serve);
  await update({}, { from: idOf(4) });
  assert.equal(await start(APP), FIX.serve);
});

test('without its earlier versions, a function is detected like a new one', async (t) => {
  const { start, apply, idOf } = setUp(t);
  await start(APP);
  await start(APP, SERVE);
  apply({ type: 'task-delete', taskId: idOf(1), keepsVersions: true });
  assert.equal(await start(APP), 'npm start');
});

for (const [name, config, expected] of [
  ['a detected server that answers', {}, 'npm start'],
  ['a detected API without a front page', returning(404), 'npm start'],
  ['a detected server that fails', returning(500), SERVE.serve],
  ['a server that cannot be asked', returning(0), SERVE.serve],
  ['a given command', FIX, SERVE.serve],
] as const)
  test(`a flag after ${name} of an earlier release leads to ${expected}`, async (t) => {
    const { start, reach } = setUp(t, 8);
    const { 'maintenance/index.html': _, ...files } = APP;
    await start(files, config);
    reach(SUPPORTED_LEVEL);
    await start(files, SERVE);
    assert.equal(await start(files), expected);
  });

test('without its earlier versions, a temporary start stays if detection finds no other', async (t) => {
  const { start, apply, idOf } = setUp(t);
  const script = { 'pause.js': '' };
  await start(APP);
  await start(script, SERVE);
  apply({ type: 'task-delete', taskId: idOf(1), keepsVersions: true });
  assert.equal(await start(script), SERVE.serve);
});

test('the record alone makes no new version', async (t) => {
  const { start, deploy, live, apply } = setUp(t);
  await start(APP);
  const { sha256, startStatus } = live();
  assert.equal(startStatus, 'answered');
  apply({ type: 'file-put', file: { tenant: 'default', sha256, size: 3, uploadedAtMs: 0 } });
  assert.deepEqual(await deploy(APP, {}, { sha256 }), [1]);
});
