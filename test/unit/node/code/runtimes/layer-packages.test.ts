import assert from 'node:assert/strict';
import Module from 'node:module';
import { test } from 'node:test';
import { importFromNodePath } from '../../../../../node/code/runtimes/javascript/layer-packages.ts';
import { scratch } from '../../../../support/builders/directories.ts';

test('an import falls back to the first layer that has the package, but never mixes two copies of one', async (t) => {
  const modules = [
    'code/own/a',
    'one/own/a',
    'one/own/b',
    'one/both/a',
    'two/both/a',
    'two/@s/last/a',
    'one/closed/a',
  ];
  using root = scratch({
    ...Object.fromEntries(
      modules.map((path) => [`${path.replace('/', '/node_modules/')}.mjs`, `export default '${path}'`]),
    ),
    'code/node_modules/closed/package.json': '{"exports": {}}',
    'code/main.mjs': 'export const load = (name) => import(name).then((m) => m.default, (e) => e.code)',
  });
  const register = t.mock.method(Module, 'registerHooks');
  t.after(() => register.mock.calls[0]?.result?.deregister());
  const NODE_PATH = `${root.at('one/node_modules')}:${root.at('two/node_modules')}`;
  t.mock.property(process, 'env', { ...process.env, NODE_PATH });
  importFromNodePath();
  const { load } = await import(root.at('code/main.mjs'));
  for (const [name, expected] of Object.entries({
    'own/a': 'code/own/a',
    'both/a': 'one/both/a',
    '@s/last/a': 'two/@s/last/a',
    'own/b': 'ERR_MODULE_NOT_FOUND',
    'none/a': 'ERR_MODULE_NOT_FOUND',
    './both/a': 'ERR_MODULE_NOT_FOUND',
    'closed/a': 'ERR_PACKAGE_PATH_NOT_EXPORTED',
  }))
    assert.equal(await load(`${name}.mjs`), expected, name);
});
