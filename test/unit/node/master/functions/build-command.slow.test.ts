import assert from 'node:assert/strict';
import { test } from 'node:test';
import { storedBytes } from '../../../../../node/master/access/storage-quota.ts';
import { canRun } from '../../../../../node/master/scheduler/filters/platform.ts';
import { secretVariable } from '../../../../../protocols/schema/secret.ts';
import { putTenant } from '../../../../support/builders/tenants.ts';
import { NO_RULES } from '../../../../support/no-rules.ts';
import { setUpStages } from './stages-fixture.ts';

const GO = { 'go.mod': 'module f\n', 'main.go': 'package main\n' };
const SERVER = { build: 'go build -o server', serve: './server' };
const BROKEN = { environment: { LOAD: 'failed' } };
const PYTHON = { 'app.py': 'def handler(event):\n    pass\n', 'requirements.txt': 'six\n' };

test('the built tree is the code of the version, which also retains its source', async (t) => {
  const { deploy, live, stateStore, runs, said } = setUpStages(t);
  const before = storedBytes(stateStore, 'default');
  assert.deepEqual(await deploy(GO, SERVER), [1, 'build']);
  const { sha256, deployment } = live();
  assert.equal(stateStore.run(runs[0]?.id ?? '')?.result?.files?.[0]?.sha256, sha256);
  assert.deepEqual([runs[0]?.command, deployment?.handler?.file], [SERVER.build, 'server']);
  assert.deepEqual([deployment?.built?.system, deployment?.revision, said()], ['x86_64-glibc2.36', 4, '']);
  assert.deepEqual(stateStore.files.all(), []);
  assert.equal(storedBytes(stateStore, 'default') - before, 7 + 3);
});

test('only a change of the source, the command or the variables builds again', async (t) => {
  const { deploy, apply } = setUpStages(t);
  apply(putTenant('other'));
  await deploy(GO, SERVER);
  assert.deepEqual(await deploy(GO, SERVER), [1]);
  assert.deepEqual(await deploy({ ...GO, 'fsched.json': '{"cpus": 2}', Procfile: '' }, SERVER), [2]);
  assert.deepEqual(await deploy(GO, { ...SERVER, name: 'g' }), [1]);
  assert.deepEqual(await deploy(GO, SERVER, { tenant: 'other' }), [1, 'build']);
  assert.deepEqual(await deploy({ ...GO, 'main.go': 'package mine\n' }, SERVER), [3, 'build']);
  assert.deepEqual(await deploy(GO, { ...SERVER, build: 'make' }), [4, 'build']);
  assert.deepEqual(await deploy(GO, { ...SERVER, environment: { A: '1' } }), [5, 'build']);
  assert.deepEqual(await deploy(GO, SERVER, { upgrade: true }), [6, 'build']);
});

test('an update keeps the built code unless it changes the build, and a rollback returns to earlier code', async (t) => {
  const { deploy, update, live, script } = setUpStages(t);
  await deploy(PYTHON, { build: 'one', serve: 'python app.py' });
  const first = live();
  assert.deepEqual(await update({ environment: { A: '1' } }), [2]);
  assert.deepEqual(await update({ serve: './server -v', build: 'one' }), [3]);
  assert.deepEqual([live().sha256, live().deployment?.built], [first.sha256, first.deployment?.built]);
  script.built = { server: '\x7fELF, but newer' };
  assert.equal((await update({ build: 'two' })).at(-1), 'build');
  assert.notEqual(live().sha256, first.sha256);
  assert.deepEqual(live().deployment?.built?.source, first.deployment?.built?.source);
  assert.deepEqual(await update({}, { from: first.id }), [5]);
  assert.equal(live().sha256, first.sha256);
  await update({ build: null });
  assert.deepEqual(
    [live().sha256, live().deployment?.built],
    [first.deployment?.built?.source.sha256, undefined],
  );
});

test('a handler is found in the result of the build, and a wrong name does not cost a second build', async (t) => {
  const { deploy, live, script } = setUpStages(t);
  script.built = { 'dist/index.js': 'exports.handler = () => 1;' };
  const source = { 'index.civet': '' };
  assert.deepEqual(await deploy(source, { build: 'x', handler: 'dst/index.handler' }), [
    'BAD_REQUEST',
    'build',
  ]);
  assert.deepEqual(await deploy(source, { build: 'x' }), [1]);
  assert.deepEqual([live().entry, live().deployment?.handler?.file], ['dist/index.js', 'dist/index.js']);
});

test('a built Node server gets the commands of its packages, and nothing is installed beside them', async (t) => {
  const { deploy, live, script } = setUpStages(t);
  const source = { 'package.json': '{"dependencies": {"next": "*"}}' };
  script.built = { ...source, 'node_modules/next/package.json': '{}' };
  assert.deepEqual(await deploy(source, { build: 'next build', serve: 'next start' }), [1, 'build']);
  assert.equal(live().deployment?.handler?.language, 'node');
});

