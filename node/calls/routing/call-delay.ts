/** The rule that compares nodes for a call: the delay that the call can expect on each. Pure. */

/** A hop to another node takes about this long, including the CPU time that both daemons spend on it. */
export const HOP_MS = 0.5;
/** A call stays on its entry node unless another node has at least this much less work per CPU. */
const LOCAL_PREFERENCE = 0.25;
/** The most that the wait for a process counts. A start usually takes longer, but later calls also gain from it. */
const START_MS = 50;
/** A node without free ways for a protected call counts as this much nearer to full load. It never causes a cold start. */
const LACK_OF_WAYS = 0.9;

export interface TypicalCall {
  readonly durationMs: number;
  /** The share of the duration in which the call runs or waits for a CPU. */
  readonly cpuShare: number;
}

export interface Prospect {
  /** The work of all functions on the node, per CPU. */
  readonly load: number;
  readonly isLocal: boolean;
  /** Whether a loaded process of the function is free. */
  readonly isWarm: boolean;
  /** The function's calls that would exceed the node's capacity for it, as a multiple of that capacity. */
  readonly backlog: number;
  /** Whether the call needs more exclusive cache ways than are free. @default false */
  readonly lacksWays?: boolean;
}

export const cpuMsOf = ({ durationMs, cpuShare }: TypicalCall): number => durationMs * Math.min(1, cpuShare);

/**
 * Load delays only the part of a call that needs a CPU, so very short calls and calls that mostly wait tolerate more of
 * it. A node without a free process counts as at least fully loaded and a hop away, so a warm process with a free CPU
 * always wins over a cold start.
 */
export function delayMs(call: TypicalCall, { load, isLocal, isWarm, backlog, lacksWays }: Prospect): number {
  const cpuMs = cpuMsOf(call);
  const hopMs = Math.max(HOP_MS, LOCAL_PREFERENCE * cpuMs);
  const loadMs = (lacksWays ? load + LACK_OF_WAYS * Math.max(0, 1 - load) : load) * cpuMs;
  const waitMs = isWarm ? loadMs : hopMs + Math.max(cpuMs, loadMs + Math.min(START_MS, call.durationMs));
  return waitMs + backlog * call.durationMs + (isLocal ? 0 : hopMs);
}
