import { toSettings } from '../../../protocols/schema/function-config.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { VOLUME_BYTES, type Volume } from '../../../protocols/schema/volume.ts';
import { peerId } from './entities.ts';
import { handlerTask } from './handler-task.ts';

export const aVolume = (changes: Partial<Volume> = {}): Volume => ({
  id: 'v1',
  tenant: 'default',
  name: 'data',
  node: peerId('node-a'),
  nodeName: 'a',
  sizeBytes: VOLUME_BYTES.least,
  createdAtMs: 1,
  state: 'ready',
  ...changes,
});

export const putVolume = (changes: Partial<Volume> = {}, from: Volume['state'] | null = null) =>
  ({ type: 'volume-put', volume: aVolume(changes), from }) as const;

/** A version of the handler `f` with volumes. */
export const mounting = (changes: Partial<Task> = {}, volumes = ['data:/data']): Task => ({
  ...handlerTask('f'),
  ...changes,
  settings: { ...toSettings({ volumes }), ...changes.settings },
});
