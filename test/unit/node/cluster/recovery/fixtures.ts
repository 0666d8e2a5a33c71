/** Backups of small clusters. */
import { createHash } from 'node:crypto';
import { type BackupFile, writeBackup } from '../../../../../node/cluster/recovery/backup-file.ts';
import type { StateStore } from '../../../../../node/cluster/state/state-store.ts';
import { memberOf, peerId } from '../../../../support/builders/entities.ts';
import { assignment, spec, stateWithTask, TASK } from '../state/fixtures.ts';

/** Blobs, as pairs of SHA-256 and content. */
type Files = readonly (readonly [string, string])[];

const CONTENT = 'print("sorted")';

/** State with a member, an unfinished run, and a task with its file. */
export function stateWithFile() {
  const { stateStore, apply } = stateWithTask();
  const sha256 = createHash('sha256').update(CONTENT).digest('hex');
  apply({ type: 'task-delete', taskId: TASK.id });
  apply({ type: 'task-create', task: { ...TASK, sha256, size: CONTENT.length } });
  apply({ type: 'member-put', member: memberOf(peerId('a')) });
  apply({ type: 'run-create', spec: spec('r'), assignment: assignment({ node: peerId('a') }) });
  const files: Files = [[sha256, CONTENT]];
  return { stateStore, apply, files };
}

export function backupOf(
  stateStore: Pick<StateStore, 'snapshot'>,
  files: Files,
  more: readonly BackupFile[] = [],
  featureLevel = 1,
): AsyncGenerator<Uint8Array> {
  const head = { clusterId: 'c0ffee', version: '0.1.0', featureLevel, index: 42, term: 3, takenAtMs: 1_000 };
  const whole = files.map(([sha256, text]) => ({
    sha256,
    size: text.length,
    content: each([Buffer.from(text)]),
  }));
  return writeBackup(head, each(stateStore.snapshot()), each([...whole, ...more]));
}

async function* each<T>(values: Iterable<T>): AsyncGenerator<T> {
  yield* values;
}

export async function bytesOf(content: AsyncIterable<Uint8Array>): Promise<Buffer> {
  const pieces: Uint8Array[] = [];
  for await (const piece of content) pieces.push(piece);
  return Buffer.concat(pieces);
}
