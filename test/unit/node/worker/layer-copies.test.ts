import assert from 'node:assert/strict';
import { readFileSync, symlinkSync } from 'node:fs';
import { mock, test } from 'node:test';
import { openBundleFiles } from '../../../../node/code/bundle/files.ts';
import { withLayerCopies } from '../../../../node/worker/workspace/layer-copies.ts';
import { LAYERS_DIRECTORY, type LayerCopies } from '../../../../protocols/schema/function.ts';
import { scratch } from '../../../support/builders/directories.ts';

const SOURCE = { sha256: 'a', fileName: 'code.zip' };

/** Returns the files of the code. `others` are in code/ or env/, and code/linked is a link to code/own. */
async function copied(which: LayerCopies, layer: Record<string, string>, others = {}) {
  const inLayer = Object.entries(layer).map(([path, text]) => [`code/${LAYERS_DIRECTORY}/${path}`, text]);
  using root = scratch({ ...Object.fromEntries(inLayer), ...others });
  symlinkSync('own', root.at('code/linked'));
  await withLayerCopies(SOURCE, which, root.at('env')).variant?.apply(root.at('code'));
  const paths = (await openBundleFiles(root.at('code'))).paths.filter(
    (path) => !path.startsWith(LAYERS_DIRECTORY),
  );
  return Object.fromEntries(paths.map((path) => [path, readFileSync(root.at('code', path), 'utf8')]));
}

test('all packages are copied, and those for an interpreter version win', async () => {
  const layer = {
    'python/a.py': 'common',
    'python/lib/python3.13/site-packages/a.py': 'versioned',
    'python/requirements.txt': '',
    'nodejs/node22/node_modules/b/index.js': 'versioned',
    'nodejs/node_modules/b/index.js': 'common',
    'nodejs/node_modules/b/package.json': '{}',
    'nodejs/package.json': '',
    'bin/tool': '',
  };
  assert.deepEqual(await copied('all', layer), {
    'a.py': 'versioned',
    'node_modules/b/index.js': 'versioned',
    'node_modules/b/package.json': '{}',
  });
});

test("a copy neither replaces the function's files, nor follows its links, nor hides the given dependencies", async () => {
  const paths = [
    'own/a',
    'own/b',
    'file/a/b',
    'linked/c',
    'linked/d/e',
    'six.py',
    'six-1.dist-info/METADATA',
  ];
  const layer = {
    ...Object.fromEntries(paths.map((path) => [`python/${path}`, 'layer'])),
    'nodejs/node_modules/a/index.js': 'layer',
    'nodejs/node_modules/b/index.js': 'layer',
  };
  const others = {
    'code/own/a': 'own',
    'code/file': 'own',
    'env/site-packages/six.py': '',
    'env/site-packages/six-2.dist-info/METADATA': '',
    'env/node_modules/a/index.js': '',
  };
  assert.deepEqual(await copied('all', layer, others), {
    file: 'own',
    'own/a': 'own',
    'own/b': 'layer',
    'node_modules/b/index.js': 'layer',
  });
});

test('data is what is neither a module nor part of an installed distribution', async () => {
  const paths = ['a.json', 'shop/b.txt', 'shop/__init__.py', 'c.so', 'certifi/cacert.pem', 'bin/certifi'];
  const layer = {
    ...Object.fromEntries(paths.map((path) => [`python/${path}`, ''])),
    'python/certifi-1.dist-info/RECORD':
      '../../bin/certifi,,\ncertifi/cacert.pem,,\ncertifi-1.dist-info/RECORD,,\n',
    'nodejs/node_modules/a/a.json': '',
  };
  assert.deepEqual(Object.keys(await copied('data', layer)), ['a.json', 'shop/b.txt']);
});

test('each layout is cached separately, and an earlier variant still applies', async () => {
  using root = scratch({});
  const apply = mock.fn(async () => {});
  const sources = [
    withLayerCopies(SOURCE, 'all'),
    withLayerCopies(SOURCE, 'data'),
    withLayerCopies(SOURCE, 'all', root.path),
    withLayerCopies({ ...SOURCE, variant: { key: 'linked', apply } }, 'all'),
  ];
  for (const { variant } of sources) await variant?.apply(root.path);
  assert.deepEqual(
    [new Set(sources.map(({ variant }) => variant?.key)).size, apply.mock.callCount()],
    [4, 1],
  );
});
