import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Project } from '../../../../../node/code/plans/project.ts';
import { lackingLibrary, lackingVariable, remediesFor } from '../../../../../node/code/plans/remedies.ts';
import type { Symptoms } from '../../../../../protocols/schema/candidates.ts';
import { memoryFiles } from '../../../../support/memory-files.ts';

const EXITED = 'the server exited with status 1 before it accepted a connection\n';
const UNBUILT = 'the build command failed\n';
const NO_ASSETS = 'its front page lacks 1 of its 2 scripts and style sheets';
const NO_PAGE = 'GET / returned 404';
/** What the master has seen, by the first words of a test's output. */
const SYMPTOMS: readonly (readonly [string, Symptoms])[] = [
  [EXITED, { hasExited: true }],
  [UNBUILT, { build: { isCommand: true, summary: '', details: '' } }],
  [NO_ASSETS, { page: 'lacksAssets' }],
  [NO_PAGE, { page: 'notFound' }],
];
const WEB = { 'web/package.json': '{"scripts": {"build": "vite build"}, "devDependencies": {"vite": "7"}}' };
const WEB_BUILD = '(cd web && npm install --include=dev && npm run build && rm -rf node_modules)';

/** Returns the first remedy, and checks that the same failure does not lead to it again. */
async function remedy(output: string, files: Record<string, string> = {}, used = {}) {
  const project = new Project(memoryFiles(files));
  const [, symptoms = {}] = SYMPTOMS.find(([start]) => output.startsWith(start)) ?? [];
  const attempt = { project, build: 'B', serve: 'S', release: '', symptoms, output, ...used };
  const [first] = await remediesFor(attempt);
  if (first === undefined) return undefined;
  const { source, ...change } = first;
  const again = first.flags ? [] : await remediesFor({ ...attempt, ...change });
  assert.ok(
    again.every((each) => each.source !== source),
    `repeated: ${source}`,
  );
  return change;
}

test("fsched's own messages lead to their flags", async () => {
  assert.deepEqual(await remedy('use $PORT, or deploy with --port 3000\nmore'), {
    flags: ['--port', '3000'],
  });
  assert.equal((await remedy('but it made out/www/index.html: correct'))?.flags?.[1], 'out/www');
  assert.equal(await remedy(`${EXITED}connection refused`, WEB), undefined);
});

test('a missing Python module is installed only if the project names it', async () => {
  const buildFor = async (name: string, files = {}) =>
    (await remedy(`No module named '${name}'`, files))?.build;
  const extras =
    '[project.optional-dependencies]\nall = ["flask", "a", "b"]\nweb = ["Flask>=3", "a"]\ndev = ["flask"]';
  assert.equal(await buildFor('pkg_resources'), "pip install 'setuptools<81' && B");
  assert.equal(await buildFor('flask', { 'pyproject.toml': extras }), "pip install 'Flask>=3' a && B");
  assert.equal(
    await buildFor('gevent', { 'pyproject.toml': '[dependency-groups]\na = ["gevent"]' }),
    'pip install gevent && B',
  );
  assert.equal(
    await buildFor('dotenv', { 'requirements/base.txt': 'a\npython-dotenv==1' }),
    'pip install -r requirements/base.txt && B',
  );
  assert.equal(
    await buildFor('private', { 'pyproject.toml': extras, 'requirements/base.txt': 'a' }),
    undefined,
  );
});

