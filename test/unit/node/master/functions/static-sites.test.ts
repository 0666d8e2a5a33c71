import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isValid } from '../../../../../protocols/schema/check.ts';
import { FunctionConfig } from '../../../../../protocols/schema/function-config.ts';
import { detectIn, inspectUpload } from '../../../../support/detection.ts';
import { memoryFiles } from '../../../../support/memory-files.ts';
import { setUpStages } from './stages-fixture.ts';

type Files = Record<string, string>;

const PAGE = { 'index.html': '' };
const built = (build: string, scripts = {}, dependencies = {}): Files => ({
  ...PAGE,
  'package.json': JSON.stringify({ scripts: { build, ...scripts }, dependencies }),
});
const VITE = built('tsc -b && vite build');

async function siteOf(files: Files, config: FunctionConfig = {}): Promise<string | undefined> {
  const plan = await detectIn(memoryFiles(files), config);
  return plan.ok ? plan.value.config.static : undefined;
}

test('web files, and the output of a known generator, are a site', async () => {
  for (const [files, directory] of [
    [{ ...PAGE, 'a b.JPG': '', 'app.js': 'history.listen(f)', LICENSE: '', '.github/a.yml': '' }, '.'],
    [VITE, 'dist'],
    [built('run-p check "only {@}" --', { only: 'vite build --outDir=www', start: 'vite' }), 'www'],
    [{ ...VITE, 'vite.config.ts': `// outDir: 'old',\n{ a: 'http://a/*', outDir: "./out/" }` }, 'out'],
    [built('astro build', { start: 'astro dev' }), 'dist'],
    [built('docusaurus build'), 'build'],
  ] as const)
    assert.equal(await siteOf(files), directory);
});

test('nothing is published by detection beside a sign of a back end', async () => {
  const signs = [
    'Dockerfile',
    'docker/web.Dockerfile',
    'a b.php',
    'main.py',
    'Gemfile',
    'server.js',
    'api/a.js',
  ];
  for (const files of [
    ...signs.flatMap((name) => [PAGE, VITE].map((site) => ({ ...site, [name]: '' }))),
    ...['a.sqlite', 'key.pem', 'credentials.json', 'a.ts'].map((name) => ({ ...PAGE, [name]: '' })),
    ...['require("http")', 'exports.lambdaHandler = f', 'process.env.KEY'].map((text) => ({
      ...PAGE,
      'a.js': text,
    })),
    { ...VITE, 'vite.config.js': '{ outDir: "a" + b }' },
    { ...built('astro build'), 'astro.config.mjs': '{ adapter: deno() }' },
    ...['--outDir .', '--outDir ../a', '--ssr a.js', 'web'].map((option) => built(`vite build ${option}`)),
    built('vite build', {}, { express: '5' }),
    built('webpack'),
    { 'public/index.html': '' },
  ]) {
    assert.equal(await siteOf(files), undefined, JSON.stringify(files));
    const found = await detectIn(memoryFiles(files));
    if (found.ok) assert.equal(found.value.chosen?.kind, 'handler', JSON.stringify(files));
    else assert.match(found.error, /--static /);
  }
  assert.equal(await siteOf(PAGE, { build: 'make' }), undefined);
  assert.equal(await siteOf(built('vite build', { start: 'vite --host' })), undefined);
  const broken = await detectIn(memoryFiles({ 'package.json': '{' }));
  assert.match(broken.ok ? '' : broken.error, /^package\.json /m);
});

test("a site's settings are honoured or refused by name", async () => {
  for (const [config, expected] of [
    [{ static: 'dist' }, /no directory dist/],
    [{ static: '.', static_fallback: '.a' }, /--static-fallback/],
    [{ static: '.', serve: 'x' }, /"serve"/],
    [{ static: '.', runtime: 'python' }, /"runtime"/],
    [{ serve: 'x', static_fallback: 'index.html' }, /add --static/],
  ] as const) {
    const found = await inspectUpload(memoryFiles({ ...PAGE, '.a': '' }), 'f', config);
    assert.match(found.ok ? '' : found.error, expected);
  }
  for (const path of ['', '/a', '..', 'a/../..', '\u2028/../..', 'a\nb'])
    assert.equal(isValid(FunctionConfig, { static: path }), false, path);
  const files = memoryFiles({ Procfile: 'web: x', 'fsched.json': '{"serve": "y", "health_path": "/"}' });
  const read = await detectIn(files, { static: '.' });
  assert.deepEqual(read.ok && read.value.config, { static: '.', health_path: '/', environment: {} });
});

test('a site is built for its directory, and never replaces a handler', async (t) => {
  const { deploy, script, runs, live, said } = setUpStages(t);
  script.built = { 'dist/index.html': '', 'dist/_redirects': '', 'out/index.html': '' };
  const unverified = { verify: false };
  assert.deepEqual(await deploy(VITE, {}, unverified), [1, 'build']);
  assert.deepEqual(live().deployment?.handler?.site, { directory: 'dist', fallback: 'index.html' });
  assert.deepEqual([runs[0]?.build?.site, live().settings?.scaling?.concurrency], ['dist', 80]);
  assert.match(said(), /_redirects/);
  assert.deepEqual(await deploy(VITE, { build: 'npm run build', static: 'out' }, unverified), [2, 'build']);
  await deploy(
    { ...PAGE, 'index.js': 'export default (event) => 1;' },
    {},
    { ...unverified, removed: ['build'] },
  );
  assert.equal(live().deployment?.handler?.runtime, 'node');
});

test('a library, SvelteKit, Remix and a project with workers are no site', async () => {
  const { 'index.html': _, ...library } = VITE;
  assert.equal(await siteOf(library), undefined);
  for (const name of ['@sveltejs/kit', '@remix-run/dev'])
    assert.equal(await siteOf(built('vite build', {}, { [name]: '2' })), undefined);
  assert.equal(await siteOf(PAGE, { scale: { worker: 1 } }), undefined);
});

test('a given fallback stays, and a base path is named', async () => {
  const files = memoryFiles({ ...VITE, 'vite.config.js': '{ base: "/shop/" }' });
  const config = { static_fallback: '200.html' };
  const plan = await detectIn(files, config);
  assert.ok(plan.ok && plan.value);
  assert.equal(plan.value.config.static_fallback, '200.html');
  assert.match(plan.value.warnings.join(), /\/shop\//);
});

test("a prepared site has the warning about its source's or its build's access rules", async (t) => {
  const { functions, requestFor, script } = setUpStages(t);
  const warningOf = async (files: Files): Promise<string | undefined> => {
    const prepared = await functions.service.prepare(
      requestFor(
        files,
        { static: 'dist', ...('package.json' in files && { build: 'make' }) },
        { verify: false },
      ),
    );
    await using version = prepared.ok ? prepared.value : assert.fail(prepared.error.message);
    return version.warnings.find((warning) => warning.includes('does not enforce'));
  };
  const open = { 'dist/index.html': '', 'dist/_redirects': '' };
  assert.equal(await warningOf(open), undefined);
  script.built = { ...open, 'dist/.htpasswd': 'a:b' };
  assert.match(String(await warningOf(script.built)), /dist\/\.htpasswd/);
  assert.match(String(await warningOf(VITE)), /dist\/\.htpasswd/);
});
