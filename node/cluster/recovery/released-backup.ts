/**
 * Builds a placeholder snapshot, called the outline, that lets the CLIs of releases 6155459 and b2ef38a6 save a
 * backup.
 *
 * Those CLIs verify a download by decoding its snapshot, and report any row or value of feature level 4 as corruption.
 * They do not decode file parts. A backup for them therefore carries the real snapshot in file parts (see
 * `backup-file.ts`), and has the outline where they expect the snapshot. The outline has just enough for the summary
 * that they print: task names, missing data and the number of runs. Only fields of release 6155459 may appear here.
 */
import { runCount } from '../../../protocols/schema/archive.ts';
import { placeholderSpec, type Run } from '../../../protocols/schema/run.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { encodeRows, type Row } from '../state/snapshot.ts';
import type { StateStore } from '../state/state-store.ts';
import { lacksImage } from './missing-images.ts';

/**
 * Up to this many runs, the placeholder snapshot has one row per run. With more runs it lists archive segments
 * instead, which the CLI of release 6155459 cannot decode.
 */
const MAX_OUTLINED_RUNS = 50_000;

/**
 * Captures the current state. Returns a function that encodes the placeholder snapshot, given the hashes of the blobs
 * in the backup.
 */
export function outlineOf(stateStore: StateStore): (files: ReadonlySet<string>) => Iterable<Uint8Array> {
  const tasks = stateStore.tasks();
  const segments = [...stateStore.archive.segments];
  const inMemory = [...stateStore.runs()].length;
  const total = inMemory + stateStore.archive.runCount;
  return (files) => {
    // Always list an archive segment that is missing from the backup, so that the CLI reports the missing runs.
    const listed = segments.filter(({ sha256 }) => total > MAX_OUTLINED_RUNS || !files.has(sha256));
    const runs = listed.reduce((left, segment) => left - runCount(segment), total);
    return encodeRows([
      ...tasks.map((task): Row => ({ type: 'task', task: outlineTask(task, files) })),
      ...Array.from({ length: runs }, (_, index): Row => ({ type: 'run', run: placeholderRun(index) })),
      ...listed.map((segment): Row => ({ type: 'segment', segment: { ...segment, listed: [] } })),
    ]);
  };
}

/** A task whose image is not in the backup names a file that does not exist, so that the CLI reports the task. */
const outlineTask = (task: Task, files: ReadonlySet<string>): Task => ({
  id: task.id,
  name: task.name,
  size: task.size,
  createdAtMs: task.createdAtMs,
  sha256: lacksImage(task, files) ? '0'.repeat(64) : task.sha256,
  fileName: 'outline',
  command: null,
  secrets: task.secrets.length > 0 ? [{ name: 'OUTLINE', size: 0, sealed: null }] : [],
});

const placeholderRun = (index: number): Run => ({
  spec: {
    ...placeholderSpec({ id: `outline-${index}`, taskId: 'outline', timeLimitMs: 1, createdAtMs: 0 }),
    command: 'outline',
  },
  state: 'cancelled',
  assignment: null,
  attempts: 0,
  startedAtMs: null,
  finishedAtMs: 0,
  result: null,
  error: null,
});
