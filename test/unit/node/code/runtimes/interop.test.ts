/** The generated modules, over compiled files. `typescript.slow.test.ts` has the real compiler and loader. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { COMPILED, dynamicImportOf, facadeOf } from '../../../../../node/code/runtimes/javascript/interop.ts';
import { directoryWith } from '../../../../support/builders/directories.ts';

const WITH_DEFAULT = 'exports.__esModule = true; exports.default = 1;';

const imported = (t: TestContext, name: string, source: string) =>
  import(dynamicImportOf(pathToFileURL(join(directoryWith(t, { [name]: source }), name)).href));

test('import() gives the default export that the source declares, or else all exports', async (t) => {
  assert.equal((await imported(t, 'compiled.cjs', WITH_DEFAULT)).default, 1);
  assert.equal((await imported(t, 'module.mjs', 'export default 1;')).default, 1);
  const plain = await imported(t, 'plain.cjs', 'exports.default = 1; exports.named = 2;');
  assert.deepEqual(plain.default, { default: 1, named: 2 });
  assert.equal(plain.named, 2);
});

test('only TypeScript with a default export gets a facade, and only once', () => {
  assert.ok(facadeOf('file:///a.ts', WITH_DEFAULT)?.includes(`"file:///a.ts?${COMPILED}="`));
  assert.equal(facadeOf(`file:///a.ts?${COMPILED}=`, WITH_DEFAULT), undefined);
  assert.equal(facadeOf('file:///a.js', WITH_DEFAULT), undefined);
  assert.equal(facadeOf('file:///a.ts', 'exports.__esModule = true;'), undefined);
  assert.equal(facadeOf('file:///a.ts', 'exports.default = 1;'), undefined);
});
