import assert from 'node:assert/strict';
import { test } from 'node:test';
import { declaredVolumes, volumeAdvice } from '../../../../../node/code/images/volume-advice.ts';
import type { Task } from '../../../../../protocols/schema/task.ts';
import { imageVariant } from '../../../../support/builders/images.ts';

test('only plain paths of a well-formed VOLUME are read', () => {
  assert.deepEqual(declaredVolumes({ '/data/': {}, cache: {}, '/$(a)': {} }), ['/data', '/cache']);
  for (const value of [null, undefined, 'a']) assert.deepEqual(declaredVolumes(value), []);
});

test('a declared directory is named unless it is temporary or within a volume', () => {
  const task = { settings: { volumes: [{ name: 'a', path: 'data' }] } };
  assert.deepEqual(volumeAdvice(['/data', '/data/db', '/tmp'], task), []);
  assert.match(volumeAdvice(['/data', '/database'], task).join(), /--volume NAME:\/database$/);
});

test('a relative volume is in the working directory, and several directories get one advice', () => {
  const variants: readonly object[] = [imageVariant({ workingDirectory: '/app' })];
  const task = {
    settings: { volumes: [{ name: 'a', path: 'data' }] },
    deployment: { image: { variants } } as NonNullable<Task['deployment']>,
  };
  assert.match(volumeAdvice(['/app/data', '/data', '/b'], task).join(), /VOLUME \/data, \/b, .*NAME:PATH$/);
});
