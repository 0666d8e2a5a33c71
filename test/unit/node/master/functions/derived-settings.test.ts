/** What a deploy takes from a project's own files, and which settings of workers it refuses. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { patchConfig } from '../../../../../node/master/functions/deploy-changes.ts';
import { serverSettingsProblem } from '../../../../../node/master/functions/server-settings.ts';
import { isValid } from '../../../../../protocols/schema/check.ts';
import { SUPPORTED_LEVEL } from '../../../../../protocols/schema/features.ts';
import { configOf, FunctionConfig, toSettings } from '../../../../../protocols/schema/function-config.ts';
import { parseCommands, parseCounts, showByType } from '../../../../../protocols/schema/process-types.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { inspectUpload } from '../../../../support/detection.ts';
import { memoryFiles } from '../../../../support/memory-files.ts';
import { setUp } from './deploy-fixture.ts';

const APP = { 'package.json': '{"scripts": {"build": "tsc", "start": "node a.js"}}', 'a.js': '' };
const WORKERS = { 'a.js': '', Procfile: 'web: node a.js\nworker: node a.js work\nrelease: true' };
const HANDLER = { 'index.js': 'exports.handler = async (event) => 1;' };

/** Returns the derived settings and the warnings as lines, or the failure. */
async function planOf(t: TestContext, files: Record<string, string>, config: FunctionConfig = {}) {
  const { functions, store, apply, systems } = setUp(t);
  systems.a = 'node-24-x86_64-glibc2.36';
  apply({ type: 'feature-level', level: SUPPORTED_LEVEL, members: [] });
  const sha256 = store(files);
  const tenant = 'default';
  apply({ type: 'file-put', file: { tenant, sha256, size: 1, uploadedAtMs: 0 } });
  const plan = await functions.service.plan({
    tenant,
    sha256,
    fileName: 'f.zip',
    config,
    secrets: [],
    upgrade: false,
  });
  if (!plan.ok) return plan.error.message;
  const { derived = [], warnings } = plan.value;
  return [
    ...derived.map(({ setting, value, source }) => `${setting}: ${value} (${source})`),
    ...warnings,
  ].join('\n');
}

test('a project without a handler gets a plan, and each flag replaces its part', async (t) => {
  assert.equal(
    await planOf(t, APP, { health_path: '/up', port: 3000 }),
    'build: npm run build (scripts.build in package.json)\nserve: npm start (scripts.start in package.json)',
  );
  assert.equal(
    await planOf(t, APP, { build: 'make' }),
    'serve: npm start (scripts.start in package.json, unless the build creates a handler)',
  );
  assert.match(
    await planOf(t, { ...APP, 'pnpm-lock.yaml': '' }, { serve: 'node a.js' }),
    /^the "build" .*--build 'pnpm run build'$/,
  );
  assert.match(
    await planOf(t, { ...APP, Procfile: 'release: migrate' }),
    /^build: .*\nserve: .*\nrelease: migrate \(Procfile\)$/,
  );
  assert.match(
    await planOf(t, { 'Cargo.toml': '', 'a.rs': '' }),
    /^the code has no handler, and Cargo\.toml has no program/,
  );
  assert.match(await planOf(t, { 'a.js': '', 'b.js': '' }), /^no Python or Node handler was found/);
  const django = { 'manage.py': '', 'a/wsgi.py': '', 'a.js': '' };
  assert.match(await planOf(t, django, { runtime: 'nodejs' }), /python/i);
});

test('a directory that deploys as a handler stays one', async (t) => {
  assert.doesNotMatch(await planOf(t, { ...APP, ...HANDLER }), /serve:|build:/);
  assert.doesNotMatch(await planOf(t, { ...APP, ...HANDLER, ...WORKERS }), /serve:|build:/);
  assert.match(await planOf(t, { ...HANDLER, ...WORKERS }, { scale: { worker: 1 } }), /^serve: node a\.js/);
});

