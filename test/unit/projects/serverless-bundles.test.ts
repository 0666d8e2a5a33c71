import assert from 'node:assert/strict';
import { test } from 'node:test';
import { selectedBy } from '../../../cli/projects/patterns.ts';
import { bundledFiles } from './on-disk.ts';
import { serverless } from './read.ts';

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

test('a pattern includes .env files and the project file, unless .fschedignore excludes them', async () => {
  const patterns = ['!**', '.env', 'src/.*', 'serverless.yml'];
  assert.deepEqual(await packed({ patterns }), ['.env', 'Pipfile', 'serverless.yml', 'src/.env.live']);
  assert.deepEqual(await packed({ patterns }, { '.fschedignore': '.env*' }), ['Pipfile', 'serverless.yml']);
});

test('an excluded directory is entered only if a later pattern can include a file in it', () => {
  const entered = (...patterns: string[]) =>
    ['node_modules', 'src', 'src/a', 'srcs'].filter((path) => selectedBy(patterns)(path, true) !== false);
  assert.deepEqual(entered('!**', 'src/**', 'app.py'), ['src', 'src/a']);
  assert.deepEqual(entered('!./**', 'src/b/c.py'), ['src']);
  assert.deepEqual(entered('!**', '**/*.py', '!node_modules/**', '!src*'), ['src', 'src/a', 'srcs']);
});
