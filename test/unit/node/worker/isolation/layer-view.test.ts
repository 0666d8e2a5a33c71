import assert from 'node:assert/strict';
import { test } from 'node:test';
import { hideLayers, layersOf, showFiles } from '../../../../../node/worker/isolation/layer-view.ts';

const bundles = { code: '/cache/a', environment: '/cache/b' };

test('without layers, files are shown read-only and nothing is hidden', () => {
  assert.deepEqual(showFiles('/cache/a', '/var/task', { bundles }), ['--ro-bind', '/cache/a', '/var/task']);
  assert.deepEqual([layersOf({ bundles }), hideLayers({ bundles })], [[], []]);
});

test('each bundle has a layer of its own, whose directory the program cannot reach', () => {
  const access = { bundles, layers: '/run/l' };
  assert.equal(
    showFiles('/cache/b', '/var/environment', access).join(' '),
    '--layer /cache/b /run/l/environment --bind /run/l/environment/merged /var/environment',
  );
  assert.equal(hideLayers(access).join(' '), '--tmpfs /run/l --remount-ro /run/l');
});

test('an image has one layer, which is the root', () => {
  const layers = layersOf({ image: { root: '/cache/i', workDirectory: '/w' }, layers: '/l' });
  assert.deepEqual(layers, [{ source: '/cache/i', target: '/', directory: '/l/root' }]);
});