test("a Procfile gets a build, and a warning names each worker's flag", async (t) => {
  const files = { ...APP, ...WORKERS };
  assert.match(
    await planOf(t, files),
    /^build: npm run build.*\nserve: .*\nrelease: .*\n"worker" .* --scale worker=1$/,
  );
  assert.match(
    await planOf(t, files, { build: 'make', scale: { worker: 0 } }),
    /^serve: .*\nrelease: true \(Procfile\)$/,
  );
  const { Procfile: _, ...rest } = {
    ...files,
    'package.json': '{"scripts": {"start": "x"}, "engines": {"node": "18"}}',
  };
  assert.match(await planOf(t, rest), /engines\.node/);
  assert.doesNotMatch(await planOf(t, rest, { runtime: 'nodejs' }), /engines\.node/);
});

test('a project with only workers needs a scale, and takes its interpreter from their command', async (t) => {
  const files = { ...APP, Procfile: 'bot: node a.js' };
  assert.match(await planOf(t, files), /Procfile has no web process: .* --scale bot=1/);
  assert.match(
    await planOf(t, files, { scale: { bot: 1 } }),
    /^build: npm run build \S+ in package\.json\)$/,
  );
  const inspected = await inspectUpload(memoryFiles({ 'a.py': '', Procfile: 'bot: python a.py' }), 'f', {
    scale: { bot: 1 },
  });
  assert.deepEqual(inspected.ok && inspected.value.handler, {
    runtime: 'http',
    file: 'a.py',
    name: 'server',
    language: 'python',
  });
});

test('workers from flags keep the derived server and build, unless they are what the start script runs', async (t) => {
  const withWorker = (command: string) => planOf(t, APP, { processes: { w: command }, scale: { w: 1 } });
  assert.match(await withWorker('node a.js work'), /^build: npm run build.*\nserve: npm start/);
  assert.match(await withWorker('npm start'), /^build: npm run build \S+ in package\.json\)$/);
});

test('a plain program stays one beside a Procfile, and a process type that is gone can have the scale 0', async (t) => {
  assert.match(
    await planOf(t, { 'run.sh': '#!/bin/sh', Procfile: 'worker: ./run.sh' }),
    /^"worker" in Procfile is not started/,
  );
  assert.match(await planOf(t, WORKERS, { scale: { worker: 1, gone: 0 } }), /^serve:/);
});

test('a build script that is not run, and the packages of a worker in another language, get a warning', async (t) => {
  const built = { ...WORKERS, 'package.json': '{"scripts": {"heroku-postbuild": "tsc"}}', 'dist/a.js': '' };
  assert.match(await planOf(t, built), /"heroku-postbuild" script .* --build 'npm run heroku-postbuild'/);
  const mixed = {
    'a.js': '',
    'requirements.txt': 'six',
    Procfile: 'web: node a.js\nw: celery worker\nn: node a.js',
  };
  assert.match(await planOf(t, mixed, { scale: { w: 1 } }), /requirements\.txt is not installed for "w"/);
  assert.doesNotMatch(await planOf(t, mixed, { scale: { w: 0, n: 1 } }), /not installed/);
});

test('settings that need a web server, or a known process type, are refused by name', async (t) => {
  const processes = { worker: 'node a.js' };
  const bot = { 'a.js': '', Procfile: 'worker: node a.js' };
  for (const [files, config, expected] of [
    [WORKERS, { scale: { wroker: 1 } }, /no process type wroker, only worker: /],
    [WORKERS, { scale: { web: 2 } }, /web is no worker: .*--min-instances/],
    [WORKERS, { processes: { release: 'x' } }, /release is no worker: .*--release/],
    [
      { 'a.js': '' },
      { serve: 'node a.js', scale: { worker: 1 } },
      /no process type worker: .*--process worker=COMMAND/,
    ],
    [WORKERS, { serve: 'node a.js', scale: { worker: 1 }, health_path: '/' }, /^"release" in Procfile/],
    [HANDLER, { health_path: '/up' }, /health_path needs a web server/],
    [HANDLER, { health_path: '/up', build: 'make' }, /health_path needs a web server/],
    [HANDLER, { processes }, /process types need a web server/],
    [
      HANDLER,
      { processes, scale: { worker: 1 }, handler: 'index.handler' },
      /"scale" cannot be combined with "handler"/,
    ],
    [bot, { scale: { worker: 1 }, url: 'public' }, /has only workers/],
    [bot, { scale: { worker: 1 }, always_on: true, build: 'make' }, /has only workers/],
    [bot, { scale: { worker: 1 }, health_path: '/' }, /needs a web server/],
  ] as const)
    assert.match(await planOf(t, files, config), expected);
  assert.equal(
    serverSettingsProblem({ ...handlerTask('f'), settings: toSettings({ always_on: true }) }),
    null,
  );
});

