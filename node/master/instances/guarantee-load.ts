/**
 * Estimates how many processes of a function compute at once on one domain, each with its own working set. Nodes
 * report only the mean CPUs of each period, which hides a burst of short calls. The variance between periods reveals
 * such bursts. Pure.
 */
import { TICK_MS } from '../../invoke/policy.ts';

/** The weight of older reports decays over this time. */
const MEMORY_MS = 60_000;
/** The safety margin, in standard deviations above the mean, so that the estimate is rarely exceeded. */
const MARGIN = 2;
/** The weight of the latest sample in the mean CPU time of a call. */
const SAMPLE_WEIGHT = 0.2;

export class ComputeLoad {
  /** Exponentially decaying sums over the reporting periods, including periods without a report. */
  #periods = 0;
  #sum = 0;
  #squares = 0;
  #callMs: number | null = null;
  #atMs: number | null = null;

  /**
   * Records a node's report for one period.
   * @param callsMs the CPU times of sampled calls
   */
  add(cpus: number, callsMs: readonly number[], nowMs: number): void {
    const periods = Math.max(1, Math.round((nowMs - (this.#atMs ?? nowMs)) / TICK_MS));
    const fade = Math.exp(-TICK_MS / MEMORY_MS);
    const kept = fade ** periods;
    this.#periods = this.#periods * kept + (1 - kept) / (1 - fade);
    this.#sum = this.#sum * kept + cpus;
    this.#squares = this.#squares * kept + cpus ** 2;
    this.#atMs = nowMs;
    for (const ms of callsMs) this.#callMs = ms + (1 - SAMPLE_WEIGHT) * ((this.#callMs ?? ms) - ms);
  }

  /** The estimated number of processes that compute during a call, including the call's own process. */
  get computing(): number {
    if (this.#sum === 0) return 1;
    const mean = this.#sum / this.#periods;
    const between = Math.max(0, this.#squares / this.#periods - mean ** 2);
    const variance = between / smoothing((this.#callMs || TICK_MS) / TICK_MS);
    // A call is more likely to arrive at a busy moment than at an idle moment. The term variance / mean corrects for
    // that bias.
    return Math.max(1, Math.round(mean + variance / mean + MARGIN * Math.sqrt(variance)));
  }
}

/** The fraction of the variance that survives averaging over a period, for calls that last `length` periods. */
const smoothing = (length: number): number => (length < 1 ? length * (1 - length / 3) : 1 - 1 / (3 * length));
