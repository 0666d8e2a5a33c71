/** The profilers that are available on this node. */

import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { type Measure, PROFILERS, type ProfilerName } from '../../../protocols/schema/task.ts';
import type { Logger } from '../../base/lib/ports.ts';
import type { Instrument, Profiler } from '../process/instrument.ts';
import { callStopwatch } from './warm-calls.ts';

export class ProfilerSet {
  readonly #profilers: readonly Profiler[];
  readonly #logger: Logger;
  #usable: readonly Profiler[] = [];
  #missing: ReadonlyMap<ProfilerName, string> = new Map();

  constructor(profilers: readonly Profiler[], dependencies: { readonly logger: Logger }) {
    this.#profilers = profilers;
    this.#logger = dependencies.logger;
  }

  /** Detects which profilers work here. */
  async start(): Promise<void> {
    const verdicts = await Promise.all(
      this.#profilers.map(async (profiler) => ({ profiler, verdict: await profiler.available() })),
    );
    this.#usable = verdicts.filter(({ verdict }) => verdict.ok).map(({ profiler }) => profiler);
    this.#missing = new Map(
      verdicts.flatMap(({ profiler: { name }, verdict }) => (verdict.ok ? [] : [[name, verdict.error]])),
    );
    for (const [profiler, reason] of this.#missing)
      this.#logger.debug({ profiler, reason }, 'no such profiler');
  }

  /** The names of the usable profilers, best first. */
  names(): ProfilerName[] {
    return PROFILERS.filter((name) => this.#usable.some((profiler) => profiler.name === name));
  }

  /** Returns an instrument for the measurement. A failure says why the profiler is unavailable. */
  instrument(measure: Measure): Outcome<Instrument, string> {
    const profiler = this.#usable.find(({ name }) => name === measure.profiler);
    if (profiler !== undefined) return succeed(profiler.instrument(measure));
    return fail(
      `this node can't measure with ${measure.profiler}: ${this.#missing.get(measure.profiler) ?? 'the profiler is unknown'}`,
    );
  }
}

const stopwatch: Instrument = {
  wrap: async (command) => command,
  collect: async () => undefined,
  reading: (executionTimeNs) => succeed({ seconds: executionTimeNs / 1e9, counts: null, processes: null }),
};

/** Measures wall-clock time without a cache partition, so it shows nothing about sensitivity to the cache. */
export const wallclockProfiler: Profiler = {
  name: 'wallclock',
  available: async () => succeed(undefined),
  instrument: () => stopwatch,
};

/** Times programs inside their cache partitions. It is available only on nodes that enforce partitions. */
export const resctrlProfiler = (options: { readonly enforces: () => boolean }): Profiler => ({
  name: 'resctrl',
  available: async () =>
    options.enforces()
      ? succeed(undefined)
      : fail('this node does not enforce cache partitions: it needs a CPU with cache allocation and resctrl'),
  instrument: ({ warmCalls }) => (warmCalls ? callStopwatch() : stopwatch),
});
