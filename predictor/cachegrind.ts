/** The caches that Valgrind simulates, and the cost of a miss. The nodes' profiler and the data set use them. Pure. */
import type { ProcessCensus } from '../protocols/schema/run.ts';
import { printable } from '../protocols/schema/text.ts';

export const LINE_BYTES = 64;

/** Cachegrind's total counts for one process. */
export interface CachegrindSummary {
  /** The process's command line. */
  readonly command: string;
  readonly iRefs: number;
  readonly l1Misses: number;
  readonly llMisses: number;
}

/** The cost of a miss in cycles, from "cycle estimation" in the Callgrind manual. */
const L1_MISS_CYCLES = 10;
const LL_MISS_CYCLES = 100;
/** Cycles are converted to seconds at 1 GHz. Only ratios of the results are meaningful. */
export const CYCLES_PER_SECOND = 1e9;

/** The command is truncated to this length for display. */
const MAX_COMMAND_CHARACTERS = 120;

export interface CycleEstimate {
  readonly seconds: number;
  readonly counts: {
    readonly cycles: number;
    readonly iRefs: number;
    readonly l1Misses: number;
    readonly llMisses: number;
  };
}

type Counts = Pick<CachegrindSummary, 'iRefs' | 'l1Misses' | 'llMisses'>;

/** Estimates the total time of all processes of a program. */
export function estimate(summaries: readonly Counts[]): CycleEstimate {
  const sum = (count: (summary: Counts) => number): number =>
    summaries.reduce((total, summary) => total + count(summary), 0);
  const iRefs = sum((summary) => summary.iRefs);
  const l1Misses = sum((summary) => summary.l1Misses);
  const llMisses = sum((summary) => summary.llMisses);
  const cycles = cyclesOf({ iRefs, l1Misses, llMisses });
  return { seconds: cycles / CYCLES_PER_SECOND, counts: { cycles, iRefs, l1Misses, llMisses } };
}

/** Counts the processes and finds the busiest. Returns null for a single process. */
export function censusOf(
  summaries: readonly (Counts & Pick<CachegrindSummary, 'command'>)[],
): ProcessCensus | null {
  if (summaries.length < 2) return null;
  const [most] = summaries.toSorted((a, b) => cyclesOf(b) - cyclesOf(a));
  if (most === undefined) return null;
  const { cycles } = estimate(summaries).counts;
  const share = cycles === 0 ? 0 : cyclesOf(most) / cycles;
  return {
    count: summaries.length,
    mostly: printable(most.command).slice(0, MAX_COMMAND_CHARACTERS) || 'unknown',
    share,
  };
}

const cyclesOf = ({ iRefs, l1Misses, llMisses }: Counts): number =>
  iRefs + L1_MISS_CYCLES * l1Misses + LL_MISS_CYCLES * llMisses;
