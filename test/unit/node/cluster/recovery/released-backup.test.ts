import assert from 'node:assert/strict';
import { Readable } from 'node:stream';
import { test } from 'node:test';
import { readBackup, summaryOf, writeBackup } from '../../../../../node/cluster/recovery/backup-file.ts';
import { outlineOf } from '../../../../../node/cluster/recovery/released-backup.ts';
import { decodeRows } from '../../../../../node/cluster/state/snapshot.ts';
import { stateWithFile } from './fixtures.ts';

test('a backup for an older CLI restores the real state, and not the placeholder snapshot', async () => {
  const { stateStore } = stateWithFile();
  const head = { clusterId: null, version: '1', index: 42, term: 7, takenAtMs: 1 };
  const outline = [...outlineOf(stateStore)(new Set())];
  assert.deepEqual(
    outline.flatMap(decodeRows).map(({ type }) => type),
    ['task', 'run'],
  );
  const content = writeBackup(head, Readable.from(stateStore.snapshot()), Readable.from([]), () =>
    Readable.from(outline),
  );
  const backup = await readBackup(content);
  assert.deepEqual([backup.head, backup.stateStore.fingerprint()], [head, stateStore.fingerprint()]);
  const { files, missingFiles } = summaryOf(backup);
  assert.deepEqual([files, missingFiles], [0, 1]);
});