test('Python dependencies are installed once, before the build command', async (t) => {
  const { deploy, live, script } = setUpStages(t);
  script.built = PYTHON;
  assert.deepEqual(await deploy(PYTHON, { build: 'x' }, { upgrade: true }), [
    1,
    'resolve',
    'install',
    'build',
  ]);
  assert.equal(live().deployment?.dependencies?.environments.length, 1);
});

test('a failed deployment keeps its dependencies and its build, also for the next master', async (t) => {
  const { deploy, script, stateStore, createMaster, requestFor, runs } = setUpStages(t);
  script.built = PYTHON;
  const config = { build: 'x', serve: 'python app.py' };
  script.fails = 'install';
  assert.deepEqual(await deploy(PYTHON, config), ['UNPROCESSABLE', 'resolve', 'install']);
  script.fails = 'build';
  assert.deepEqual(await deploy(PYTHON, config), ['UNPROCESSABLE', 'install', 'build']);
  script.fails = 'release';
  assert.deepEqual(await deploy(PYTHON, { ...config, release: 'r' }), ['UNPROCESSABLE', 'build', 'release']);
  const count = runs.length;
  assert.ok((await createMaster().service.deploy(requestFor(PYTHON, config))).ok);
  assert.equal(runs.length, count);
  assert.deepEqual(
    stateStore.files.all().filter(({ product }) => product),
    [],
  );
});

test('failures retain one product for each stage of a function, and --upgrade ignores them', async (t) => {
  const { deploy, stateStore } = setUpStages(t);
  for (const build of ['a', 'b', 'c'])
    assert.deepEqual(await deploy(GO, { ...SERVER, ...BROKEN, build }), ['UNPROCESSABLE', 'build']);
  assert.equal(stateStore.files.all().filter(({ product }) => product).length, 1);
  const config = { serve: 'python app.py', ...BROKEN };
  assert.deepEqual(await deploy(PYTHON, config), ['UNPROCESSABLE', 'resolve', 'install']);
  assert.deepEqual(await deploy(PYTHON, config), ['UNPROCESSABLE']);
  assert.equal((await deploy(PYTHON, config, { upgrade: true }))[1], 'resolve');
});

test('a build gets only the named secrets, and its reuse tells no one whether a guess was right', async (t) => {
  const { deploy, secrets } = setUpStages(t);
  const given = (value: string) => [secretVariable('OTHER', 'o'), secretVariable('TOKEN', value)];
  const config = { ...SERVER, build_secrets: ['TOKEN'] };
  const operator = { secrets: given('t'), mayKeepSecrets: true };
  assert.deepEqual(await deploy(GO, SERVER, operator), [1, 'build']);
  assert.deepEqual(await deploy(GO, config, operator), [2, 'build']);
  assert.deepEqual(secrets, [[], ['env:TOKEN']]);
  assert.deepEqual(await deploy(GO, config, operator), [3]);
  assert.deepEqual(await deploy(GO, config, { ...operator, secrets: given('u') }), [4, 'build']);
  assert.deepEqual(await deploy(GO, config, { secrets: given('t') }), [5, 'build']);
  assert.deepEqual(await deploy(GO, config, { secrets: given('t') }), [6, 'build']);
});

test('contradictory settings are refused before the build', async (t) => {
  const { deploy } = setUpStages(t);
  for (const config of [
    { ...SERVER, build_secrets: ['MISSING'] },
    { ...SERVER, handler: 'a.b' },
    { ...SERVER, name: 'Not_A_Host!', url: 'public' as const },
    { ...SERVER, url_alias: 'live' },
    { serve: './server', build_secrets: [] },
  ])
    assert.deepEqual(await deploy(GO, config), ['BAD_REQUEST']);
});

test('built code runs only on its architecture, with the same or a newer C library', async (t) => {
  const { deploy, live, said, platforms, systems } = setUpStages(t);
  platforms.b = 'cpython-311-aarch64-glibc2.36';
  systems.b = 'node-24-aarch64-glibc2.36';
  await deploy(GO, SERVER);
  assert.match(said(), /x86_64-glibc2\.36.*: \S+$/);
  const fits = (system: string) => canRun(live(), { platforms: { node: `node-22-${system}` } }, NO_RULES);
  assert.deepEqual(
    ['x86_64-glibc2.36', 'x86_64-glibc2.100', 'x86_64-glibc2.9', 'aarch64-glibc2.36', 'x86_64-musl'].map(
      fits,
    ),
    [true, true, false, false, false],
  );
});

