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
  const project = new Project(memoryFiles(files), {}, ['/data']);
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

test("a server on a random port gets $PORT under the prefix of the user's variables", async () => {
  const project = new Project(memoryFiles({}), { NODE_ENV: 'a', SHOP_DATA_DIR: 'b' });
  const on = (port: number, used: object = { project }) =>
    remedy(`use $PORT, or deploy with --port ${port}`, {}, used);
  assert.deepEqual(await on(32_768), { serve: 'export SHOP_PORT=$PORT && S' });
  assert.deepEqual(await on(32_767), { flags: ['--port', '32767'] });
  assert.deepEqual(await on(40_000, {}), { flags: ['--port', '40000'] });
});

test('a program that prints its help gets the subcommand that serves', async () => {
  for (const help of [
    'Available Commands:\n  run  A job\n  serve   Start',
    'COMMANDS:\n   serve, s  Start',
    'usage: a {init,serve}',
  ])
    assert.deepEqual(await remedy(EXITED + help), { serve: 'S serve' }, help);
  assert.equal(await remedy(`${EXITED}Usage:\n  --serve\n  served`), undefined);
  assert.equal(await remedy(`${EXITED}  serve (main.js:1)`), undefined);
  assert.equal(await remedy(`${UNBUILT}Usage:\n  serve`), undefined);
  const linked = await remedy(`${EXITED}Usage:\n  web`, {}, { serve: 'true && exec bin/a; exec bin/server' });
  assert.equal(linked?.serve, 'true && exec bin/a web; exec bin/server web');
});

test("a subcommand may come from the README, and precedes an option that is not the program's", async () => {
  const used = { serve: 'shop --port=$PORT' };
  const click = `${EXITED}Usage: shop [OPTIONS] COMMAND [ARGS]...\nError: No such option '--port'.`;
  assert.deepEqual(await remedy(click, { 'README.md': 'Run `shop server`.' }, used), {
    serve: 'shop server --port=$PORT',
  });
  assert.equal(await remedy(click, { 'README.md': 'other serve' }, used), undefined);
  assert.deepEqual(await remedy(`${EXITED}usage: a {web}`, {}, used), { serve: 'shop --port=$PORT web' });
});

test("a program that lacks arguments gets its image's entry point, unless that needs the image", async () => {
  const usage = `${EXITED}usage: a -d DIR`;
  const files = (script: string) => ({
    Dockerfile: 'FROM a\nWORKDIR /app\nENTRYPOINT ["/go.sh"]',
    'docker/go.sh': script,
  });
  assert.deepEqual(await remedy(usage, files('a -d /data')), { serve: 'bash ./docker/go.sh' });
  for (const script of ['chown a /data', '/app/a'])
    assert.equal(await remedy(usage, files(script)), undefined);
  assert.equal(await remedy(EXITED, files('a')), undefined);
});

test('a missing configuration file is copied from its sample', async () => {
  for (const [output, sample, copy] of [
    ['open shop.yml: no such file', 'docs/shop.yml', 'cp docs/shop.yml shop.yml'],
    [
      "ENOENT '/var/task/etc/config.json'",
      'config.json.dist',
      'mkdir -p etc && cp config.json.dist etc/config.json',
    ],
    ['Config File "config" Not Found', 'config.example.toml', 'cp config.example.toml config.toml'],
    [
      "No module named 'shop.local_settings'",
      'shop/local_settings.py.sample',
      'cp shop/local_settings.py.sample shop/local_settings.py',
    ],
  ] as const)
    assert.deepEqual(
      await remedy(output, { [sample]: '' }),
      { build: `if [ ! -e ${copy.split(' ').at(-1)} ]; then ${copy}; fi && B` },
      output,
    );
  const files = { 'a.sample.ini': '' };
  assert.match(
    String((await remedy('a.ini not found', { 'b/a.ini': '', 'c/d/a.ini.dist': '' }))?.build),
    /cp c\/d/,
  );
  assert.equal(
    (await remedy('a.ini not found', files, { serve: 'cd api && S' }))?.build,
    'if [ ! -e api/a.ini ]; then mkdir -p api && cp a.sample.ini api/a.ini; fi && B',
  );
  assert.deepEqual(await remedy('/data/a.ini not found', files), {
    serve: 'if [ ! -e /data/a.ini ]; then mkdir -p /data && cp a.sample.ini /data/a.ini; fi && S',
  });
  for (const output of ['/etc/a.ini not found', '../a.ini not found', 'loaded a.ini'])
    assert.equal(await remedy(output, files), undefined, output);
  assert.equal(
    await remedy('a.ini not found', { ...files, 'a.ini': '' }),
    undefined,
    'nothing is overwritten',
  );
  assert.equal(await remedy('a.ini not found', { 'tests/a.ini': '' }), undefined);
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
  const engines = 'npm error Invalid property "devEngines.node"';
  const { build = '' } = (await remedy(engines)) ?? {};
  assert.match(build, /^node -e .*delete p\.devEngines.* && npm install --include=dev && B$/);
  assert.equal(await remedy(engines, {}, { build }), undefined);
  assert.equal(await remedy(rejected.replace('error code', 'warn')), undefined);
  assert.equal(
    (await remedy(`${UNBUILT}sh: vite: not found`, WEB))?.build,
    '(cd web && npm install --include=dev) && B',
  );
});

