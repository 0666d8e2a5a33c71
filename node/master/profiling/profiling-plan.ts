/** Which input size of which task is worth a profile that nobody asked for. Pure. */
import type { Run, RunSpec } from '../../../protocols/schema/run.ts';
import type { Profile } from '../../../protocols/schema/task.ts';
import { hasParameters } from '../../state/inputs.ts';
import { compilesAtRunTime, SIMULATED_UNASKED_S } from './profiler-choice.ts';

/** From a size that was measured the model tells others up to so many times larger or smaller. */
const NEAR = 4;

export type Unprofiled = Pick<RunSpec, 'taskId' | 'command' | 'inputSize' | 'timeLimitMs'>;

export interface Known {
  readonly profiles: (taskId: string) => readonly Profile[];
  /** Whether it was tried in vain. */
  readonly hasFailed: (run: Unprofiled) => boolean;
}

/** That of the latest run that succeeded far from all sizes for which its task has a profile; null: there is none. */
export function nextToProfile(runs: Iterable<Run>, { profiles, hasFailed }: Known): Unprofiled | null {
  const found = [...runs].findLast((run) => {
    if (!isRepeatable(run)) return false;
    const known = profiles(run.spec.taskId);
    return isSimulable(run.spec, known) && isFar(run.spec, known) && !hasFailed(run.spec);
  });
  if (found === undefined) return null;
  const { taskId, command, inputSize, timeLimitMs } = found.spec;
  return { taskId, command, inputSize, timeLimitMs };
}

/** Whether a benchmark, which gives the program its input size and nothing else, does the same, and soon. */
function isRepeatable({ spec, state, result }: Run): boolean {
  if (state !== 'succeeded' || spec.purpose !== 'run' || result === null) return false;
  const isQuick = result.executionTimeNs <= SIMULATED_UNASKED_S * 1e9;
  return (
    isQuick &&
    spec.secrets.length === 0 &&
    (spec.inputs ?? spec.sizeGuess) === undefined &&
    saysOnlySize(spec)
  );
}

const saysOnlySize = (spec: RunSpec): boolean =>
  hasParameters(spec, null) || hasParameters(spec, JSON.stringify({ input_size: spec.inputSize }));

/** Somebody cared to measure this program, and not by time alone: that is done to what can't be simulated, or not soon. */
function isSimulable({ command }: RunSpec, known: readonly Profile[]): boolean {
  const profilers = known.filter((profile) => profile.command === command).map(({ profiler }) => profiler);
  return (
    profilers.includes('cachegrind') || (profilers.includes('resctrl') && compilesAtRunTime(command) === null)
  );
}

const isFar = ({ inputSize }: RunSpec, known: readonly Profile[]): boolean =>
  known.every((profile) => inputSize > NEAR * profile.inputSize || NEAR * inputSize < profile.inputSize);
