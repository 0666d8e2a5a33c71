/** When a new function gets runtime revision 3, and the warnings about Heroku's files. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { fallbackRequest } from '../../../../../node/master/functions/deploy-fallback.ts';
import { SUPPORTED_LEVEL } from '../../../../../protocols/schema/features.ts';
import { secretVariable } from '../../../../../protocols/schema/secret.ts';
import { eventually } from '../../../../support/eventually.ts';
import { assignment, finish } from '../../cluster/state/fixtures.ts';
import { setUpStages } from './stages-fixture.ts';

const SERVER = { 'a.js': '', Procfile: 'web: node a.js' };
const PACKAGE = { 'a.js': '', 'package.json': '{"scripts": {"build": "tsc", "start": "node a.js"}}' };
const BUILT = { ...SERVER, ...PACKAGE };
const STALE = { 'app.py': 'def handler(event): pass', 'runtime.txt': 'python-3.6.9' };
const FAILS_AT_4 = { environment: { LOAD_4: 'failed' } };
const FAILS = { environment: { LOAD: 'failed' } };

function setUp(t: TestContext, fails = '') {
  const stages = setUpStages(t);
  stages.apply({ type: 'feature-level', level: SUPPORTED_LEVEL, members: [] });
  stages.script.fails = fails;
  return stages;
}

test('a new function that works only at revision 3 gets it, and shows the failure', async (t) => {
  for (const [files, config, more, failure] of [
    [BUILT, {}, {}, /build command/],
    [BUILT, {}, { verify: false }, /build command/],
    [STALE, {}, {}, /3\.6 \(runtime\.txt/],
    [SERVER, FAILS_AT_4, {}, /ImportError/],
    [{ 'a.py': '', '.profile': 'exit' }, { ...FAILS_AT_4, serve: 'python a.py' }, {}, /ImportError/],
  ] as const) {
    const { deploy, live, said, stateStore } = setUp(t, 'build');
    await deploy(files, config, more);
    assert.deepEqual([live().deployment?.revision, live().settings?.runtimeRevision], [3, undefined]);
    assert.match(said(), failure);
    assert.doesNotMatch(said(), /unchanged|nothing was deployed/);
    assert.ok(!stateStore.tasks().some(({ staged }) => staged));
  }
});

test('a handler that fails to load moves only if it then loads', async (t) => {
  for (const [config, revision] of [
    [FAILS_AT_4, 3],
    [FAILS, 4],
  ] as const) {
    const { deploy, live, script, stateStore } = setUp(t);
    script.built = { 'index.js': 'exports.handler = async () => 1;' };
    await deploy(script.built, { ...config, build: 'yarn build' });
    assert.equal(live().deployment?.revision, revision);
    assert.ok(!stateStore.tasks().some(({ staged }) => staged));
  }
});

test('a plan falls back as its deploy will', async (t) => {
  const { functions, requestFor } = setUp(t);
  assert.ok((await functions.service.plan(requestFor(STALE, {}))).ok);
});

test('a failure stands if the revision is selected, is not its cause, or the deploy is newer than 0.3.0', async (t) => {
  for (const [files, config] of [
    [BUILT, { runtime_revision: 4 }],
    [{ ...BUILT, 'fsched.json': '{"runtime_revision": 4}' }, {}],
    [BUILT, { health_path: '/' }],
    [BUILT, { build: 'make' }],
    [PACKAGE, {}],
  ] as const)
    assert.deepEqual(await setUp(t, 'build').deploy(files, config), ['UNPROCESSABLE', 'build']);
  for (const files of [
    { 'a.py': '', Procfile: 'web: python a.py' },
    { 'a.js': '', 'package.json': '{"scripts": {"start": "node a.js"}}' },
  ])
    assert.deepEqual(await setUp(t).deploy(files, FAILS_AT_4), ['UNPROCESSABLE']);
});

test('a server with a selected revision is built once', async (t) => {
  const { deploy } = setUp(t, 'build');
  assert.deepEqual(await deploy(SERVER, { build: 'yarn', runtime_revision: 4 }), ['UNPROCESSABLE', 'build']);
});

test('a manifest that detection cannot parse is refused by name', async (t) => {
  const { deploy, said } = setUp(t);
  for (const name of ['Pipfile', 'pyproject.toml']) {
    assert.deepEqual(await deploy({ 'app.py': 'app = Flask(1)', [name]: '[' }, {}), ['BAD_REQUEST']);
    assert.ok(said().includes(`cannot parse ${name}`), said());
  }
});

test('an existing function keeps its revision', async (t) => {
  const { deploy, live } = setUp(t, 'build');
  await deploy(SERVER, {});
  for (const files of [BUILT, STALE, SERVER])
    assert.equal((await deploy(files, FAILS_AT_4))[0], 'UNPROCESSABLE');
  assert.equal(live().deployment?.revision, 4);
});

test('a cancelled build ends the deploy', async (t) => {
  const { deploy, script, runs, apply } = setUp(t);
  script.isManual = true;
  const deployed = deploy(BUILT, {});
  const { id } = await eventually('the build', () => runs[0]);
  apply({ ...finish(id, 1, 1), state: 'cancelled' });
  assert.deepEqual(await deployed, ['UNPROCESSABLE', 'build']);
});

test('code that works at neither revision shows and records its first failure', async (t) => {
  const { deploy, said, functions } = setUp(t, 'build');
  await deploy(BUILT, { ...FAILS, release: 'migrate' });
  assert.match(said(), /^the build command.*started the release command/);
  assert.deepEqual(
    functions.service.failures.list().map(({ stage }) => stage),
    ['build'],
  );
  assert.deepEqual(await deploy(STALE, FAILS), ['UNPROCESSABLE']);
  assert.match(said(), /runtime\.txt/);
  assert.deepEqual(await deploy(SERVER, { environment: { LOAD_4: 'failed', LOAD: 'unknown' } }), [
    'UNPROCESSABLE',
  ]);
});

test('a release command that succeeds runs once', async (t) => {
  const config = { ...FAILS_AT_4, release: 'migrate' };
  assert.deepEqual(await setUp(t).deploy(SERVER, config), [1, 'release']);
  assert.deepEqual(await setUp(t, 'build').deploy(BUILT, config), [1, 'build', 'release']);
});

test('a release command that fails runs again at revision 3, unless it was cut short', async (t) => {
  for (const state of ['failed', 'timed_out', 'cancelled'] as const) {
    const { deploy, script, runs, apply, live, said } = setUp(t);
    script.isManual = true;
    const deployed = deploy(SERVER, { release: 'migrate' }, { jobId: 'job' });
    const { id } = await eventually('the release', () => runs[0]);
    script.isManual = false;
    apply({ ...finish(id, 1, 1), state });
    assert.deepEqual(
      await deployed,
      state === 'failed' ? [1, 'release', 'release'] : ['UNPROCESSABLE', 'release'],
    );
    if (state !== 'failed') continue;
    assert.equal(live().deployment?.revision, 3);
    assert.match(said(), /ran again/);
  }
});

test('a repeated request starts neither failed release run again', async (t) => {
  const { deploy, said } = setUp(t, 'release');
  const repeat = () => deploy(SERVER, { release: 'migrate' }, { jobId: 'job' });
  assert.deepEqual(await repeat(), ['UNPROCESSABLE', 'release', 'release']);
  assert.match(said(), /revision 3 failed too/);
  assert.deepEqual(await repeat(), ['UNPROCESSABLE']);
});

test('each deploy without a job id has its own second release run', async (t) => {
  const { deploy } = setUp(t, 'release');
  await deploy(SERVER, { release: 'migrate' });
  assert.deepEqual(await deploy(SERVER, { release: 'migrate' }), ['UNPROCESSABLE', 'release', 'release']);
});

test('a second attempt that skips the release command does not claim to have run it', async (t) => {
  for (const config of [FAILS, FAILS_AT_4]) {
    const { deploy, said } = setUp(t);
    await deploy(SERVER, { ...config, release: 'migrate' });
    assert.doesNotMatch(said(), /ran again|started the release/);
  }
});

test('a request that skips the release command does so at both revisions', async (t) => {
  assert.deepEqual(
    await setUp(t).deploy(SERVER, { ...FAILS_AT_4, release: 'migrate' }, { skipsRelease: true }),
    [1],
  );
});

test('a failed release command runs once if the revision cannot be its cause, or the function exists', async (t) => {
  const { deploy } = setUp(t, 'release');
  const python = { 'a.py': '', Procfile: 'web: python a.py' };
  assert.deepEqual(await deploy(python, { release: 'migrate' }), ['UNPROCESSABLE', 'release']);
  await deploy(SERVER, {});
  assert.deepEqual(await deploy(SERVER, { release: 'migrate' }), ['UNPROCESSABLE', 'release']);
});

test('a deploy or an update names the variables that a profile script overrides', async (t) => {
  const { deploy, update, said } = setUp(t);
  const files = {
    ...SERVER,
    '.profile': 'export A=1 B="$B:b" # C=1\r\nif [ -z "$D" ]; then\n  D=1\nfi\nexport OTHER=1; . ./vars',
    '.profile.d/a.sh': 'unset E',
    vars: 'F=1',
  };
  const named = () =>
    Array.from(said().matchAll(/^(\S+) overrides .* of (.*?):/gm), ([, file, names]) => `${file} ${names}`);
  await deploy(files, { environment: { A: '', B: '', C: '', D: '', E: '' } });
  assert.deepEqual(named(), ['.profile A', '.profile.d/a.sh E']);
  await update({ environment: { F: '' } });
  assert.equal(named().at(-1), 'vars F');
  await update({ runtime_revision: 3 });
  assert.deepEqual(named(), []);
});

test('build hooks are named with a flag that retains the derived build', async (t) => {
  const { deploy, said, script } = setUp(t);
  script.built = { ...BUILT, 'bin/pre_compile': '', 'bin/post_compile': '' };
  await deploy(script.built, {});
  const [, build = ''] = /--build '(.*)'/.exec(said()) ?? [];
  assert.match(build, /bin\/pre_compile && npm run build && .*bin\/post_compile$/);
  await deploy(script.built, { build });
  assert.doesNotMatch(said(), /_compile/);
});

test('a temporary failure, an image and a function with a volume get no second attempt', async (t) => {
  const { requestFor, deploy } = setUp(t, 'build');
  for (const [config, code] of [
    [{}, 'UNAVAILABLE'],
    [{ image: './a.tar' }, 'UNPROCESSABLE'],
  ] as const)
    assert.equal(fallbackRequest(requestFor(SERVER, config), { code, message: '' }, SUPPORTED_LEVEL), null);
  assert.deepEqual(await deploy(BUILT, { volumes: ['data:/data'] }), ['UNPROCESSABLE', 'build']);
});

test('a secret variable that a profile script overrides is named', async (t) => {
  const { deploy, said } = setUp(t);
  await deploy({ ...SERVER, '.profile': 'KEY=1' }, {}, { secrets: [secretVariable('KEY', '2')] });
  assert.match(said(), /overrides .* KEY/);
});

test('a build whose nodes are lost ends the deploy', async (t) => {
  const { deploy, script, runs, apply, stateStore } = setUp(t);
  script.isManual = true;
  const deployed = deploy(BUILT, {});
  const { id: runId } = await eventually('the build', () => runs[0]);
  for (let attempt = 1; attempt < 10 && stateStore.run(runId)?.state !== 'lost'; attempt++) {
    if (attempt > 1) apply({ type: 'run-assign', runId, assignment: assignment({ attempt }) });
    apply({ type: 'run-requeue', runId, attempt, reason: 'the node is down', atMs: 2000 });
  }
  assert.deepEqual(await deployed, ['UNPROCESSABLE', 'build']);
});

test('a new server that is not verified names the flag, if revision 3 could help it', async (t) => {
  for (const [files, config, verify, isNamed] of [
    [SERVER, FAILS_AT_4, false, true],
    [SERVER, {}, true, false],
    [SERVER, { runtime_revision: 4 }, false, false],
    [{ 'a.py': '', Procfile: 'web: python a.py' }, {}, false, false],
  ] as const) {
    const { deploy, said, live } = setUp(t);
    await deploy(files, config, { verify });
    assert.deepEqual([live().deployment?.revision, said().includes('--runtime-revision 3')], [4, isNamed]);
    await deploy(files, config, { verify });
    assert.doesNotMatch(said(), /--runtime-revision 3/);
  }
});

test('a server that the source shows is in the plan, and only one that the build adds is a warning', async (t) => {
  for (const files of [PACKAGE, { 'a.js': '' }]) {
    const { deploy, said, script, functions, requestFor } = setUp(t);
    script.built = PACKAGE;
    const plan = await functions.service.plan(requestFor(files, { build: 'make' }));
    const planned = plan.ok && plan.value.derived?.map(({ value }) => value);
    assert.deepEqual(planned, files === PACKAGE ? ['npm start'] : []);
    await deploy(files, { build: 'make' });
    assert.equal(said().includes('npm start'), files !== PACKAGE);
  }
});

test('a deploy that is not verified falls back, or is refused, if its code fails inspection', async (t) => {
  const { deploy, live } = setUp(t);
  assert.deepEqual(await deploy({ 'fsched.json': '{' }, {}, { verify: false }), ['BAD_REQUEST']);
  assert.deepEqual([await deploy(STALE, {}, { verify: false }), live().deployment?.revision], [[1], 3]);
});

test('the warnings say what revision 3 lacks, and whether the release command ran before it', async (t) => {
  for (const [files, config, lacks, ranBefore] of [
    [STALE, {}, /without runtime\.txt/, false],
    [SERVER, FAILS_AT_4, /without a derived build/, false],
    [SERVER, { ...FAILS_AT_4, release: 'migrate' }, /without a derived build/, true],
    [BUILT, { release: 'migrate' }, /without a derived build/, false],
  ] as const) {
    const { deploy, said } = setUp(t, 'build');
    await deploy(files, config);
    assert.match(said(), lacks);
    assert.equal(said().includes('ran only at revision 4'), ranBefore);
  }
});

test('a failed build is repeated if it uses a program that revision 4 replaces', async (t) => {
  assert.deepEqual(await setUp(t, 'build').deploy(SERVER, { build: 'yarn' }), [
    'UNPROCESSABLE',
    'build',
    'build',
  ]);
});

test('a Python server falls back if it has programs in bin/, or is built with pip', async (t) => {
  for (const [files, config] of [
    [{ 'bin/tool': '' }, {}],
    [{}, { build: 'pip install .' }],
  ] as const) {
    const { deploy, live, script } = setUp(t);
    script.built = { 'a.py': '', ...files };
    await deploy(script.built, { ...FAILS_AT_4, ...config, serve: 'python a.py' });
    assert.equal(live().deployment?.revision, 3);
  }
});