test('a Go program gets the files that it embeds or generates', async () => {
  const buildFor = async (output: string, files = {}) =>
    (await remedy(UNBUILT + output, files, { build: 'A && go build .' }))?.build;
  const embed = 'ui/a.go:1:2: pattern all:www/*: no matching files found';
  assert.equal(await buildFor(embed), 'A && go generate ./... && go build .');
  assert.ok((await buildFor(embed, WEB))?.startsWith(`A && ${WEB_BUILD} && `));
  assert.match(String(await buildFor(embed, WEB)), /cp -rT web\/\$each ui\/www; done && go build \.$/);
  assert.match(
    String(await buildFor('a.go:1:2: undefined: Page', { 'go.mod': 'github.com/a-h/templ v0.3.1' })),
    /templ@v0\.3\.1 generate && go/,
  );
  const inPart = await remedy(UNBUILT + embed, WEB, { build: '(cd api && go build .)' });
  assert.match(String(inPart?.build), /web\/\$each api\/ui\/www; done && \(cd api && go build \.\)$/);
  assert.equal(await remedy('TypeError: undefined: a'), undefined, 'it is not Go');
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
  assert.deepEqual(
    await remedy(output, { 'package.json': '{"scripts": {"build:ui": "a", "build:docs": "b"}}' }),
    { build: 'npm run build:ui && B' },
  );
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

test('a build that asks Git for a commit gets one', async () => {
  assert.match(
    (await remedy(`${UNBUILT}fatal: not a git repository`))?.build ?? '',
    /^git init .* commit .* && B$/,
  );
  assert.equal(await remedy(`${EXITED}fatal: not a git repository`), undefined);
});

test('a missing program is installed only if the Dockerfile names its package', async () => {
  const Dockerfile = 'FROM node\nRUN npm install -g grunt-cli@1.2.0 \\\n @angular/cli && npm install gulp';
  const installed = async (program: string) =>
    (await remedy(`${UNBUILT}sh: 1: ${program}: not found`, { Dockerfile }))?.build?.split(' ')[4];
  assert.equal(await installed('grunt'), 'grunt-cli@1.2.0');
  assert.equal(await installed('ng'), '@angular/cli');
  assert.equal(await installed('gulp'), undefined);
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

test('a Go program without its pages gets them embedded, with the tag that this needs', async () => {
  const of = async (source: string, more = {}) =>
    (await remedy(NO_PAGE, { ...WEB, 'ui/a.go': source, ...more }, { build: 'go build .' }))?.build ?? '';
  const embeds = 'package ui\n//go:embed all:web_dist/*\nvar files embed.FS';
  assert.match(await of(embeds), /^\(cd web .* cp -rT web\/\$each ui\/web_dist; done && go build \.$/);
  assert.match(await of(`//go:build withui\n${embeds}`), /; done && go build -tags withui \.$/);
  assert.doesNotMatch(await of(embeds, { 'ui/web_dist/index.html': '' }), /cp /);
  assert.doesNotMatch(await of(embeds.replace('web_dist', 'migrations')), /cp /);
});

test('a sample in a package of settings, and a list of packages without an extension, are found', async () => {
  const sample = await remedy(`${EXITED}No module named 'a.settings.local'`, {
    'a/settings/local.py.example': '',
  });
  assert.match(sample?.build ?? '', /cp a.settings.local.py.example a.settings.local.py;/);
  assert.deepEqual(await remedy(`${EXITED}No module named 'flask'`, { pip_requirements: 'flask' }), {
    build: 'pip install -r pip_requirements && B',
  });
});

test('a Go program that reads its pages from a missing directory gets them copied there', async () => {
  const of = async (line: string, more = {}) =>
    (await remedy(NO_PAGE, { ...WEB, 'a.go': line, ...more }, { build: 'go build .' }))?.build ?? '';
  const reads = 'http.FileServer(http.Dir("./static/"))';
  assert.match(await of(reads), /^\(cd web .* cp -rT web\/\$each static; done && go build \.$/);
  assert.match(await of('r.Static("/", "ui/public")'), /mkdir -p ui && .* ui\/public; done/);
  assert.doesNotMatch(await of(reads, { 'static/a.css': '' }), /cp /);
  for (const line of [
    'http.Dir("uploads")',
    'http.Dir("/static")',
    'kind = "public"',
    'http.Dir("web/dist")',
  ])
    assert.doesNotMatch(await of(line), /cp /, line);
});

test("a server's output does not count as what the master has seen", async () => {
  const django = { 'manage.py': '' };
  assert.equal(await remedy(`${EXITED}the payment service returned 500`, django), undefined);
  assert.equal((await remedy('', django, { symptoms: { page: 'serverError' } }))?.flags?.[0], '--release');
  assert.equal(await remedy(`${EXITED}cannot cache the front page`, WEB), undefined);
});
