import assert from 'node:assert/strict';
import { test } from 'node:test';
import { declaredVolumes, volumeAdvice } from '../../../../../node/code/images/volume-advice.ts';

test('only plain paths of a well-formed VOLUME are read', () => {
  assert.deepEqual(declaredVolumes({ '/data/': {}, cache: {}, '/$(a)': {} }), ['/data', '/cache']);
  for (const value of [null, undefined, 'a']) assert.deepEqual(declaredVolumes(value), []);
});

test('a declared directory is named unless it is temporary or within a volume', () => {
  const task = { settings: { volumes: [{ name: 'a', path: 'data' }] } };
  assert.deepEqual(volumeAdvice(['/data', '/data/db', '/tmp'], task), []);
  assert.match(volumeAdvice(['/data', '/database'], task).join(), /--volume NAME:\/database$/);
});
