import assert from 'node:assert/strict';
import { test } from 'node:test';
import { toSettings } from '../../../protocols/schema/function-config.ts';
import { checkMounts, formatMount, parseMount } from '../../../protocols/schema/volume.ts';

test('a mount is normalised, and written back with the largest whole unit', () => {
  assert.deepEqual(parseMount('a:/b:5G'), { name: 'a', path: '/b', sizeBytes: 5 * 2 ** 30 });
  assert.deepEqual(parseMount('a:b'), { name: 'a', path: 'b' });
  const forms = {
    'a:./b//c/': 'a:b/c',
    'a:./': 'a:.',
    'a://': 'a:/',
    'a:b:2048mb': 'a:b:2G',
    'a:b:1500MiB': 'a:b:1500M',
    'a:b:1Ti': 'a:b:1T',
  };
  for (const [given, written] of Object.entries(forms)) assert.equal(formatMount(parseMount(given)), written);
  assert.ok(checkMounts(Object.keys(forms)).ok);
});

test('host paths, options and sizes without a unit are refused', () => {
  for (const mount of ['a', 'a:', 'A:/b', './a:/b', 'a:/b:ro', 'a:/b:5', 'a:/b:0G', 'a:/b\n'])
    assert.equal(checkMounts(['a:/b', mount]).ok, false, mount);
});

test('a function with a volume has one instance unless it asks for more', () => {
  const limitOf = (more: object) => toSettings({ volumes: ['a:/b'], ...more }).scaling?.maxInstances;
  assert.deepEqual([{}, { serve: 's' }, { max_instances: 3 }, { volumes: [] }].map(limitOf), [
    1,
    1,
    3,
    undefined,
  ]);
});
