import assert from 'node:assert/strict';
import { test } from 'node:test';
import { selectedBy } from '../../../../cli/projects/reading/patterns.ts';
import { bundledFiles } from './on-disk.ts';
import { planOf, refusal, serverless, warningsOf } from './read.ts';

const PATHS = ['.env', 'Pipfile', 'app.py', 'docs/.hidden/c', 'src/.env.live', 'src/a.py', 'src/test/b.py'];
const FILES = Object.fromEntries(PATHS.map((path) => [path, '']));

const packed = (settings: object, files = {}): Promise<string[]> =>
  bundledFiles({
    ...FILES,
    'serverless.yml': serverless([], [], `package: ${JSON.stringify(settings)}`),
    ...files,
  });

test('the last matching package pattern decides whether a file is bundled, but manifests always are', async () => {
  assert.deepEqual(await packed({ patterns: ['!./**', 'src/**/*.py', '!src/test'] }), [
    'Pipfile',
    'src/a.py',
  ]);
  assert.deepEqual(await packed({ patterns: ['!*.py', '!{docs,src/test}/**'] }), ['Pipfile', 'src/a.py']);
});

test('a misnamed ignore file stops the packing, also of a function that is staged first', async () => {
  const files = { '.fschedignore.txt': 'docs' };
  for (const patterns of [[], ['../missing']])
    await assert.rejects(packed({ patterns }, files), /docs would be uploaded/);
});

test('a pattern includes .env files and the project file, unless .fschedignore excludes them', async () => {
  const patterns = ['!**', '.env', 'src/.env.*', 'serverless.yml'];
  assert.deepEqual(await packed({ patterns }), ['.env', 'Pipfile', 'serverless.yml', 'src/.env.live']);
  assert.deepEqual(await packed({ patterns }, { '.fschedignore': '.env*' }), ['Pipfile', 'serverless.yml']);
});

test('only a pattern that names a .env file includes it', async () => {
  const variables = async (...patterns: string[]) =>
    (await packed({ patterns })).filter((path) => path.includes('.env'));
  assert.deepEqual(await variables('**'), []);
  assert.deepEqual(await variables('src/**', '**/*.*'), []);
  assert.deepEqual(await variables('**', '.env'), ['.env']);
  assert.deepEqual(await variables('.env', '!.*'), []);
});

test("a bundler's exclusions apply to the files that look private", async () => {
  const files = { 'app.js': '', 'secrets/a.json': '{}', 'secrets/b.json': '{}', 'secrets/read.js': 'a' };
  const rest = "package: {patterns: ['!secrets/**', secrets/b.json]}\nplugins: [serverless-esbuild]";
  assert.deepEqual(await bundledFiles({ ...files, 'serverless.yml': serverless([], [], rest) }), [
    'app.js',
    'secrets/b.json',
    'secrets/read.js',
  ]);
});

test('an excluded directory is entered only if a later pattern can include a file in it', () => {
  const entered = (...patterns: string[]) =>
    ['node_modules', 'src', 'src/a', 'srcs'].filter((path) => selectedBy(patterns)(path, true) !== false);
  assert.deepEqual(entered('!**', 'src/**', 'app.py'), ['src', 'src/a']);
  assert.deepEqual(entered('!./**', 'src/b/c.py'), ['src']);
  assert.deepEqual(entered('!**', '**/*.py', '!node_modules/**', '!src*'), ['src', 'src/a', 'srcs']);
});

test("a function's patterns count only if it is packaged individually, and unused layers stay out", async () => {
  const withOwn = (own: string, rest = '') =>
    bundledFiles({
      'a.py': '',
      'b.py': '',
      'layer/c': '',
      '.gitignore': '',
      'serverless.yml': serverless([`package: {${own}}`], [], `layers: {l: {path: ./layer/}}\n${rest}`),
    });
  assert.deepEqual(await withOwn("patterns: ['!b.py']"), ['a.py', 'b.py']);
  assert.deepEqual(await withOwn("patterns: ['!b.py']", 'package: {individually: true}'), ['a.py']);
  assert.deepEqual(await withOwn('exclude: [b.py], individually: true', 'package: {artifact: x.zip}'), [
    'a.py',
  ]);
});

