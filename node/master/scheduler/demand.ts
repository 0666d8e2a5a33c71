/** What the scheduler places: a request for CPUs, memory and cache ways, made for a run or a block. */
import type { CacheGeometry } from '../../../predictor/types.ts';
import type { BuildStep } from '../../../protocols/schema/function.ts';
import type { Run, RunChoice, RunSpec } from '../../../protocols/schema/run.ts';
import type { RunOptions } from '../../../protocols/schema/run-options.ts';
import { parseOccurrenceKey } from '../../../protocols/schema/schedule.ts';
import type { Measure } from '../../../protocols/schema/task.ts';
import type { NodeId } from '../../cluster/consensus/types.ts';
import type { CpuDemand } from '../../cluster/state/cpus.ts';
import { TRAITS } from '../../llc/profiler-traits.ts';

export interface WayRange {
  readonly wanted: number;
  /** The fewest cache ways that the demand accepts when cache is scarce. */
  readonly least: number;
}

/** The measured resources that a run reserves instead of a whole CPU, if its handler mostly waits. */
export interface MeasuredNeed {
  readonly cpus: number;
  /** The measured memory to reserve. It is 0 if the run already requests memory explicitly. */
  readonly memoryBytes: number;
}

/** The part of a demand that the offer index reads. */
export interface WayDemand extends CpuDemand {
  /** The number of cache ways requested. A domain with fewer ways in total grants all of them. */
  readonly ways: number;
  /** How `ways` was chosen. When ways are scarce, `choice.needed` is enough. */
  readonly choice?: RunChoice | null;
  /** Replaces `ways` and `choice.needed` for a given cache; see `sizing.ts`. */
  readonly waysFor?: (cache: CacheGeometry) => WayRange;
  /** False if the demand gains nothing from cache and belongs in the shared pool. */
  readonly sensitive: boolean;
  /** Marks a best-effort demand, which shares its cache ways when there are too few for all runs. */
  readonly yields?: true;
  readonly pinnedTo: { readonly node: NodeId; readonly domain: number } | null;
  /** How the run is profiled, if at all. Some profilers need a domain to themselves. */
  readonly measure: Measure | null;
}

/** Whether the demand can start without cache ways of its own. */
export const isBestEffort = ({ yields, sensitive }: Pick<WayDemand, 'yields' | 'sensitive'>): boolean =>
  yields === true || !sensitive;

interface History {
  /** Nodes on which the run was already tried. */
  readonly unfit?: readonly NodeId[];
  /** Nodes that died soon after the run started on them. */
  readonly deaths?: readonly NodeId[];
}

export interface Demand extends WayDemand, RunOptions, History, Pick<RunSpec, 'asyncEvent' | 'untrusted'> {
  /** The id of the run or of the budget block. It is unique across both kinds. */
  readonly id: string;
  readonly purpose: 'run' | 'instance' | 'benchmark' | 'build' | 'release' | 'exec';
  readonly tenant?: string;
  readonly idempotencyKey?: string | null;
  readonly taskId: string;
  readonly command: string;
  readonly inputSize: number;
  /** Present if `inputSize` is a guess. A guessed size is not used to select a measured curve. */
  readonly sizeGuess?: { readonly field: string | null };
  readonly build?: BuildStep;
  /** The measured CPU and memory need, which `sizing.ts` sets for the duration of one placement decision. */
  readonly measured?: MeasuredNeed;
  /** The nodes on which earlier attempts of the run failed, once for each attempt. */
  readonly failedOn?: readonly NodeId[];
  /** Set by a caller that applies the function's ejections itself. */
  readonly ignoresEjections?: true;
  readonly createdAtMs: number;
}

/**
 * Whether the demand is a run with a slowdown target. Such a run's cache ways are chosen from its slowdown curve, or
 * from the largest benchmarked size.
 */
export const isGuaranteedRun = (demand: Demand): boolean =>
  demand.purpose === 'run' && !isBestEffort(demand) && (demand.choice ?? demand.sizeGuess) !== undefined;

/** The id of the schedule that created the run; null for other work. */
export const scheduleIdOf = ({ idempotencyKey }: Pick<Demand, 'idempotencyKey'>): string | null =>
  idempotencyKey ? (parseOccurrenceKey(idempotencyKey)?.scheduleId ?? null) : null;

/** Whether the demand is a command or a scheduled run, with neither an explicit CPU reservation nor a guarantee. */
export function mayWaiveCpu(demand: Demand): boolean {
  if (demand.needs?.cpus !== undefined || !isBestEffort(demand)) return false;
  return demand.purpose === 'exec' || demand.purpose === 'release' || scheduleIdOf(demand) !== null;
}

/**
 * Whether the demand is a build, or the simulation of a requested benchmark. Both can take minutes, and their results
 * do not depend on their speed. Background profiling, which has an idempotency key, ends as soon as a run is queued.
 */
export function isBackground({ purpose, measure, needs, idempotencyKey }: Demand): boolean {
  if (purpose === 'build') return true;
  return (
    measure !== null && TRAITS[measure.profiler].simulates && needs?.cpus === undefined && !idempotencyKey
  );
}

/** A queue entry. A run record already has this shape, so planning copies nothing. */
export interface Queued extends History, Pick<Run, 'earlierAttempts'> {
  readonly spec: Demand;
}

export function demandOf({ spec, unfit, deaths, earlierAttempts }: Queued): Demand {
  if ((unfit ?? deaths ?? earlierAttempts) === undefined) return spec;
  const failedOn = earlierAttempts?.flatMap(({ state, node }) => (state === 'lost' ? [] : node));
  return { ...spec, ...(unfit && { unfit }), ...(deaths && { deaths }), ...(failedOn && { failedOn }) };
}
