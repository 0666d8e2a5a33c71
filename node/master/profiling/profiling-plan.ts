/** Chooses the task and input size to profile in the background. Pure. */
import type { Run, RunSpec } from '../../../protocols/schema/run.ts';
import type { Profile } from '../../../protocols/schema/task.ts';
import { hasParameters } from '../../cluster/state/inputs.ts';
import { compilesAtRunTime, MAX_AUTO_SIMULATION_S } from './profiler-choice.ts';

/** The model extrapolates well from a measured size to sizes within this factor. */
const NEAR_FACTOR = 4;

export type Unprofiled = Pick<RunSpec, 'taskId' | 'command' | 'inputSize' | 'timeLimitMs' | 'untrusted'>;

export interface ProfilingHistory {
  readonly profiles: (taskId: string) => readonly Profile[];
  /** Whether profiling this size has already failed. */
  readonly hasFailed: (run: Unprofiled) => boolean;
}

/** The latest successful run whose size is far from every profile of its task; null if there is none. */
export function nextToProfile(
  runs: Iterable<Run>,
  { profiles, hasFailed }: ProfilingHistory,
): Unprofiled | null {
  const found = [...runs].findLast((run) => {
    if (!isRepeatable(run)) return false;
    const known = profiles(run.spec.taskId);
    return isSimulable(run.spec, known) && isFar(run.spec, known) && !hasFailed(run.spec);
  });
  if (found === undefined) return null;
  const { taskId, command, inputSize, timeLimitMs, untrusted } = found.spec;
  return { taskId, command, inputSize, timeLimitMs, ...(untrusted && { untrusted }) };
}

/** Whether the run was short and a benchmark would reproduce it. A benchmark passes only the input size. */
function isRepeatable({ spec, state, result }: Run): boolean {
  if (state !== 'succeeded' || spec.purpose !== 'run' || result === null) return false;
  const isQuick = result.executionTimeNs <= MAX_AUTO_SIMULATION_S * 1e9;
  return (
    isQuick && spec.secrets.length === 0 && (spec.inputs ?? spec.sizeGuess) === undefined && hasOnlySize(spec)
  );
}

const hasOnlySize = (spec: RunSpec): boolean =>
  hasParameters(spec, null) || hasParameters(spec, JSON.stringify({ input_size: spec.inputSize }));

/**
 * Whether this program was benchmarked with a profiler that measures cache effects. If a program was only timed, its
 * simulation is impossible or would take too long.
 */
function isSimulable({ command }: RunSpec, known: readonly Profile[]): boolean {
  const profilers = known.filter((profile) => profile.command === command).map(({ profiler }) => profiler);
  return (
    profilers.includes('cachegrind') || (profilers.includes('resctrl') && compilesAtRunTime(command) === null)
  );
}

const isFar = ({ inputSize }: RunSpec, known: readonly Profile[]): boolean =>
  known.every(
    (profile) => inputSize > NEAR_FACTOR * profile.inputSize || NEAR_FACTOR * inputSize < profile.inputSize,
  );
