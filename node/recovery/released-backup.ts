/**
 * The outline of the state that lets the command lines of releases 6155459 and b2ef38a6 save a backup.
 *
 * They verify a download by decoding its snapshot, and report any row or value of feature level 4 as corruption. They
 * treat file parts as opaque. So their backup carries the real snapshot in file parts (see `backup-file.ts`), and in
 * its place this outline, which has just enough for the summary that they print: task names, gaps and the number of
 * runs. Only fields of release 6155459 may appear here.
 */
import { runCount } from '../../protocols/schema/archive.ts';
import type { Run } from '../../protocols/schema/run.ts';
import type { Task } from '../../protocols/schema/task.ts';
import { encodeRows, type Row } from '../state/snapshot.ts';
import type { StateStore } from '../state/state-store.ts';

/** Above this, archived runs are counted by their segments, which release 6155459 cannot decode. */
const MAX_OUTLINED_RUNS = 50_000;

/** Captures the state now. The result encodes it once it is known which blobs the backup contains. */
export function outlineOf(stateStore: StateStore): (files: ReadonlySet<string>) => Iterable<Uint8Array> {
  const tasks = stateStore.tasks();
  const segments = [...stateStore.archive.segments];
  const inMemory = [...stateStore.runs()].length;
  const total = inMemory + stateStore.archive.runCount;
  return (files) => {
    // A missing segment needs its row, so that the command reports the gap.
    const listed = segments.filter(({ sha256 }) => total > MAX_OUTLINED_RUNS || !files.has(sha256));
    const runs = listed.reduce((left, segment) => left - runCount(segment), total);
    return encodeRows([
      ...tasks.map((task): Row => ({ type: 'task', task: outlineTask(task) })),
      ...Array.from({ length: runs }, (_, index): Row => ({ type: 'run', run: placeholderRun(index) })),
      ...listed.map((segment): Row => ({ type: 'segment', segment: { ...segment, listed: [] } })),
    ]);
  };
}

const outlineTask = ({ id, name, sha256, size, createdAtMs, secrets }: Task): Task => ({
  ...{ id, name, sha256, size, createdAtMs },
  fileName: 'outline',
  command: null,
  secrets: secrets.length > 0 ? [{ name: 'OUTLINE', size: 0, sealed: null }] : [],
});

const placeholderRun = (index: number): Run => ({
  spec: {
    id: `outline-${index}`,
    taskId: 'outline',
    command: 'outline',
    inputSize: 0,
    parameters: null,
    droppedParameters: null,
    secrets: [],
    purpose: 'run',
    mode: 'INOP',
    ways: 1,
    choice: null,
    pinnedTo: null,
    sensitive: false,
    measure: null,
    timeLimitMs: 1,
    idempotencyKey: null,
    createdAtMs: 0,
  },
  state: 'cancelled',
  assignment: null,
  attempts: 0,
  startedAtMs: null,
  finishedAtMs: 0,
  result: null,
  error: null,
});
