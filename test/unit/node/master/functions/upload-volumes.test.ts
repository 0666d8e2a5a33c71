import assert from 'node:assert/strict';
import { Readable } from 'node:stream';
import { test } from 'node:test';
import { TaskService } from '../../../../../node/master/functions/task-service.ts';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import { unexpected } from '../../../../support/builders/calls.ts';
import { mounting } from '../../../../support/builders/volumes.ts';
import { TASK } from '../../cluster/state/fixtures.ts';
import { codeOf, volumeCluster } from '../volumes/fixture.ts';

test('an upload does not replace a function that has a volume', async () => {
  const { stateStore, apply, clock } = volumeCluster();
  apply({ type: 'task-create', task: mounting() });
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
  const fields = () => ({ name: 'f', command: null, secrets: [], entry: null, environment: [], warm: 0 });
  assert.equal(
    codeOf(await service.create({ fileName: 'a.sh', content: Readable.from([]), fields })),
    'CONFLICT',
  );
});
