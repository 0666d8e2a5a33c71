import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFileSync, realpathSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { projectFileOf } from '../../../../cli/projects/detect.ts';
import { bundleCode } from '../../../../cli/projects/packaging/bundles.ts';
import { scratch } from '../../../support/builders/directories.ts';

/** Bundles a project and returns the bundle's files. Also checks that packing twice gives the same bytes. */
async function bundled(files: Record<string, string>, path: string) {
  using project = scratch(files);
  using output = scratch({});
  const code = {
    type: 'path',
    path,
    layers: [],
    patterns: [],
  } as const;
  const pack = (name: string) =>
    bundleCode(code, { root: realpathSync(project.path), file: 'template.yaml' }, join(output.path, name));
  const archive = await pack('one');
  assert.deepEqual(readFileSync(await pack('two')), readFileSync(archive));
  const tar = (...words: string[]) => execFileSync('tar', words, { encoding: 'utf8' });
  const names = tar('tzf', archive)
    .split('\n')
    .filter((name) => name.includes('.'));
  return Object.fromEntries(names.map((name) => [name, tar('xzOf', archive, name)]));
}

test("a bundle omits the project's template, configuration, build output and .env file", async () => {
  const files = {
    'app.py': 'a',
    'template.yaml': '',
    'samconfig.toml': '',
    '.aws-sam/build/x': '',
    '.env': '',
  };
  assert.deepEqual(await bundled(files, '.'), { 'app.py': 'a' });
});

test('a directory is a project only if its fsched.json has functions', () => {
  using root = scratch({
    'one/template.yaml': '',
    'one/fsched.json': '{}',
    'many/fsched.json': '{"functions": {}}',
  });
  assert.equal(projectFileOf(join(root.path, 'one')), null);
  assert.equal(projectFileOf(join(root.path, 'many')), join(root.path, 'many/fsched.json'));
  assert.deepEqual(
    ['serverless.yml', 'app.py', 'code.zip'].map((path) => projectFileOf(path)),
    ['serverless.yml', null, null],
  );
});
