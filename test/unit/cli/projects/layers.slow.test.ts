import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import {
  type BundleOptions,
  buildSettingOf,
  bundleCode,
  inspectCode,
} from '../../../../cli/projects/packaging/bundles.ts';
import { buildOf, stageLayer } from '../../../../cli/projects/packaging/layers.ts';
import { unpack } from '../../../../cli/projects/packaging/staging.ts';
import type { Layer } from '../../../../cli/projects/reading/plan.ts';
import { openBundleFiles } from '../../../../node/code/bundle/files.ts';
import { directoryWith } from '../../../support/builders/directories.ts';
import { planOf, sam } from './read.ts';

const layer = (path: string, method?: string): Layer => ({
  path,
  origin: 'L',
  ...(method && { build: { logicalId: 'L', method } }),
});
const codeOf = (path: string, layers: Layer[]) => ({ type: 'path', path, layers, patterns: [] }) as const;
const pack = (root: string, name: string) =>
  execFileSync('tar', ['cf', `../${name}.tar`, '.'], { cwd: join(root, name) });

/** Returns the files that the function would get, after any build. Also checks that packing twice gives equal bytes. */
async function bundled(
  t: TestContext,
  root: string,
  path: string,
  layers: Layer[],
  options: BundleOptions = {},
) {
  const scratch = directoryWith(t);
  const project = { root, file: 'template.yaml' };
  const code = codeOf(path, layers);
  const archive = await bundleCode(code, project, join(scratch, 'one'), options);
  assert.deepEqual(
    readFileSync(await bundleCode(code, project, join(scratch, 'two'), options)),
    readFileSync(archive),
  );
  const tree = join(scratch, 'tree');
  await unpack(archive, tree);
  const build = buildSettingOf(code, project, options);
  if (build !== undefined) execFileSync('sh', ['-c', build], { cwd: tree, stdio: 'pipe' });
  const { paths } = await openBundleFiles(tree);
  return Object.fromEntries(
    paths.map((each) => [
      each.replace('.fsched-layers', '/opt'),
      readFileSync(join(tree, each), 'utf8').trim(),
    ]),
  );
}

test('layers are merged apart from the code, and a later one replaces files and directories', async (t) => {
  const root = directoryWith(t, {
    'src/app.py': 'own',
    'src/.env': '',
    'shared/linked.py': 'linked',
    'one/python/app.py': 'one',
    'one/python/shared.py': 'one',
    'one/data/file': 'one',
    'one/.env': '',
    'one/python/pyvenv.cfg': 'home',
    'one/python/__pycache__/app.pyc': '',
    'two/data': 'two',
    'three/shared.py': 'three',
    'three/requirements.txt': '# none',
  });
  symlinkSync('../../shared', join(root, 'one/python/outside'));
  symlinkSync('shared.py', join(root, 'one/python/inside.py'));
  assert.deepEqual(
    await bundled(t, root, 'src', [layer('one'), layer('two'), layer('three', 'python3.13')]),
    {
      'app.py': 'own',
      '/opt/data': 'two',
      '/opt/python/app.py': 'one',
      '/opt/python/pyvenv.cfg': 'home',
      '/opt/python/outside/linked.py': 'linked',
      '/opt/python/shared.py': 'three',
      '/opt/python/inside.py': 'three',
      '/opt/python/requirements.txt': '# none',
    },
  );
});

test('a link gives the same content as in the sources, also in a linked directory, a cycle or /opt', async (t) => {
  const root = directoryWith(t, {
    'src/app.py': 'own',
    'one/lib/conf': 'wrong',
    'one/lib/a.so.1': 'library',
    'shared/conf': 'right',
    'shared/a/file': 'a',
    'shared/b/file': 'b',
  });
  const links = {
    'one/lib/a': '../../shared/a',
    'one/lib/a.so': '/opt/lib/a.so.1',
    'shared/a/conf': '../conf',
    'shared/a/b': '../b',
    'shared/b/a': '../a',
  };
  for (const [path, target] of Object.entries(links)) symlinkSync(target, join(root, path));
  assert.deepEqual(await bundled(t, root, 'src', [layer('one')]), {
    'app.py': 'own',
    '/opt/lib/conf': 'wrong',
    '/opt/lib/a.so': 'library',
    '/opt/lib/a.so.1': 'library',
    '/opt/lib/a/conf': 'right',
    '/opt/lib/a/file': 'a',
    '/opt/lib/a/b/file': 'b',
  });
  symlinkSync('../../none', join(root, 'one/lib/broken'));
  await assert.rejects(bundled(t, root, 'src', [layer('one')]), /broken leads to nothing/);
});

test("a built layer replaces an earlier layer's link, and leaves the link's target alone", async (t) => {
  const root = directoryWith(t, {
    'src/app.py': 'own',
    'one/a.1': 'one',
    'two/Makefile': 'build-L:\n\techo two > $(ARTIFACTS_DIR)/a',
  });
  symlinkSync('a.1', join(root, 'one/a'));
  assert.deepEqual(await bundled(t, root, 'src', [layer('one'), layer('two', 'makefile')]), {
    'app.py': 'own',
    '/opt/a': 'two',
    '/opt/a.1': 'one',
  });
});

test('code and layers may be archives, which lose their .env files, and the code may be a jar', async (t) => {
  const root = directoryWith(t, {
    'src/a': 'own',
    'src/.env': '',
    'one/bin/a': 'one',
    'one/bin/.env': '',
    'app.jar': 'jar',
  });
  for (const name of ['src', 'one']) pack(root, name);
  const layers = [layer('one.tar')];
  assert.deepEqual(await bundled(t, root, 'src.tar', layers), { a: 'own', '/opt/bin/a': 'one' });
  assert.deepEqual(await bundled(t, root, 'app.jar', layers), { 'app.jar': 'jar', '/opt/bin/a': 'one' });
});

