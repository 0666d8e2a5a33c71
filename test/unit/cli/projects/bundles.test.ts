import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFileSync, realpathSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { projectFileOf } from '../../../../cli/projects/detect.ts';
import { buildSettingOf, bundleCode } from '../../../../cli/projects/packaging/bundles.ts';
import { inspectLayer } from '../../../../cli/projects/packaging/layers.ts';
import { storedZip } from '../../../support/builders/archives.ts';
import { scratch } from '../../../support/builders/directories.ts';
import { contentsOf } from './on-disk.ts';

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

const CODE = { type: 'path', path: 'src', layers: [], patterns: [] } as const;
const LAYER = { path: 'layer', origin: 'L' };
const MADE = { ...LAYER, build: { logicalId: 'L', method: 'makefile' } };

test("a function's own build command follows its layers' builds, and the project's setting wins", () => {
  for (const [settings, build, expected] of [
    ['{"build": "own"}', undefined, 'own'],
    ['{"build": "own"}', 'given', 'given'],
    ['{"build": 1}', undefined, undefined],
    ['{', undefined, undefined],
  ] as const) {
    using root = scratch({ 'src/fsched.json': settings, 'layer/Makefile': '' });
    const command = buildSettingOf(
      { ...CODE, layers: [MADE] },
      { root: root.path, file: 'a.yaml' },
      { build },
    );
    assert.equal(command?.split(' || exit; ')[1], expected);
  }
});

test('each kind of code is laid out with its layers, and without caches or unrequested secrets', async () => {
  const module = '{"type": "module"}';
  using root = scratch({
    'src/package.json': module,
    'src/.env': '',
    'src/__pycache__/a.pyc': '',
    'set/fsched.json': '{}',
    'one.py': '',
    'layer/Makefile': '',
    'layer/.env': '',
    'esm/package.json': module,
  });
  const built = ['build/build.sh', 'build/layer-0/Makefile'];
  const filesOf = async (code: Parameters<typeof bundleCode>[0]) => {
    using output = scratch();
    return contentsOf(await bundleCode(code, { root: root.path, file: 'a.yaml' }, output.path));
  };
  for (const [code, expected] of [
    [{ ...CODE, generated: { 'new.js': '' } }, ['new.js', 'package.json']],
    [
      { ...CODE, path: 'one.py', layers: [{ ...LAYER, patterns: ['.env'] }] },
      ['layers/.env', 'layers/Makefile', 'one.py'],
    ],
    [{ ...CODE, path: 'set', layers: [MADE] }, [...built, 'build/function/fsched.json', 'fsched.json']],
    [{ type: 'inline', file: 'a.py', text: '', layers: [MADE] }, [...built, 'build/function/a.py']],
  ] as const) {
    const paths = Object.keys(await filesOf(code)).map((path) => path.replace('.fsched-', ''));
    assert.deepEqual(new Set(paths), new Set(expected));
  }
  const files = await filesOf({ ...CODE, layers: [{ ...LAYER, path: 'esm' }] });
  assert.equal(files['.fsched-layers/package.json'], module);
});

test('code that cannot be packed is refused by name, with or without generated files', async () => {
  for (const code of [CODE, { ...CODE, generated: {} }]) {
    using root = scratch({ 'src/app.py': '' });
    symlinkSync('.', root.at('src/here'));
    symlinkSync('here/..', root.at('src/out'));
    await assert.rejects(bundleCode(code, { root: root.path, file: 'a.yaml' }, root.at('output')), {
      name: 'ProjectError',
      message: /^cannot pack \S*src: /,
    });
  }
});

test('zipped layers are searched for extensions', async () => {
  using root = scratch({
    'src/app.py': '',
    'a.zip': storedZip({ 'python/a.py': 'a', 'extensions/agent': 'x' }),
    'b.zip': storedZip({ 'python/b.py': 'b' }),
    'ready/requirements.txt': 'unused',
    'ready/package.json': '{}',
  });
  const layers = ['a.zip', 'b.zip', 'ready'].map((path) => ({ path, origin: path }));
  const findings = await Promise.all(layers.map((layer) => inspectLayer(layer, root.path)));
  assert.deepEqual(
    findings.flat().map(({ path }) => path),
    ['a.zip (/opt/extensions)'],
  );
});