test("a bundler's exclusions do not apply to the sources", async () => {
  const filesWith = (rest: string, source = 'app.js') =>
    bundledFiles({
      [source]: '',
      'lib.js': '',
      '.env': '',
      'serverless.yml': serverless([], [], `package: {patterns: ['!lib.js', .env]}\n${rest}`),
    });
  for (const rest of ['plugins: [serverless-esbuild]', 'build: {esbuild: {minify: true}}'])
    assert.deepEqual(await filesWith(rest), ['.env', 'app.js', 'lib.js']);
  assert.deepEqual(await filesWith('frameworkVersion: 4', 'app.ts'), ['.env', 'app.ts', 'lib.js']);
  assert.deepEqual(await filesWith('frameworkVersion: 4'), ['.env', 'app.js']);
  assert.deepEqual(await filesWith('build: {esbuild: false}', 'app.ts'), ['.env', 'app.ts']);
});

const python = (lines: string[], rest: string): string =>
  serverless(lines, ['runtime: python3.13'], `plugins: [serverless-python-requirements]\n${rest}`);

test('module selects the directory of an individually packaged function', async () => {
  const files = { 'app.py': '', 'billing/app.py': '', 'billing/test.py': '', 'billing/requirements.txt': '' };
  const patterns = "patterns: ['!billing/test.py', '!**/*.txt']";
  const filesWith = (rest: string) =>
    bundledFiles({ ...files, 'serverless.yml': python(['module: billing'], rest) });
  assert.deepEqual(await filesWith(`package: {individually: true, ${patterns}}`), [
    'app.py',
    'requirements.txt',
  ]);
  assert.deepEqual(await filesWith(`package: {${patterns}}`), ['app.py', 'billing/app.py']);
});

test('the bundle declares the packages that serverless-python-requirements would install', async () => {
  const generated = (settings: string, files: Record<string, string>, handler = 'app.') => {
    const text = python([], `custom: {pythonRequirements: {${settings}}}`).replace('app.', handler);
    const code = planOf(text, { files: { 'requirements.txt': 'base', ...files } }).functions[0]?.code;
    return code?.type === 'path' ? code.generated : null;
  };
  const live = { 'deps/live.txt': '-r ../requirements.txt\nlive' };
  assert.equal(generated('', live), undefined);
  assert.deepEqual(generated('fileName: deps/live.txt', live), { 'requirements.txt': 'base\nlive' });
  assert.deepEqual(generated('', { 'src/requirements.txt': 'near' }, 'src/app.'), {
    'src/requirements.txt': 'base',
  });
  assert.deepEqual(generated('', { Pipfile: '' }), { 'requirements.txt': '' });
  assert.deepEqual(generated('', { 'pyproject.toml': 'requires = ["poetry-core"]' }), {
    'requirements.txt': '',
  });
  assert.equal(generated('usePipenv: false', { Pipfile: '' }), undefined);
  const missing = python([], 'custom: {pythonRequirements: {fileName: none.txt}}');
  assert.match(warningsOf(missing, { files: { 'requirements.txt': '' } }), /fileName: there is no none\.txt/);
  assert.throws(() => generated('fileName: a.txt', { 'a.txt': '-r a.txt' }), refusal(/cycle/));
  const builtIn = serverless(
    [],
    ['runtime: python3.13'],
    'frameworkVersion: 4\ncustom: {pythonRequirements: {fileName: a.txt}}',
  );
  assert.deepEqual(await bundledFiles({ 'a.txt': 'six', 'serverless.yml': builtIn }), [
    'a.txt',
    'requirements.txt',
  ]);
});

test('a pattern excludes a directory by its name only where the framework does', async () => {
  const inSource = async (settings: object) =>
    (await packed(settings)).filter((path) => /^src.*py$/.test(path));
  const both = ['src/a.py', 'src/test/b.py'];
  assert.deepEqual(await inSource({ patterns: ['src/**', '!**/{test,spec}', '**'] }), ['src/a.py']);
  assert.deepEqual(await inSource({ patterns: ['src/test/*', '!src/test'] }), both);
  assert.deepEqual(await inSource({ exclude: ['src'], patterns: ['!src/', '!s*'] }), both);
});
