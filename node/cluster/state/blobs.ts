/** The blobs that the replicated state refers to. Replication, garbage collection, backups and quotas use this. */

import type { Command } from '../../../protocols/schema/command.ts';
import type { BlobRef, RunFile } from '../../../protocols/schema/files.ts';
import { storedLayers } from '../../../protocols/schema/oci-image.ts';
import { isTerminal, outputFiles, type Run } from '../../../protocols/schema/run.ts';
import type { Task } from '../../../protocols/schema/task.ts';

/** The blobs that a task needs besides its own file. */
export function dependencyBlobs({ deployment }: Pick<Task, 'deployment'>): readonly BlobRef[] {
  if (deployment?.image !== undefined) return storedLayers(deployment.image);
  const dependencies = deployment?.dependencies;
  const source = deployment?.built?.source;
  return [
    ...(dependencies ? [dependencies.lock, ...dependencies.environments] : []),
    ...(source ? [source] : []),
  ];
}

/** A run retains its uploaded inputs until it finishes, and its outputs afterwards. */
export const retainedFiles = (run: Run): readonly RunFile[] =>
  isTerminal(run) ? outputFiles(run) : (run.spec.inputs ?? []).filter((input) => 'sha256' in input);

/** Logs and return values that are too large for the record, from all attempts. */
export const logAndValueBlobs = ({
  result,
  earlierAttempts = [],
}: Pick<Run, 'result' | 'earlierAttempts'>): readonly BlobRef[] =>
  [
    result?.stdout,
    result?.stderr,
    result?.value,
    ...earlierAttempts.flatMap((each) => [each.result?.stdout, each.result?.stderr]),
  ].filter((output) => output !== undefined && 'sha256' in output);

export const runBlobs = (run: Run): readonly BlobRef[] => [
  ...logAndValueBlobs(run),
  ...retainedFiles(run),
  ...(run.spec.eventBlob ? [run.spec.eventBlob] : []),
];

/**
 * Returns the blobs that an upload, an event, a run result or an archive command adds to the state. `StateStore.blobs`
 * may list these blobs only briefly.
 */
export function resultBlobs(command: Command): readonly BlobRef[] {
  if (command.type === 'file-put') return [command.file];
  if (command.type === 'task-create') return [command.task];
  if (command.type === 'run-create') return command.spec.eventBlob ? [command.spec.eventBlob] : [];
  if (command.type === 'runs-archive') return command.add === null ? [] : [command.add];
  if (command.type !== 'run-finish' && command.type !== 'run-result') return [];
  return [...logAndValueBlobs(command), ...(command.result?.files ?? [])];
}
