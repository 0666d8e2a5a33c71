/** The blobs that the replicated state refers to. Replication, garbage collection, backups and quotas use this. */
import type { BlobRef, RunFile } from '../../protocols/schema/files.ts';
import { isTerminal, outputFiles, type Run } from '../../protocols/schema/run.ts';
import type { Task } from '../../protocols/schema/task.ts';
import type { Tables } from './tables.ts';

export function dependencyBlobs({ deployment }: Pick<Task, 'deployment'>): readonly BlobRef[] {
  const dependencies = deployment?.dependencies;
  return dependencies ? [dependencies.lock, ...dependencies.environments] : [];
}

/** A run retains its uploaded inputs until it finishes, and its outputs afterwards. */
export const retainedFiles = (run: Run): readonly RunFile[] =>
  isTerminal(run) ? outputFiles(run) : (run.spec.inputs ?? []).filter((input) => 'sha256' in input);

export function* referencedBlobs(
  tables: Pick<Tables, 'tasks' | 'models' | 'runs' | 'files'>,
): Generator<BlobRef> {
  yield* tables.tasks();
  yield* tables.models.versions;
  yield* tables.tasks().flatMap(dependencyBlobs);
  for (const run of tables.runs()) {
    const { stdout, stderr, value } = run.result ?? {};
    for (const output of [stdout, stderr, value])
      if (output !== undefined && 'sha256' in output) yield output;
    yield* retainedFiles(run);
  }
  yield* tables.files.all();
}
