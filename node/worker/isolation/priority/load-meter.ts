/** Turns the kernel's totals for one process into its load. Pure. */
import type { Load } from './share-levels.ts';
import type { CpuSample } from './types.ts';

/** Work that computes for this long at a time counts as a whole CPU beside a call, however rare it is. */
const BURST_MS = 20;
/** A process that ran for less of an interval than this has not shown what it wants. */
const MIN_UNPAUSED_SHARE = 0.1;

type Cpus = Pick<Load, 'usedCpus' | 'wantedCpus'>;

export interface Reading extends CpuSample {
  readonly atMs: number;
  readonly pausedMs: number;
}

export class LoadMeter {
  /** The CPUs that the process is expected to use while it has work. */
  busyCpus = 1;
  #wantedCpus = 1;
  #last: Reading;

  constructor(atMs: number) {
    this.#last = { atMs, cpuMs: 0, queuedMs: 0, pausedMs: 0, runnable: Number.POSITIVE_INFINITY };
  }

  /**
   * @param intervalMs the time since the domain's previous measurement; the process may be younger
   * @param jobs the number of calls and runs that the process has had since its previous reading
   */
  measure(now: Reading, intervalMs: number, jobs: number): Cpus {
    const last = this.#last;
    this.#last = now;
    const elapsedMs = Math.max(intervalMs, now.atMs - last.atMs);
    const unpausedMs = elapsedMs - (now.pausedMs - last.pausedMs);
    const cpuMs = Math.max(0, now.cpuMs - last.cpuMs);
    if (unpausedMs >= MIN_UNPAUSED_SHARE * elapsedMs) {
      const wantedMs = cpuMs + now.queuedMs;
      // The wait of a starved thread is in no total yet.
      this.#wantedCpus = Math.max(wantedMs / unpausedMs, Math.min(now.runnable, last.runnable));
      if (jobs > 0) this.busyCpus = Math.max(this.#wantedCpus, Math.min(1, cpuMs / jobs / BURST_MS));
    }
    return { usedCpus: cpuMs / elapsedMs, wantedCpus: this.#wantedCpus };
  }

  /** The load since the previous reading of a process that has ended. */
  finish(cpuMs: number, atMs: number, intervalMs: number): Cpus {
    const usedCpus = Math.max(0, cpuMs - this.#last.cpuMs) / Math.max(intervalMs, atMs - this.#last.atMs);
    return { usedCpus, wantedCpus: usedCpus };
  }
}
