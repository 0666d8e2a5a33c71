/**
 * Finds the attempts whose processes wait instead of computing, so that the master can give their CPUs to other work.
 * It reads the kernel's totals of a process tree, which need no cgroup. Deterministic, given a clock.
 */
import type { Cancel, Clock } from '../base/lib/ports.ts';

export const ROUND_MS = 1000;
/** Reading blocks the event loop, so a round reads at most this many waiting attempts, and as many others. */
export const READS_PER_ROUND = 8;
/** An attempt waits if it has wanted a CPU for less than this share of the time since its last reading. */
const MAX_SHARE = 0.05;

export interface CpuDemandSample {
  /** The total time in which the attempt ran, waited for a CPU, or was paused by the node. */
  readonly wantedMs: number;
  /** Whether it wants a CPU now. The kernel adds a wait for a CPU to the total only when the wait ends. */
  readonly isRunnable: boolean;
}

export interface MeasuredAttempt {
  /** Returns null while the attempt cannot be measured. It then counts as computing. */
  sampleCpuDemand(): CpuDemandSample | null;
}

interface Reading {
  readonly atMs: number;
  readonly wantedMs: number;
  readonly isWaiting: boolean;
}

export interface WaitMeterDependencies {
  readonly clock: Pick<Clock, 'after' | 'monotonicMs'>;
  /** Called when an attempt has begun or ceased to wait. */
  readonly onChange: () => void;
}

export class WaitMeter {
  readonly #deps: WaitMeterDependencies;
  /** Oldest first. */
  readonly #readings = new Map<MeasuredAttempt, Reading>();
  #cancelRound: Cancel | null = null;

  constructor(dependencies: WaitMeterDependencies) {
    this.#deps = dependencies;
  }

  watch(attempt: MeasuredAttempt): void {
    this.#readings.set(attempt, { atMs: this.#deps.clock.monotonicMs(), wantedMs: 0, isWaiting: false });
    this.#cancelRound ??= this.#deps.clock.after(ROUND_MS, () => this.#round());
  }

  forget(attempt: MeasuredAttempt): void {
    this.#readings.delete(attempt);
    if (this.#readings.size > 0) return;
    this.#cancelRound?.();
    this.#cancelRound = null;
  }

  isWaiting(attempt: MeasuredAttempt): boolean {
    return this.#readings.get(attempt)?.isWaiting === true;
  }

  #round(): void {
    const { clock, onChange } = this.#deps;
    this.#cancelRound = clock.after(ROUND_MS, () => this.#round());
    const atMs = clock.monotonicMs();
    // A shorter time says little, because the kernel counts in ticks.
    const due = [...this.#readings].filter(([, reading]) => atMs - reading.atMs >= ROUND_MS / 2);
    let hasChanged = false;
    for (const alike of Map.groupBy(due, ([, reading]) => reading.isWaiting).values())
      for (const [attempt, before] of alike.slice(0, READS_PER_ROUND)) {
        const after = readingAfter(before, attempt.sampleCpuDemand(), atMs);
        hasChanged ||= after.isWaiting !== before.isWaiting;
        this.#readings.delete(attempt);
        this.#readings.set(attempt, after);
      }
    if (hasChanged) onChange();
  }
}

function readingAfter(before: Reading, sample: CpuDemandSample | null, atMs: number): Reading {
  if (sample === null) return { ...before, atMs, isWaiting: false };
  const { wantedMs, isRunnable } = sample;
  // The total falls when a busy thread or child process ends, which is no sign of waiting.
  const share = Math.abs(wantedMs - before.wantedMs) / (atMs - before.atMs);
  return { atMs, wantedMs, isWaiting: share < MAX_SHARE && !isRunnable };
}
