import assert from 'node:assert/strict';
import { test } from 'node:test';
import { missingImages } from '../../../../../node/cluster/recovery/missing-images.ts';
import type { Task } from '../../../../../protocols/schema/task.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';

test('a backup lacks the image of a version unless it has every layer, and staged versions do not count', () => {
  const layersOf = (names: string) => [...names].map((sha256) => ({ sha256, diffId: sha256, size: 1 }));
  const taskOf = (name: string, amd64: string, arm64: string, more: object = {}) => {
    const variants = Object.entries({ amd64, arm64 }).map(([architecture, names]) => ({
      architecture,
      layers: layersOf(names),
    }));
    const image = { source: {}, variants, stored: ['amd64', 'arm64'] };
    return { ...handlerTask(name), deployment: { image }, ...more } as unknown as Task;
  };
  const tasks = [
    ...[taskOf('whole', 'ab', 'a'), taskOf('half', 'a', 'ax'), taskOf('none', 'x', 'x', { tenant: 'acme' })],
    ...[taskOf('staged', 'x', 'x', { staged: true }), handlerTask('plain')],
  ];
  assert.deepEqual(missingImages(tasks, new Set('ab')), {
    withoutImage: ['none@1 of acme'],
    withoutVariant: ['half@1 (arm64)'],
  });
});
