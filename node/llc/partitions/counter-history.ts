/** Tracks the peak and mean of a group's counters over the lifetime of a lease. */
import type { CacheUse, CounterSummary } from '../../../protocols/schema/run.ts';
import type { DomainCounters } from '../resctrl/occupancy.ts';

export class CounterHistory {
  readonly #occupancy = new Summary();
  readonly #total = new Rate();
  readonly #local = new Rate();
  #samples = 0;

  /** Sets the baseline when the first process enters, so that earlier traffic is not attributed to the run. */
  begin(atMs: number, counters: DomainCounters): void {
    this.#total.add(atMs, counters.mbmTotal);
    this.#local.add(atMs, counters.mbmLocal);
  }

  /** Adds a sample that was taken at the monotonic time `atMs`. */
  add(atMs: number, counters: DomainCounters): void {
    this.#samples++;
    if (counters.llcOccupancy !== null) this.#occupancy.add(counters.llcOccupancy, 1);
    this.begin(atMs, counters);
  }

  /** Discards the baseline, because later readings come from another group's counters. */
  restart(): void {
    this.#total.restart();
    this.#local.restart();
  }

  summary(): CacheUse {
    return {
      samples: this.#samples,
      occupancyBytes: this.#occupancy.value(),
      bandwidthBytesPerSecond: this.#total.summary.value(),
      localBandwidthBytesPerSecond: this.#local.summary.value(),
    };
  }
}

class Summary {
  #last = 0;
  #peak = 0;
  #sum = 0;
  #weight = 0;

  add(value: number, weight: number): void {
    this.#last = value;
    this.#peak = Math.max(this.#peak, value);
    this.#sum += value * weight;
    this.#weight += weight;
  }

  value(): CounterSummary | null {
    if (this.#weight === 0) return null;
    return { last: this.#last, peak: this.#peak, mean: this.#sum / this.#weight };
  }
}

/** Bytes per second between readings. A counter that decreases is treated as reset. */
class Rate {
  readonly summary = new Summary();
  #before: { readonly atMs: number; readonly bytes: number } | null = null;

  add(atMs: number, bytes: number | null): void {
    if (bytes === null) return;
    const before = this.#before;
    this.#before = { atMs, bytes };
    if (before === null || bytes < before.bytes || atMs <= before.atMs) return;
    const seconds = (atMs - before.atMs) / 1000;
    this.summary.add((bytes - before.bytes) / seconds, seconds);
  }

  restart(): void {
    this.#before = null;
  }
}
