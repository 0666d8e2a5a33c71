/** Where the time of sampled direct calls went, and whether they kept their slowdown target. */
import Type from 'typebox';
import { amount, nullable, oneOf, type Value, whole } from './fields.ts';

/** Keeps weighted sums finite, whatever another node sends. */
const MAX_FACTOR = 1e12;
const time = (description: string) => amount({ maximum: MAX_FACTOR, description });

const handlerPhases = {
  cpuWaitMs: time('Waiting for a CPU, or paused by the node.'),
  computeMs: time('Computing, including waits for cache and memory.'),
  ownWaitMs: time("The handler's own waiting: for I/O, timers, locks or other calls in its process."),
  unknownMs: time('Time in the handler that cannot be attributed, as with short-lived or parallel threads.'),
};

/** What the executing node measured of one call. Only the entry node knows the call's whole latency. */
export const CallTiming = Type.Object({
  /** The number of calls for which this one stands: the inverse of its chance of being sampled. */
  weight: amount({ minimum: 1, maximum: MAX_FACTOR }),
  ...handlerPhases,
  mostCpuWaitMs: time('The longest wait for a CPU that the counters allow.'),
  overheadMs: time('The latency that the measurement added.'),
  /** The time in the queues for an instance, a node or a gateway, including a cold start. */
  queuedMs: Type.Optional(amount({ maximum: MAX_FACTOR })),
  /** The start of the call's process. Absent for a process that a gateway has borrowed. */
  startup: Type.Optional(Type.Object({ tookMs: amount(), endedAgoMs: amount() })),
  /** The shortest round trip to the executing node. The entry node adds it to a call that it has sent on. */
  roundTripMs: Type.Optional(amount()),
});
export type CallTiming = Value<typeof CallTiming>;

const FIRST_PHASES = ['queueMs', 'coldStartMs', 'cpuWaitMs', 'computeMs', 'ownWaitMs', 'unknownMs'] as const;
export const PHASES = [...FIRST_PHASES, 'platformMs'] as const;
export const MISS_CAUSES = ['queue', 'cold_start', 'cpu_wait'] as const;
export const VERDICTS = ['kept', 'unknown', ...MISS_CAUSES] as const;
const FIRST_SUMS = ['samples', 'judged', 'calls', ...FIRST_PHASES, ...VERDICTS] as const;
/** Statistics on disk list the sums in this order. */
export const TIMING_SUMS = [...FIRST_SUMS, 'platformMs'] as const;

/**
 * Sums over sampled calls. `judged` counts the samples that had a target. It and `samples` are plain counts, and all
 * other sums are weighted. Older versions omit `platformMs`, and count that time in `queueMs`.
 */
export const TimingSums = Type.Object({
  ...Type.Record(oneOf([...FIRST_SUMS]), amount()).properties,
  platformMs: Type.Optional(amount()),
});
export type TimingSums = Required<Value<typeof TimingSums>>;

export const LatencySplit = Type.Object(
  {
    samples: whole({ description: 'Calls that were measured.' }),
    calls: whole({ description: 'The estimated number of calls for which the samples stand.' }),
    platformMs: Type.Optional(time("The platform's own work and the hop to another node.")),
    queueMs: time('Waiting for a free instance or for a gateway.'),
    coldStartMs: time('Waiting for the process to load.'),
    ...handlerPhases,
  },
  { description: 'The mean latency by phase. Absent without samples.' },
);

const share = (description: string) => amount({ maximum: 1, description });

export const TargetOutcome = Type.Object(
  {
    samples: whole({ description: 'Calls with a target that were measured.' }),
    kept: share('The share of calls that kept their target.'),
    missed: share('The share of calls that missed it.'),
    unknown: share('The share of calls whose wait for a CPU or for a node is too uncertain to tell.'),
    mainCause: nullable(oneOf([...MISS_CAUSES], { description: 'The longest delay of most misses.' })),
  },
  {
    description:
      "An estimate that compares each sampled call's latency with that latency less queue, cold start and waiting for a CPU. The platform overhead, and delays of up to 1 ms, are no miss. It does not see computing that cache contention slowed. Absent without samples of versions with a target.",
  },
);
