import assert from 'node:assert/strict';
import { Readable } from 'node:stream';
import { test } from 'node:test';
import { keyIdOf, seal } from '../../../../../node/base/secrets/sealing.ts';
import { TaskService } from '../../../../../node/master/functions/task-service.ts';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import type { Task } from '../../../../../protocols/schema/task.ts';
import { unexpected } from '../../../../support/builders/calls.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { mounting } from '../../../../support/builders/volumes.ts';
import { TASK } from '../../cluster/state/fixtures.ts';
import { codeOf, volumeCluster } from '../volumes/fixture.ts';

const KEY = new Uint8Array(32);

/** Uploads a program under the name of the version, and returns the code of the answer. */
async function uploadOver(task: Task): Promise<string> {
  const { stateStore, apply, clock } = volumeCluster();
  apply({ type: 'cluster-key-put', id: keyIdOf(KEY), removals: 0 });
  assert.ok(apply({ type: 'task-create', task }).ok);
  const service = new TaskService(
    { maxUploadBytes: 9 },
    {
      stateStore,
      clock,
      statusCache: new Map(),
      propose: unexpected,
      random: { id: unexpected, next: unexpected },
      secretService: { seal: unexpected },
      replicate: async () => succeed(undefined),
      blobStore: { ingest: async () => succeed(TASK), open: unexpected, path: unexpected },
    },
  );
  const fields = () => ({
    name: task.name,
    command: null,
    secrets: [],
    entry: null,
    environment: [],
    warm: 0,
  });
  return codeOf(await service.create({ fileName: 'a.sh', content: Readable.from([]), fields }));
}

test('an upload does not replace a function that has a volume', async () => {
  assert.equal(await uploadOver(mounting()), 'CONFLICT');
});

test("an upload drops neither a function's URL nor its secrets", async () => {
  const task = handlerTask('f');
  const secrets = [seal(KEY, `task ${task.id}`, { name: 'KEY', value: Buffer.from('a') })];
  assert.equal(await uploadOver({ ...task, settings: { url: 'token' } }), 'CONFLICT', 'a URL');
  assert.equal(await uploadOver({ ...task, secrets }), 'CONFLICT', 'a secret');
});