test('a project that needs a build is named with its command, also when the deployment fails', async (t) => {
  const { deploy, said } = setUpStages(t);
  assert.deepEqual(await deploy(GO, {}), ['BAD_REQUEST']);
  assert.match(said(), /--build 'go build/);
  assert.deepEqual(await deploy({ 'Cargo.toml': '' }, { serve: './x', ...BROKEN }), ['UNPROCESSABLE']);
  assert.match(said(), /--build 'cargo build/);
  await deploy(
    { Gemfile: '', 'pom.xml': '', 'package.json': '{"scripts": {"build": "x"}}' },
    { serve: './x' },
  );
  assert.deepEqual(said().match(/--build '\w+/g), ["--build 'bundle", "--build 'mvn", "--build 'npm"]);
  await deploy({ 'package.json': '{"scripts": {"start": "x"}}' }, { serve: './x' });
  assert.equal(said(), '');
});

test('other resolved dependencies, or another platform, build again', async (t) => {
  const { deploy, script, systems } = setUpStages(t);
  script.built = PYTHON;
  await deploy(PYTHON, { build: 'x' });
  // Each resolution of the fixture gives a new lock file, which the next deploy of this function inherits.
  await deploy({ ...PYTHON, 'other.py': '' }, { build: 'x' }, { upgrade: true });
  assert.deepEqual(await deploy(PYTHON, { build: 'x' }), [3, 'build']);
  script.built = { server: '\x7fELF' };
  await deploy(GO, { ...SERVER, name: 'g' });
  systems.a = 'node-24-aarch64-glibc2.36';
  assert.deepEqual(await deploy(GO, { ...SERVER, name: 'g' }), [2, 'build']);
});

test('a retained build serves only its tenant, and outlasts the deployment of another function', async (t) => {
  const { deploy, apply } = setUpStages(t);
  apply(putTenant('other'));
  const broken = { ...SERVER, ...BROKEN };
  assert.deepEqual(await deploy(GO, broken), ['UNPROCESSABLE', 'build']);
  assert.deepEqual(await deploy(GO, broken, { tenant: 'other' }), ['UNPROCESSABLE', 'build']);
  assert.deepEqual(await deploy(GO, { ...SERVER, name: 'g' }), [1, 'build']);
  assert.deepEqual(await deploy(GO, broken), ['UNPROCESSABLE']);
});

test("a failed build does not give the builder's exit status as that of the command", async (t) => {
  const { deploy, script, said } = setUpStages(t);
  script.fails = 'build';
  await deploy(GO, SERVER);
  assert.match(said(), /unchanged: see its output$/);
});

test('a build gets each of several named secrets', async (t) => {
  const { deploy, secrets } = setUpStages(t);
  await deploy(
    GO,
    { ...SERVER, build_secrets: ['A', 'C'] },
    { secrets: ['A', 'B', 'C'].map((name) => secretVariable(name, 'x')) },
  );
  assert.deepEqual(secrets, [['env:A', 'env:C']]);
});

test('code that one platform has built is not built again when a node of another joins, and nothing stays staged', async (t) => {
  const { deploy, platforms, systems, stateStore } = setUpStages(t);
  assert.deepEqual(await deploy(GO, SERVER), [1, 'build']);
  platforms.b = 'cpython-311-aarch64-glibc2.36';
  systems.b = 'node-24-aarch64-glibc2.36';
  assert.deepEqual(await deploy(GO, { ...SERVER, cpus: 2 }), [2]);
  assert.deepEqual(
    stateStore.tasks().filter(({ staged }) => staged),
    [],
  );
});

test("every stage runs as the function's tenant, and the default tenant is not stored", async (t) => {
  const { deploy, script, runs, live, apply } = setUpStages(t);
  apply(putTenant('acme'));
  script.built = PYTHON;
  const tenants = () => runs.splice(0).map(({ tenant }) => tenant);
  await deploy(PYTHON, { build: 'x', release: 'r' }, { tenant: 'acme' });
  assert.deepEqual(tenants(), Array(4).fill('acme'));
  await deploy(PYTHON, { build: 'x', release: 'r' });
  assert.deepEqual([...tenants(), live().tenant], Array(5).fill(undefined));
});

test('code is built on a platform that has its dependencies, even if another is more common', async (t) => {
  const { deploy, script, platforms, runs } = setUpStages(t);
  script.built = PYTHON;
  await deploy(PYTHON, { build: 'x' });
  for (const node of 'bc') platforms[node] = 'cpython-312-x86_64-glibc2.36';
  assert.deepEqual(await deploy(PYTHON, { build: 'y' }), [2, 'build']);
  assert.equal(runs.at(-1)?.build?.platform, platforms.a);
});
