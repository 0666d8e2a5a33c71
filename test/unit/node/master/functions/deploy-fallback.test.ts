/** What a deploy tolerates and where it stops, and the warnings about Heroku's files. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { SUPPORTED_LEVEL } from '../../../../../protocols/schema/features.ts';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import { secretVariable } from '../../../../../protocols/schema/secret.ts';
import { eventually } from '../../../../support/eventually.ts';
import { finish } from '../../cluster/state/fixtures.ts';
import { setUpStages } from './stages-fixture.ts';

const SERVER = { 'a.js': '', Procfile: 'web: node a.js' };
const PACKAGE = { 'a.js': '', 'package.json': '{"scripts": {"build": "tsc", "start": "node a.js"}}' };
const BUILT = { ...SERVER, ...PACKAGE };
const HANDLER = { 'app.py': 'def handler(event): pass' };
const pinned = (version: string) => ({ ...HANDLER, 'runtime.txt': `python-${version}` });
const FAILS = { environment: { LOAD: 'failed' } };

function setUp(t: TestContext, fails = '', pythons: readonly string[] = []) {
  const stages = setUpStages(t);
  stages.apply({ type: 'feature-level', level: SUPPORTED_LEVEL, members: [] });
  stages.script.fails = fails;
  stages.pythons.push(...pythons);
  return stages;
}

test('a release command that fails runs once', async (t) => {
  const { deploy } = setUp(t, 'release');
  assert.deepEqual(await deploy(SERVER, { release: 'migrate' }), ['UNPROCESSABLE', 'release']);
});

test('a server that does not start is not deployed, and the error names a likely cause', async (t) => {
  const { deploy, update, said, stateStore } = setUp(t);
  assert.deepEqual(await deploy(SERVER, { ...FAILS, release: 'migrate' }), ['UNPROCESSABLE', 'release']);
  assert.deepEqual(stateStore.versionsOf('f', 'default'), []);
  await deploy({ ...SERVER, 'bin/post_compile': 'true' }, FAILS);
  assert.match(said(), /did not start.*bin\/post_compile is not run/s);
  await deploy(SERVER, { ...FAILS, release: 'migrate' });
  assert.match(said(), /did not start.*the release command has succeeded/s);
  await deploy({ ...SERVER, Gemfile: '' }, {});
  await update({ ...FAILS, serve: 'node ./a.js' });
  assert.match(said(), /did not start.*Gemfile is not used/s);
});

test('a given build command that fails runs once', async (t) => {
  const { deploy } = setUp(t, 'build');
  assert.deepEqual(await deploy(SERVER, { build: 'yarn' }), ['UNPROCESSABLE', 'build']);
});

test('a release command runs once if the deploy starts over because the function has changed', async (t) => {
  const { deploy, functions, runs, apply, live } = setUp(t);
  await deploy(SERVER, { release: 'migrate' });
  runs.length = 0;
  let version = 1;
  const request = {
    tenant: 'default',
    name: 'f',
    changes: { environment: { A: '1' } },
    mayKeepSecrets: true,
  };
  const overtake = ({ stage }: { stage: string }) => {
    if (stage === 'verify' && version++ === 1)
      apply({ type: 'task-create', task: { ...live(), id: 'other' } });
  };
  assert.ok((await functions.service.deploy(request, overtake, async () => succeed(undefined))).ok);
  assert.equal(version, 3, 'the version was prepared twice');
  assert.equal(runs.length, 1);
});

test('a derived build that fails is left out if the server cannot need it', async (t) => {
  const { deploy, live, said, stateStore } = setUp(t, 'build');
  const files = { ...BUILT, Procfile: 'web: npm start\nrelease: migrate\nmail: send' };
  assert.deepEqual(await deploy(files, { environment: { A: '1' } }), [1, 'build', 'release']);
  assert.equal(live().deployment?.revision, 4);
  assert.equal(live().settings?.build, undefined);
  assert.deepEqual(live().environment, [{ name: 'A', value: '1' }]);
  assert.match(said(), /build command \(run .*\) failed/);
  assert.match(said(), /--scale mail=1/, "the Procfile's warnings remain");
  assert.doesNotMatch(said(), /unchanged/);
  assert.ok(!stateStore.tasks().some(({ staged }) => staged));
  assert.deepEqual(await deploy(files, {}), [2, 'build', 'release'], 'the same command works again');
});

test('a function whose build was left out follows its Procfile when it keeps its settings', async (t) => {
  const { deploy, live } = setUp(t, 'build');
  await deploy({ ...BUILT, Procfile: 'web: node a.js\nrelease: migrate' }, { environment: { A: '1' } });
  const files = { ...BUILT, Procfile: 'web: node a.js new' };
  assert.deepEqual(await deploy(files, {}, { keepsSettings: true }), [2, 'build']);
  assert.equal(live().settings?.serve, 'node a.js new');
  assert.deepEqual(live().environment, [{ name: 'A', value: '1' }]);
});

test('a derived build that fails ends the deploy if the server may need it', async (t) => {
  const { deploy, said } = setUp(t, 'build');
  const serves = { ...BUILT, 'a.js': 'app.use(express.static("public"))' };
  assert.deepEqual(await deploy(serves, {}), ['UNPROCESSABLE', 'build']);
  assert.match(said(), /--build true/);
  for (const [files, config] of [
    [PACKAGE, {}],
    [BUILT, { build: 'npm run build' }],
    [{ ...BUILT, Procfile: 'web: node a.js\nmail: node dist/mail.js' }, { scale: { mail: 1 } }],
  ] as const)
    assert.deepEqual(await deploy(files, config), ['UNPROCESSABLE', 'build'], JSON.stringify(config));
});

test('a build that has worked before is not left out', async (t) => {
  const { deploy, script } = setUp(t);
  script.built = BUILT;
  assert.deepEqual(await deploy(BUILT, {}), [1, 'build']);
  script.fails = 'build';
  assert.deepEqual(await deploy({ ...BUILT, 'a.js': ';' }, {}), ['UNPROCESSABLE', 'build']);
});

test('a server that does not start without its build reports both failures', async (t) => {
  const { deploy, said } = setUp(t, 'build');
  assert.deepEqual(await deploy(BUILT, FAILS), ['UNPROCESSABLE', 'build']);
  assert.match(said(), /^the server of f did not start.*build command \(run .*\) failed/);
});

test('a cancelled build ends the deploy', async (t) => {
  const { deploy, script, runs, apply } = setUp(t);
  script.isManual = true;
  const deployed = deploy(BUILT, {});
  const { id } = await eventually('the build', () => runs[0]);
  apply({ ...finish(id, 1, 1), state: 'cancelled' });
  assert.deepEqual(await deployed, ['UNPROCESSABLE', 'build']);
});

test('a stale runtime.txt is a lower bound, in plans, builds and later deploys', async (t) => {
  const { deploy, live, said, functions, requestFor, script } = setUp(t, '', ['3.11.2']);
  assert.ok((await functions.service.plan(requestFor(pinned('3.6.9'), {}))).ok);
  assert.deepEqual(await deploy(pinned('3.6.9'), {}), [1]);
  assert.equal(live().deployment?.revision, 4);
  assert.equal(live().deployment?.interpreter?.versions, '>=3.6');
  assert.match(said(), /Python 3\.6 .*runtime\.txt/);
  script.built = pinned('3.6.9');
  assert.deepEqual(await deploy(script.built, { build: 'make' }), [2, 'build']);
  assert.deepEqual(await deploy(pinned('3.9.1'), {}), ['UNPROCESSABLE'], 'an edited file is not stale');
});

test('runtime.txt is obeyed if a node has its version, or it is newer, or the function has used it', async (t) => {
  const { deploy, live, said, pythons } = setUp(t, '', ['3.11.2', '3.9.1']);
  assert.deepEqual(await deploy(pinned('3.13.0'), {}), ['UNPROCESSABLE']);
  assert.match(said(), /needs Python 3\.13/);
  assert.deepEqual(await deploy({ ...HANDLER, '.python-version': '3.6' }, {}), ['UNPROCESSABLE']);
  await deploy(pinned('3.9.1'), FAILS);
  assert.equal(live().deployment?.interpreter?.versions, '==3.9.*');
  pythons.pop();
  assert.deepEqual(await deploy(pinned('3.9.1'), {}), ['UNPROCESSABLE']);
});

test('a handler that does not load on a newer Python than it names is not deployed', async (t) => {
  const { deploy, update, said, stateStore } = setUp(t, '', ['3.11.2']);
  assert.deepEqual(await deploy(pinned('3.6.9'), FAILS), ['UNPROCESSABLE']);
  assert.match(said(), /^f fails to load.*Python 3\.6/);
  assert.ok(!stateStore.tasks().some(({ name }) => name === 'f'));
  const files = { ...pinned('3.6.9'), 'other.py': HANDLER['app.py'] };
  assert.deepEqual(await deploy(files, { ...FAILS, handler: 'app.handler' }, { verify: false }), [1]);
  assert.deepEqual(await update({ handler: 'other.handler' }), ['UNPROCESSABLE']);
  assert.match(said(), /fails to load.*Python 3\.6/);
});

test('no client is told to try a Dockerfile that would leave production mode', async (t) => {
  const { functions, requestFor, script } = setUp(t);
  script.built = PACKAGE;
  async function failureOf(files: Record<string, string>, fails: string) {
    script.fails = fails;
    const answer = await functions.service.deploy(requestFor({ ...PACKAGE, ...files }, FAILS));
    return answer.ok ? assert.fail() : answer.error;
  }
  const withheld = await failureOf({ Dockerfile: 'FROM node' }, '');
  assert.equal(withheld.reason, undefined);
  assert.match(withheld.message, /^.*--dockerfile Dockerfile/);
  assert.equal((await failureOf({ Containerfile: 'FROM node' }, '')).reason, undefined);
  assert.equal(
    (await failureOf({ Dockerfile: 'FROM node\nENV NODE_ENV=production' }, '')).reason,
    'START_FAILED',
  );
  assert.equal((await failureOf({}, '')).reason, 'START_FAILED');
  // Production mode is not why a build fails.
  assert.equal((await failureOf({ Dockerfile: 'FROM node' }, 'build')).reason, 'BUILD_FAILED');
});

test('a manifest that detection cannot parse is refused by name', async (t) => {
  const { deploy, said } = setUp(t);
  for (const name of ['Pipfile', 'pyproject.toml']) {
    assert.deepEqual(await deploy({ 'app.py': 'app = Flask(1)', [name]: '[' }, {}), ['BAD_REQUEST']);
    assert.ok(said().includes(`cannot parse ${name}`), said());
  }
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

test('a secret variable that a profile script overrides is named', async (t) => {
  const { deploy, said } = setUp(t);
  await deploy({ ...SERVER, '.profile': 'KEY=1' }, {}, { secrets: [secretVariable('KEY', '2')] });
  assert.match(said(), /overrides .* KEY/);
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