test('a server that needs a development package keeps those', async () => {
  const files = { 'package.json': '{"devDependencies": {"tsx": "4", "@a/b": "1"}}' };
  for (const output of ['sh: 1: tsx: not found', "Cannot find package '@a/b/c'"])
    assert.match(String((await remedy(output, files))?.build), /^B && node -e .*devDependencies.*"$/, output);
  assert.match(
    String((await remedy('sh: tsx: not found', { ...files, 'pnpm-lock.yaml': '' }))?.build),
    /&& pnpm install/,
  );
  for (const output of ['sh: 1: other: not found', `${UNBUILT}sh: tsx: not found`])
    assert.equal(await remedy(output, files), undefined, output);
  assert.equal(await remedy('sh: tsx: not found', files, { isDevelopment: true }), undefined);
});

test("a Node build gets the variable or the installation that its tool's message calls for", async () => {
  assert.equal(
    (await remedy('ERR_OSSL_EVP_UNSUPPORTED'))?.build,
    'export NODE_OPTIONS=--openssl-legacy-provider && B',
  );
  const rejected = 'npm error code ERESOLVE\nnpm exited with status 1';
  assert.equal((await remedy(rejected))?.build, 'npm install --force --include=dev && B');
  assert.match(
    String((await remedy(rejected, { 'yarn.lock': '' }))?.build),
    /^npx --yes yarn@1 install .* && B$/,
  );
  assert.equal(
    (await remedy('Run "npm help ci"', {}, { build: '(cd a && npm ci --include=dev)' }))?.build,
    '(cd a && npm install --force --include=dev)',
  );
  assert.equal(await remedy(rejected.replace('error code', 'warn')), undefined);
});

test('missing tables lead to a release command', async () => {
  const releaseFor = async (file: string, used = {}) =>
    (await remedy('no such table: a', { [file]: '' }, used))?.flags?.[1];
  assert.equal(await releaseFor('src/manage.py'), '(cd src && python manage.py migrate)');
  assert.equal(await remedy('no such table: a', { 'manage.py': 'import flask' }), undefined);
  assert.equal(
    await releaseFor('migrations/alembic.ini', { serve: 'gunicorn -b 127.0.0.1:$PORT a.b:app' }),
    'flask --app a.b:app db upgrade',
  );
  assert.equal(await releaseFor('manage.py', { release: 'R' }), undefined);
  assert.equal(await releaseFor('manage.py', { serve: 'a migrate && S' }), undefined);
  assert.equal(await remedy('another error', { 'manage.py': '' }), undefined);
});

test("missing pages lead to the front end's build, or to WhiteNoise", async () => {
  const output = NO_ASSETS;
  assert.deepEqual(await remedy(output, WEB), { build: `${WEB_BUILD} && B` });
  const django = { 'a/settings/__init__.py': '', 'a/settings/base.py': 'MIDDLEWARE = []' };
  assert.match(
    String((await remedy(output, django))?.build),
    /^B && pip install whitenoise && .* >> a\/settings\/base\.py$/,
  );
  const managed = { ...django, 'manage.py': '' };
  assert.equal((await remedy(output, managed))?.flags, undefined, 'it has no database to migrate');
  const stored = { ...managed, 'a/settings/db.py': 'DATABASES = {}' };
  assert.equal((await remedy(output, stored))?.flags?.[0], '--release');
  assert.equal(await remedy(NO_PAGE, django), undefined);
  const bare = { 'a/settings/a.py': 'STATIC_URL = "/s/"' };
  assert.match(String((await remedy(output, bare))?.build), /a\.py$/);
  assert.match(String((await remedy(output, { ...bare, ...django }))?.build), /base\.py$/);
});

test('a module that needs a newer Go gets it', async () => {
  const output = `${UNBUILT}go: go.mod requires go >= 1.27 (running go 1.26.8; GOTOOLCHAIN=local)`;
  assert.deepEqual(await remedy(output), { build: 'export GOTOOLCHAIN=auto && B' });
});

test("a build whose socket's path is too long gets a short one", async () => {
  assert.deepEqual(await remedy(`${UNBUILT}OSError: AF_UNIX path too long`), {
    build: 'export TMPDIR=/tmp && B',
  });
});

test("a package's own script migrates", async () => {
  const files = { 'a/package.json': '{}', 'package.json': '{"scripts": {"db:migrate": "a"}}' };
  assert.deepEqual(await remedy('no such table', files), { flags: ['--release', 'npm run db:migrate'] });
});

test('a server that cannot connect is offered the network, but a build has its own', async () => {
  assert.deepEqual(await remedy('getaddrinfo EAI_AGAIN'), { flags: ['--network'] });
  assert.equal(await remedy('getaddrinfo EAI_AGAIN', {}, { hasNetwork: true }), undefined);
  assert.equal(await remedy(`${UNBUILT}getaddrinfo EAI_AGAIN`), undefined);
});

test('a correction of a start adds no migrations', async () => {
  assert.deepEqual(await remedy("No module named 'distutils'", { 'manage.py': '' }), {
    build: "pip install 'setuptools<81' && B",
  });
});

test('a missing package manager is installed for the build and the server', async () => {
  const path = 'export PATH="$PWD/.tools/node_modules/.bin:$PATH"';
  for (const line of ['sh: 1: bun: not found', 'bunx: command not found', "env: 'bun': No such file"])
    assert.deepEqual(await remedy(EXITED + line), {
      build: `npm install --prefix .tools bun@1 && ${path} && B`,
      serve: `${path} && S`,
    });
  assert.deepEqual(await remedy(`${UNBUILT}sh: 1: pnpm: not found`, {}, { serve: '' }), {
    build: `npm install --prefix .tools pnpm@10 && ${path} && B`,
  });
  assert.equal(await remedy(`${EXITED}sh: 1: hotbun: not found`), undefined);
});

test('the variable whose lack ended a server is found in its output', () => {
  for (const line of ["KeyError: 'API_KEY'", 'Could not find variable: API_KEY', 'env API_KEY must be set'])
    assert.equal(lackingVariable(EXITED + line, []), 'API_KEY', line);
  for (const line of ['WARN variable API_KEY is not set', 'variable API_KEY=1', 'API_KEY is not defined'])
    assert.equal(lackingVariable(EXITED + line, []), undefined, line);
  assert.equal(lackingVariable(`${EXITED}KeyError: 'API_KEY'`, ['API_KEY']), undefined);
});

test('the header or library that a compiler lacks is named', () => {
  for (const [output, name] of Object.entries({
    'Modules/common.h:15:10: fatal error: lber.h: No such file or directory': 'lber.h',
    'Error: pg_config executable not found.': 'pg_config',
    "Command 'pkg-config --exists mysqlclient' returned non-zero exit status 1.": 'mysqlclient',
    'Package vips was not found in the pkg-config search path.': 'vips',
    'fatal error: all goroutines are asleep': undefined,
  }))
    assert.equal(lackingLibrary(output), name);
});

test('a list of packages without an extension is found', async () => {
  assert.deepEqual(await remedy(`${EXITED}No module named 'flask'`, { pip_requirements: 'flask' }), {
    build: 'pip install -r pip_requirements && B',
  });
});

test("a server's output does not count as what the master has seen", async () => {
  const django = { 'manage.py': '' };
  assert.equal(await remedy(`${EXITED}the payment service returned 500`, django), undefined);
  assert.equal((await remedy('', django, { symptoms: { page: 'serverError' } }))?.flags?.[0], '--release');
  assert.equal(await remedy(`${EXITED}cannot cache the front page`, WEB), undefined);
});