test('workers of an image that is no server are refused with its mode', () => {
  const { deployment = assert.fail(), ...task } = handlerTask('f');
  const image = { sha256: task.sha256, variants: [] };
  const problemOf = (config: FunctionConfig) =>
    serverSettingsProblem({ ...task, deployment: { ...deployment, image }, settings: toSettings(config) });
  assert.match(problemOf({ processes: { worker: 'work' }, scale: { worker: 1 } }) ?? '', /--image-mode/);
  assert.equal(problemOf({}), null);
});

test('an update changes only the process types that it names', () => {
  const config = { serve: 'x', processes: { b: '1', a: '2' }, scale: { b: 1, a: 2 }, always_on: true };
  const task = { ...handlerTask('f'), settings: toSettings(config) };
  assert.deepEqual(
    [configOf(task), task.settings.scale?.[0]?.type, task.settings.scaling?.minInstances],
    [config, 'a', 1],
  );
  assert.partialDeepStrictEqual(patchConfig(task, { scale: { a: 0 }, processes: { c: '3' } }), {
    scale: { a: 0, b: 1 },
    processes: { a: '2', b: '1', c: '3' },
  });
});

test('the flags of process types are read or refused', () => {
  assert.deepEqual(parseCounts(['a=1,b_2=0', 'c=100']), { ok: true, value: { a: 1, b_2: 0, c: 100 } });
  assert.deepEqual(parseCommands(['a=X=1 run, now']), { ok: true, value: { a: 'X=1 run, now' } });
  for (const text of ['a', 'a=', '=1', 'a b=1'])
    assert.deepEqual([parseCounts(['z=1', text]).ok, parseCommands(['z=1', text]).ok], [false, false]);
  for (const text of ['a=101', 'a=1.5', 'a=-1']) assert.equal(parseCounts([text]).ok, false);
  for (const scale of [{ 'a b': 1 }, { a: 101 }, { a: '1' }])
    assert.equal(isValid(FunctionConfig, { scale }), false);
  assert.equal(showByType({ a: 1, b: 2 }), 'a=1, b=2');
});

test("Heroku's runtime.txt selects a Python, after .python-version", async () => {
  const versionsOf = async (files: Record<string, string>, config: FunctionConfig = {}) => {
    const found = await inspectUpload(memoryFiles({ 'a.py': '', ...files }), 'f', {
      serve: 'python a.py',
      ...config,
    });
    return found.ok ? found.value.runtimeChoice?.requirement.versions : found.error;
  };
  const heroku = { 'runtime.txt': 'python-3.9.1\r\n' };
  assert.equal(await versionsOf(heroku), '==3.9.*');
  assert.equal(await versionsOf({ ...heroku, '.python-version': '>= 3.10 # any\n' }), '>=3.10');
  assert.match(String(await versionsOf({ 'runtime.txt': 'pypy3.9-7.3' })), /not a CPython version/);
  assert.match(
    String(await versionsOf({ '.python-version': 'pypy3.9' })),
    /not a CPython version(?!.*revision)/,
  );
  assert.equal(await versionsOf({ 'runtime.txt': 'about 3 s' }), undefined);
  assert.equal(await versionsOf({ '.fsched-python/version': '3.12' }), '==3.12.*');
});

test("a detected server stays beside a given build and a server's settings", async (t) => {
  const processes = { w: 'node a.js work' };
  for (const config of [{ processes, scale: { w: 1 } }, { processes }, { health_path: '/' }, { port: 80 }])
    assert.match(await planOf(t, APP, { ...config, build: 'make', url: 'public' }), /^serve: npm start/);
});
