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
    return PROFILERS.filter((name) => this.#find(name).ok);
  }

  /** Returns an instrument for the measurement. A failure says why the profiler is unavailable. */
  instrument(measure: Measure): Outcome<Instrument, string> {
    const found = this.#find(measure.profiler);
    if (found.ok) return succeed(found.value.instrument(measure));
    return fail(`this node can't measure with ${measure.profiler}: ${found.error}`);
  }

  #find(name: ProfilerName): Outcome<Profiler, string> {
    const profiler = this.#usable.find((each) => each.name === name);
    if (profiler === undefined) return fail(this.#missing.get(name) ?? 'the profiler is unknown');
    const reason = profiler.whyUnavailable?.();
    return reason ? fail(reason) : succeed(profiler);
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

/** Times programs inside their cache partitions. It is available only while the node enforces partitions. */
export const resctrlProfiler = (options: { readonly enforces: () => boolean }): Profiler => ({
  name: 'resctrl',
  available: async () => succeed(undefined),
  whyUnavailable: () =>
    options.enforces()
      ? null
      : 'this node does not enforce cache partitions: it needs a CPU with cache allocation and resctrl',
  instrument: ({ warmCalls }) => (warmCalls ? callStopwatch() : stopwatch),
});
