/** Deploys that keep the settings of the previous version. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { OUTDATED } from '../../../../../node/master/functions/deploy-commit.ts';
import { SUPPORTED_LEVEL } from '../../../../../protocols/schema/features.ts';
import { configOf } from '../../../../../protocols/schema/function-config.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { secretVariable } from '../../../../../protocols/schema/secret.ts';
import { NO_LIMITS } from '../../../../../protocols/schema/tenant.ts';
import { aliasOf } from '../../../../support/builders/entities.ts';
import { setUpStages } from './stages-fixture.ts';

const KEEP = { keepsSettings: true, mayKeepSecrets: true };
const DEPLOYER = { mayKeepSecrets: true };
const CODE = 'def handler(event):\n    pass\n';
const HANDLER = { 'app.py': CODE };
const server = (word: string) => ({
  'a.js': '',
  Procfile: `web: node a.js ${word}\nrelease: echo ${word}\nworker: node a.js work ${word}`,
});

function setUp(t: TestContext, level = SUPPORTED_LEVEL) {
  const world = setUpStages(t);
  const reach = (next: number) => world.apply({ type: 'feature-level', level: next, members: [] });
  reach(level);
  const secretNames = () => world.live().secrets.map(({ name }) => name);
  return { ...world, reach, secretNames, config: () => configOf(world.live()) };
}

test('flags win over fsched.json, which names the function and wins over kept settings', async (t) => {
  const { deploy, config } = setUp(t);
  const first = { url: 'public', cpus: 1, concurrency: 3, time_limit_seconds: 5 } as const;
  assert.deepEqual(await deploy(HANDLER, { ...first, environment: { A: '1', B: '1', C: '1' } }, KEEP), [1]);
  const file = JSON.stringify({
    name: 'f',
    concurrency: 4,
    time_limit_seconds: 5,
    environment: { B: '2', C: '2' },
  });
  const flags = { time_limit_seconds: 6, environment: { C: '3' } };
  await deploy({ ...HANDLER, 'fsched.json': file }, flags, { ...KEEP, fileName: 'other.zip' });
  assert.deepEqual(config(), {
    ...first,
    concurrency: 4,
    time_limit_seconds: 6,
    environment: { A: '1', B: '2', C: '3' },
  });
});

test('secrets stay, but only for a caller who could read them', async (t) => {
  const { deploy, live, functions } = setUp(t);
  const secrets = [secretVariable('A', '1'), secretVariable('B', '1')];
  await deploy(HANDLER, {}, { secrets });
  assert.deepEqual(await deploy(HANDLER, {}), ['FORBIDDEN']);
  assert.deepEqual(await deploy(HANDLER, {}, { secrets }), [2]);
  const { id } = live();
  const before = functions.service.secretsOf(live());
  await deploy(HANDLER, {}, KEEP);
  assert.deepEqual([live().secretsFrom, functions.service.secretsOf(live())], [id, before]);
  await deploy(HANDLER, { environment: { A: 'plain', B: 'plain' } }, KEEP);
  assert.deepEqual(functions.service.secretsOf(live()), succeed([]));
});

test('a URL is not closed while an alias would keep an earlier version public', async (t) => {
  const { deploy, update, live, apply, said } = setUp(t);
  await deploy(HANDLER, { url: 'token' });
  const closed = live();
  await update({ url: 'public' });
  const alias = aliasOf('f', live().id);
  apply({ type: 'alias-put', alias, replaces: null });
  assert.deepEqual(await update({ cpus: 1 }), [3]);
  assert.deepEqual(await update({ url: 'token' }), ['BAD_REQUEST']);
  assert.match(said(), /"fsched alias set f@live --url token"/);
  assert.deepEqual(await deploy(HANDLER, {}, { keepsSettings: false }), ['BAD_REQUEST']);
  assert.match(said(), /--url none/);
  assert.deepEqual(await update({}, { from: closed.id }), [4]);
  await update({ url: 'public' });
  apply({ type: 'alias-put', alias: { ...alias, url: 'public', revision: 'r2' }, replaces: alias.revision });
  assert.deepEqual(await update({ url: 'token' }), [6]);
});

test('a file does not reopen a URL that an update has closed', async (t) => {
  const { deploy, update, config } = setUp(t);
  const files = { ...HANDLER, 'fsched.json': '{"url": "public"}' };
  await deploy(files, {});
  for (const url of ['token', null] as const) {
    await update({ url });
    await update({ cpus: url ? 1 : 2 });
    assert.deepEqual(await deploy(files, {}), ['BAD_REQUEST']);
    assert.deepEqual(await deploy(HANDLER, { url: 'public' }, { declared: ['url'] }), ['BAD_REQUEST']);
    await update({ url: 'public' });
    await deploy(files, {});
    assert.equal(config().url, 'public');
  }
  await deploy({ ...HANDLER, 'fsched.json': '{"url": "token"}' }, {});
  await deploy(files, {});
  assert.equal(config().url, 'public');
});

test("a file's default replaces only a secret that the file gave", async (t) => {
  const { deploy, live, functions } = setUp(t);
  const valueAfter = async (value: string, declared: string[]) => {
    await deploy(HANDLER, {}, { ...DEPLOYER, secrets: [secretVariable('PW', value)], declared });
    return functions.service.secretsOf(live());
  };
  const ofFile = ['secret_environment.PW'];
  await valueAfter('first', ofFile);
  assert.deepEqual(await valueAfter('changeme', ofFile), succeed([secretVariable('PW', 'changeme')]));
  await valueAfter('mine', []);
  for (const _ of [1, 2])
    assert.deepEqual(await valueAfter('changeme', ofFile), succeed([secretVariable('PW', 'mine')]));
});

test('removing a secret removes the variable of that name, unless there is such a file', async (t) => {
  const { deploy, update, secretNames, said } = setUp(t);
  const a = secretVariable('A', '1');
  const b = secretVariable('B', '1');
  await deploy(HANDLER, {}, { secrets: [{ ...a, name: 'A' }, a, b] });
  await update({}, { removedSecrets: ['A', 'B'] });
  assert.deepEqual(secretNames(), [a.name]);
  assert.doesNotMatch(said(), /to remove/);
  await deploy(HANDLER, {}, { ...DEPLOYER, removed: ['secrets.A'] });
  assert.deepEqual(secretNames(), []);
});

test('derived commands follow the new code, and given ones stay', async (t) => {
  const { deploy, update, config } = setUp(t);
  await deploy(server('1'), { scale: { worker: 1 }, processes: { own: 'true' } });
  await deploy(server('2'), {}, KEEP);
  const workers = (word: string) => ({
    scale: { worker: 1 },
    processes: { own: 'true', worker: `node a.js work ${word}` },
  });
  assert.deepEqual(config(), { serve: 'node a.js 2', release: 'echo 2', ...workers('2') });
  await update({ release: 'mine' });
  await deploy(server('3'), {}, KEEP);
  assert.deepEqual(config(), { serve: 'node a.js 3', release: 'mine', ...workers('3') });
  await update({ serve: 'node a.js mine', release: 'echo 3' });
  await deploy(server('4'), {}, KEEP);
  assert.deepEqual(config(), { serve: 'node a.js mine', release: 'echo 3', ...workers('4') });
});

test("a given command that equals the Procfile's does not turn on its release command", async (t) => {
  const { deploy, config } = setUp(t);
  await deploy(server('1'), { serve: 'node a.js 1' });
  await deploy(server('2'), {}, KEEP);
  assert.deepEqual(config(), { serve: 'node a.js 1' });
});

test('a derived build ends with its script', async (t) => {
  const { deploy, config, script } = setUp(t);
  const app = (more: object) => ({
    'a.js': '',
    'package.json': JSON.stringify({ scripts: { start: 'node a.js', ...more } }),
  });
  script.built = app({});
  assert.deepEqual(await deploy(app({ build: 'tsc' }), {}), [1, 'build']);
  assert.deepEqual([await deploy(app({}), {}, KEEP), config().build], [[2], undefined]);
});

test('a detected handler is detected again, and a chosen one stays', async (t) => {
  const { deploy, live } = setUp(t);
  await deploy(HANDLER, {});
  await deploy({ 'main.py': CODE }, {}, KEEP);
  assert.equal(live().entry, 'main.py');
  await deploy({ ...HANDLER, 'b.py': CODE }, { handler: 'b.handler' });
  assert.deepEqual([await deploy({ ...HANDLER, 'b.py': CODE }, {}, KEEP), live().entry], [[4], 'b.py']);
});

test('a deploy does not undo an update that was committed after it read the settings', async (t) => {
  const { deploy, functions, requestFor } = setUp(t);
  const { service } = functions;
  await deploy(HANDLER, {});
  const update = await service.prepare({
    tenant: 'default',
    name: 'f',
    changes: { cpus: 1 },
    mayKeepSecrets: true,
  });
  const next = await service.prepare(requestFor(HANDLER, {}, KEEP));
  assert.ok(update.ok && next.ok);
  await service.commit([update.value]);
  assert.deepEqual(await service.commit([next.value]), fail(OUTDATED));
});

const PAGE = { 'index.html': '' };
const VITE = { ...PAGE, 'package.json': '{"scripts": {"build": "vite build"}}' };
const STARTED = { 'a.js': '', 'package.json': '{"scripts": {"start": "node a.js"}}' };

test('naming the server or the site keeps what was derived beside it', async (t) => {
  const { deploy, config, script } = setUp(t);
  await deploy(server('1'), {});
  await deploy(server('1'), { serve: 'node a.js mine' }, KEEP);
  assert.equal(config().release, 'echo 1');
  script.built = { 'dist/index.html': '', 'out/index.html': '' };
  await deploy(VITE, {}, { keepsSettings: false });
  await deploy(VITE, { static: 'out' }, KEEP);
  assert.deepEqual(config(), { build: 'npm run build', static: 'out', static_fallback: 'index.html' });
});

test('a detected site becomes a server and a site again', async (t) => {
  const { deploy, config } = setUp(t);
  await deploy(PAGE, { url: 'public' });
  await deploy({ ...PAGE, ...server('1') }, {}, KEEP);
  assert.deepEqual([config().static, config().serve], [undefined, 'node a.js 1']);
  await deploy(PAGE, { static: '.' }, KEEP);
  assert.deepEqual(config(), { url: 'public', static: '.' });
});

test('a refusal names the settings that were kept', async (t) => {
  const { deploy, said } = setUp(t);
  await deploy(PAGE, { static_fallback: 'index.html' });
  assert.deepEqual(await deploy(STARTED, { cpus: 1 }, KEEP), ['BAD_REQUEST']);
  assert.match(said(), /: static_fallback; .*--unset/);
});

test('what is detected after a given build counts as dropped only if it is gone', async (t) => {
  for (const [files, lost] of [
    [STARTED, 'serve'],
    [VITE, 'static, static-fallback'],
  ] as const) {
    const { deploy, functions, requestFor, script } = setUp(t);
    const dropped = async (next: Record<string, string>) => {
      const plan = await functions.service.plan(requestFor(next, { build: 'b' }));
      return plan.ok && plan.value.dropped.join(', ');
    };
    script.built = { ...files, 'dist/index.html': '' };
    await deploy(files, { build: 'a' });
    assert.deepEqual([await dropped(files), await dropped(HANDLER)], ['', lost]);
    assert.equal(await dropped({ ...files, ...HANDLER }), '', 'a new handler does not replace it');
  }
});

test("nothing is kept from another tenant's function of the same name", async (t) => {
  const { deploy, apply, stateStore } = setUp(t);
  apply({ type: 'tenant-put', tenant: { name: 'acme', weight: 1, limits: NO_LIMITS, createdAtMs: 1 } });
  await deploy(HANDLER, { environment: { A: '1' } }, { secrets: [secretVariable('B', '1')] });
  await deploy(HANDLER, {}, { ...KEEP, tenant: 'acme' });
  const own = stateStore.taskNamed('f', 'acme') ?? assert.fail();
  assert.deepEqual([configOf(own), own.secrets], [{}, []]);
});

test('a given command wins, even if it equals the one that was derived', async (t) => {
  const { deploy, config } = setUp(t);
  await deploy(server('1'), { scale: { worker: 1 } });
  const given = { release: 'echo 1', processes: { worker: 'node a.js work 1' } };
  await deploy(server('2'), given, KEEP);
  assert.partialDeepStrictEqual(config(), given);
});

test('an fsched.json that cannot be parsed is refused by name', async (t) => {
  const { deploy, said } = setUp(t);
  assert.deepEqual(await deploy({ ...HANDLER, 'fsched.json': '{' }, {}, KEEP), ['BAD_REQUEST']);
  assert.match(said(), /fsched\.json/);
});

test('a chosen handler stays if detection finds another one in the same file, or none', async (t) => {
  const chosen = 'def chosen(event):\n    pass\n';
  for (const files of [{ 'app.py': CODE + chosen }, { 'app.py': chosen, 'main.py': '' }]) {
    const { deploy, live } = setUp(t);
    await deploy(files, { handler: 'app.chosen' });
    assert.deepEqual([await deploy(files, {}, KEEP), live().deployment?.handler?.name], [[2], 'chosen']);
  }
});

const withFile = (settings: object) => ({ ...HANDLER, 'fsched.json': JSON.stringify(settings) });

for (const [era, level] of [
  ['with a record', SUPPORTED_LEVEL],
  ['of release 0.7.0', 10],
] as const) {
  test(`a deploy keeps the flags and updates of a version ${era}, but not what its file has dropped`, async (t) => {
    const { deploy, update, config, reach, secretNames } = setUp(t, level);
    const file = withFile({ url: 'public', concurrency: 4, environment: { FILE: '1', BOTH: 'file' } });
    const secrets = [secretVariable('KEY', '1')];
    await deploy(file, { cpus: 1, environment: { FLAG: '1', BOTH: 'flag' } }, { secrets });
    await update({ time_limit_seconds: 9 });
    reach(SUPPORTED_LEVEL);
    const expected = { cpus: 1, time_limit_seconds: 9, environment: { FLAG: '1', BOTH: 'flag' } };
    for (const round of ['first', 'second']) {
      await deploy({ ...HANDLER, round }, {}, DEPLOYER);
      assert.deepEqual(config(), expected, round);
      assert.deepEqual(secretNames(), ['env:KEY'], round);
    }
  });

  test(`the Procfile's commands follow the code after a version ${era}, and a given build stays`, async (t) => {
    const { deploy, config, reach, script } = setUp(t, level);
    script.built = server('1');
    await deploy(server('1'), { build: 'make', scale: { worker: 2 } });
    reach(SUPPORTED_LEVEL);
    script.built = server('2');
    await deploy(server('2'), {});
    assert.deepEqual(config(), {
      serve: 'node a.js 2',
      release: 'echo 2',
      build: 'make',
      scale: { worker: 2 },
      processes: { worker: 'node a.js work 2' },
    });
  });
}

test("a file's placeholder does not replace a secret variable", async (t) => {
  const { deploy, config, secretNames } = setUp(t);
  const files = withFile({ environment: { KEY: 'development' } });
  await deploy(files, {}, { secrets: [secretVariable('KEY', '1')] });
  await deploy(files, {}, DEPLOYER);
  assert.deepEqual({ secrets: secretNames(), config: config() }, { secrets: ['env:KEY'], config: {} });
});

test('a setting that a file takes over goes with that file', async (t) => {
  const { deploy, config } = setUp(t);
  await deploy(HANDLER, { url: 'public' });
  await deploy(withFile({ url: 'public' }), {});
  await deploy(HANDLER, {});
  assert.deepEqual(config(), {});
});

test('a plan lists what it keeps, public access first', async (t) => {
  const { deploy, functions, requestFor } = setUp(t);
  await deploy(HANDLER, { cpus: 1, environment: { A: '1' }, url: 'public' });
  const plan = await functions.service.plan(requestFor(HANDLER, {}));
  assert.partialDeepStrictEqual(plan, {
    value: { kept: ['url', 'cpus', 'environment.A'], keptUrl: 'public' },
  });
});

test('a removal is explicit, and a reset keeps nothing', async (t) => {
  const { deploy, config, secretNames } = setUp(t);
  const secrets = [secretVariable('A', '1'), secretVariable('B', '1')];
  await deploy(HANDLER, { url: 'public', cpus: 1, environment: { C: '1', D: '1' } }, { secrets });
  await deploy(HANDLER, {}, { ...DEPLOYER, removed: ['url', 'environment.C', 'secret_environment.A'] });
  assert.deepEqual(config(), { cpus: 1, environment: { D: '1' } });
  assert.deepEqual(secretNames(), ['env:B']);
  assert.deepEqual(await deploy(withFile({ url: 'public' }), {}, { removed: ['url'] }), ['BAD_REQUEST']);
  await deploy(HANDLER, {}, { keepsSettings: false });
  assert.deepEqual({ secrets: secretNames(), config: config() }, { secrets: [], config: {} });
});

test("a program keeps its arguments while the code has the program's file", async (t) => {
  const { deploy, config, live } = setUp(t);
  await deploy({ 'a.sh': '' }, { args: '{size}' });
  await deploy({ 'a.sh': '#' }, {});
  assert.equal(config().args, '{size}');
  await deploy(HANDLER, {});
  assert.deepEqual({ entry: live().entry, config: config() }, { entry: 'app.py', config: {} });
});

test('a server gets its port and workers back after a maintenance page', async (t) => {
  const { deploy, update, config } = setUp(t);
  const files = { ...server('1'), 'maintenance/index.html': '' };
  await deploy(files, { port: 3000, scale: { worker: 2 }, url: 'public' });
  const before = config();
  await deploy(files, { static: 'maintenance', static_fallback: 'index.html' });
  assert.deepEqual(config(), { static: 'maintenance', static_fallback: 'index.html', url: 'public' });
  await update({ cpus: 1 });
  await deploy(files, {});
  assert.deepEqual(config(), { ...before, cpus: 1 });
});

test("a site's kept build stores only the site", async (t) => {
  const { deploy, script, runs, config } = setUp(t);
  script.built = { 'out/index.html': '' };
  await deploy(VITE, { build: 'make', static: 'out' });
  assert.deepEqual(await deploy({ ...VITE, edit: '' }, {}), [2, 'build']);
  assert.deepEqual(config(), { build: 'make', static: 'out' });
  assert.equal(runs.at(-1)?.build?.site, 'out');
});

test("a client's file leaves a doubt about the URL of a version without a record", async (t) => {
  const { deploy, config, reach } = setUp(t, 10);
  await deploy(HANDLER, { url: 'public', cpus: 1 });
  reach(SUPPORTED_LEVEL);
  assert.deepEqual(await deploy(HANDLER, {}, { declared: [] }), ['BAD_REQUEST']);
  await deploy({ ...HANDLER, edit: '' }, {}, { declared: [], keepsSettings: true });
  await deploy(HANDLER, {}, { declared: [] });
  assert.deepEqual(config(), { url: 'public', cpus: 1 });
});

test('overlapping deploys that keep the same do not start again', async (t) => {
  const { deploy, functions, requestFor } = setUp(t);
  await deploy(HANDLER, { cpus: 1 });
  const first = await functions.service.prepare(requestFor(HANDLER, {}));
  const second = await functions.service.prepare(requestFor(HANDLER, {}));
  assert.ok(first.ok && second.ok);
  assert.ok((await functions.service.commit([first.value])).ok);
  assert.ok((await functions.service.commit([second.value])).ok);
});

test("a rollback that takes another caller's secrets takes their mark too", async (t) => {
  const { deploy, update, live, secretNames } = setUp(t);
  await deploy(HANDLER, {});
  const own = live();
  await update({ cpus: 1 }, { secrets: [secretVariable('PYTHONPATH', 'theirs')], untrusted: true });
  assert.deepEqual(await update({}, { from: own.id }), [3]);
  assert.equal(secretNames().length, 1);
  assert.equal(live().untrusted, true);
});

test("a rollback to another function's version does not advise a deploy", async (t) => {
  const { deploy, update, stateStore, said } = setUp(t);
  await deploy(HANDLER, {});
  await deploy(HANDLER, {}, { fileName: 'g.zip' });
  const other = stateStore.taskNamed('g', 'default') ?? assert.fail();
  assert.deepEqual(await update({}, { from: other.id }), ['NOT_FOUND']);
  assert.match(said(), /^f has no such version/);
});

test('a deploy that names only the module keeps its directory', async (t) => {
  const { deploy, config } = setUp(t);
  const files = { 'a.js': 'export default { fetch: () => new Response() }', 'www/b.js': '' };
  await deploy(files, { fetch: 'a.js', static: 'www' }, DEPLOYER);
  await deploy({ ...files, 'www/b.js': '2' }, { fetch: 'a.js' }, DEPLOYER);
  assert.partialDeepStrictEqual(config(), { fetch: 'a.js', static: 'www' });
});
