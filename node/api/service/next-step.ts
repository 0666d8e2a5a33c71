/** Chooses the one step that improves a function's cache need, or lets its work get those ways. Pure. */
import { isServer } from '../../../protocols/schema/function.ts';
import type { Profile, Task } from '../../../protocols/schema/task.ts';
import { DEFAULT_TENANT, tenantOf } from '../../../protocols/schema/tenant.ts';
import type { CacheNeed } from '../../../protocols/schema/views.ts';
import { shellLine } from '../../base/lib/shell-quote.ts';
import { whyNotSimulated } from '../../master/profiling/profiler-choice.ts';

/** A benchmark says little about inputs that are more than this many times as large. */
const NEAR_SIZE = 4;

export interface StepFacts {
  /** Null for a worker, which takes no calls and cannot be benchmarked. */
  readonly task: Task | null;
  readonly hasTarget: boolean;
  readonly inputSize: number;
  readonly profiles: readonly Pick<Profile, 'inputSize' | 'unsized'>[];
  /** The limits on ways of the function's tenant and its ancestors. Empty if no node has partitions. */
  readonly quotas: readonly { readonly tenant: string; readonly ways: number }[];
  readonly isEnforced: boolean;
}

function benchmarkStep(task: Task, inputSize: number): string {
  const tenant = tenantOf(task) === DEFAULT_TENANT ? [] : ['--tenant', tenantOf(task)];
  const takesEvent = task.deployment?.handler != null;
  const input = takesEvent ? ['--event', 'JSON'] : [String(inputSize)];
  const line = shellLine(['fsched', 'benchmark', task.name, ...input, ...tenant]);
  const event = ` with its heaviest usual ${isServer(task) ? 'POST body' : 'event'}`;
  return `run "${line}"${takesEvent ? event : ''}, which repeats its side effects`;
}

export function nextStepOf(need: CacheNeed, facts: StepFacts): string | null {
  const { task, hasTarget, inputSize, profiles } = facts;
  const { observed, obstacle, ways } = need;
  const mayNeedLess = observed !== null && ways !== 1;
  // This comes first, because an inflated footprint can also outdate a benchmark, and make a target seem unreachable.
  if (mayNeedLess && observed.hugePages)
    return 'if the program reads its memory sparsely, turn off its transparent huge pages';
  if (task === null) return null;
  const quota = facts.quotas.find((each) => each.ways < (ways ?? 0));
  if (hasTarget && quota !== undefined)
    return `its tenant's quota of ${quota.ways} is below the need: run "fsched tenants set ${quota.tenant} --ways ${ways}"`;
  if (obstacle === 'too-few-samples') return 'send it more calls or runs';
  if (facts.isEnforced || whyNotSimulated(task) === null) {
    const benchmark = benchmarkStep(task, inputSize);
    const isFar = profiles.every((each) => !each.unsized && inputSize > NEAR_SIZE * each.inputSize);
    if (obstacle !== null) return benchmark;
    if (need.benchmarkOutdated) return `to measure it again, ${benchmark}`;
    if (need.source === 'benchmark' && isFar) return `only much smaller inputs were measured: ${benchmark}`;
    if (mayNeedLess && hasTarget) return `it may need fewer ways: ${benchmark}`;
  }
  return need.targetUnreachable ? 'raise --max-slowdown' : null;
}