test("a layer has its own patterns, and does not take the code's module format", async (t) => {
  const root = directoryWith(t, {
    'src/package.json': '{"type": "module"}',
    'one/a.js': 'a',
    'one/a.md': '',
  });
  assert.deepEqual(await bundled(t, root, 'src', [{ ...layer('one'), patterns: ['!*.md'] }]), {
    'package.json': '{"type": "module"}',
    '/opt/package.json': '{}',
    '/opt/a.js': 'a',
  });
});

test("a layer's Makefile is run in its turn, and before the function's own build", async (t) => {
  const files = {
    'src/app.py': 'own',
    'one/a': 'one',
    'one/b': 'one',
    'three/b': 'three',
    'two/Makefile': 'build-L:\n\techo made | tee $(ARTIFACTS_DIR)/a > $(ARTIFACTS_DIR)/b',
  };
  const layers = [layer('one'), layer('two', 'makefile'), layer('three')];
  const expected = { 'app.py': 'own', '/opt/a': 'made', '/opt/b': 'three' };
  const root = directoryWith(t, files);
  assert.deepEqual(await bundled(t, root, 'src', layers), expected);
  assert.deepEqual(await bundled(t, root, 'src', layers, { build: 'echo flag > x' }), {
    ...expected,
    x: 'flag',
  });
  const withSettings = directoryWith(t, { ...files, 'src/fsched.json': '{"build": "echo file > x"}' });
  const { x, 'app.py': code } = await bundled(t, withSettings, 'src', layers);
  assert.deepEqual([x, code], ['file', 'own']);
});

test("a layer's failed build fails the command, also if the function has its own", async (t) => {
  const root = directoryWith(t, { 'src/app.py': '', 'one/Makefile': 'build-L:\n\t@exit 1' });
  for (const options of [{}, { build: 'true' }])
    await assert.rejects(bundled(t, root, 'src', [layer('one', 'makefile')], options), /Command failed/);
});

test("a Node layer's sources go to nodejs, and its build gets no local node_modules", async (t) => {
  const root = directoryWith(t, {
    'src/app.js': 'own',
    'plain/a.js': 'a',
    'built/nodejs/package.json': '{}',
    'built/nodejs/node_modules/stale/index.js': '',
  });
  assert.equal((await bundled(t, root, 'src', [layer('plain', 'nodejs22.x')]))['/opt/nodejs/a.js'], 'a');
  const built = layer('built', 'nodejs22.x');
  const target = directoryWith(t);
  await stageLayer(built, buildOf(built, root), { root, target, scratch: join(target, 'scratch') });
  assert.deepEqual(readdirSync(target), ['package.json']);
});

test('a Python handler that only a layer has is imported by a generated module', () => {
  const text = sam(
    ['CodeUri: src', 'Layers: [!Ref L]'],
    '  L: {Type: AWS::Serverless::LayerVersion, Properties: {ContentUri: one}}',
  );
  const handlerWith = (...paths: string[]) =>
    planOf(text, { files: Object.fromEntries(paths.map((path) => [path, ''])) }).functions[0]?.config.handler;
  assert.equal(handlerWith('one/python/app.py'), 'layer_handler.handler');
  assert.equal(
    handlerWith('one/python/lib/python3.13/site-packages/app/__init__.py'),
    'layer_handler.handler',
  );
  assert.equal(handlerWith('one/python/app.py', 'src/app.py'), 'app.handler');
  assert.equal(handlerWith('one/python/other.py'), 'app.handler');
  const files = { 'one/python/app.py': '', 'src/Makefile': '' };
  for (const other of [
    text.replace('python3.13', 'nodejs22.x'),
    text.replace('    Properties:', '    Metadata: {BuildMethod: makefile}\n$&'),
  ])
    assert.equal(planOf(other, { files }).functions[0]?.config.handler, 'app.handler');
});

test('extensions are listed, and a layer that is missing or damaged is refused', async (t) => {
  const root = directoryWith(t, { 'one/extensions/agent': '', 'two/a': '', 'bad.zip': 'text', 'a.txt': '' });
  for (const name of ['one', 'two']) pack(root, name);
  const inspect = async (each: Layer) =>
    (
      await inspectCode({ name: 'f', code: codeOf('.', [each]), config: {}, secretEnvironment: {} }, root)
    ).map(({ path }) => path);
  for (const path of ['one', 'one.tar'])
    assert.deepEqual(await inspect(layer(path)), ['L (/opt/extensions)']);
  for (const path of ['two', 'two.tar']) assert.deepEqual(await inspect(layer(path)), []);
  await assert.rejects(inspect(layer('none')), /L: there is no none/);
  await assert.rejects(inspect(layer('a.txt')), /L: a.txt is neither/);
  await assert.rejects(inspect(layer('bad.zip')), /L: .*archive/);
  for (const method of ['rust-cargolambda', 'go1.x', 'dotnet8'])
    assert.match(JSON.stringify(await inspect(layer('two', method))), /L\.Metadata\.BuildMethod/);
  assert.deepEqual(await inspect(layer('two', 'provided.al2')), await inspect(layer('two', 'makefile')));
});

test('a Makefile gets no files beside its directory, and its failure names the remedy', async (t) => {
  const root = directoryWith(t, {
    'src/app.py': '',
    'shared/a': '',
    'one/Makefile': 'build-L:\n\tcp ../shared/a $(ARTIFACTS_DIR)\n',
  });
  await assert.rejects(bundled(t, root, 'src', [layer('one', 'makefile')]), /ProjectRootDirectory/);
});
