/** Decides how often a benchmark may call a handler beside neighbours. Every call repeats its side effects. Pure. */
import { CONDITIONS } from '../../../protocols/schema/interference.ts';
import type { ProfilerName, Task } from '../../../protocols/schema/task.ts';
import { TRAITS } from '../../llc/profiler-traits.ts';
import { outputsOf } from '../inputs/function-call.ts';
import type { BenchmarkRequest } from '../requests.ts';

/** An execution under a cache profiler calls a handler at most this often. Any other execution calls it once. */
export const CALLS_PER_EXECUTION = 8;
/** The most executions that a simulation usually takes. */
const USUAL_EXECUTIONS = 6;
const USUAL_CALLS = USUAL_EXECUTIONS * CALLS_PER_EXECUTION;

/** What a benchmark has executed so far. */
interface Spent {
  readonly calls: number;
  /** Those with a profiler, at the requested input size. */
  readonly executions: number;
}

/** Calls with files, and plain programs, get a new process every time. */
export const hasWarmCalls = (task: Task, request: Pick<BenchmarkRequest, 'inputs' | 'outputs'>): boolean =>
  task.deployment?.handler != null && (request.inputs ?? []).length + outputsOf(task, request).length === 0;

/** Returns the number of timed calls, which follow one untimed call. Without `rounds`, they are those left over. */
export function trialBudget(
  { executions, rounds }: Pick<BenchmarkRequest, 'executions' | 'rounds'>,
  profiler: ProfilerName,
  spent: Spent,
): number {
  if (rounds !== undefined) return rounds * CONDITIONS.length;
  const { maxExecutions, simulates } = TRAITS[profiler];
  const allowed = executions ?? maxExecutions;
  if (profiler === 'wallclock') return Math.max(1, allowed - spent.calls);
  const left = Math.min(USUAL_CALLS, (allowed - spent.executions) * CALLS_PER_EXECUTION);
  // A simulation that yields the whole curve at once stays within its usual number of calls.
  const isOnePass = simulates && spent.executions === 1;
  return Math.max(0, (isOnePass ? Math.min(left, USUAL_CALLS - spent.calls) : left) - 1);
}
