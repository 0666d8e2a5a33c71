/**
 * The measurement of a handler beside neighbours: programs on other cores of its LLC domain. A trial is one timed warm
 * call, and a round has one trial in each condition.
 */
import Type from 'typebox';
import { amount, listOf, nullable, oneOf, type Value, whole } from './fields.ts';

/** What the neighbours do during a trial: nothing, compute without memory, fill the cache, or stream through memory. */
export const CONDITIONS = ['alone', 'compute', 'fill', 'stream'] as const;
export type Condition = (typeof CONDITIONS)[number];

/** Fewer rounds give no 95 % confidence interval. */
export const MIN_TRIAL_ROUNDS = 4;
export const MAX_TRIAL_ROUNDS = 200;
const MAX_TRIALS = MAX_TRIAL_ROUNDS * CONDITIONS.length;

export const TrialCount = whole({
  minimum: 1,
  maximum: MAX_TRIALS,
  description: 'Maximum warm calls to time alone and beside neighbours, after one untimed call.',
});

const interval = (description: string) =>
  Type.Object(
    { median: amount(), low: amount(), high: amount() },
    { description: `${description} Low and high bound its 95 % confidence interval.` },
  );
export type Interval = Value<ReturnType<typeof interval>>;

const Obstacle = oneOf(['one-core', 'busy', 'few-calls', 'long-calls', 'call-failed', 'no-neighbours'], {
  description: 'Why the function was not measured beside neighbours.',
});
export type Obstacle = Value<typeof Obstacle>;

export const Interference = Type.Object(
  {
    aloneSeconds: listOf(amount(), MAX_TRIALS, { description: 'Times of warm calls without neighbours.' }),
    cpuShare: nullable(
      amount({ description: 'Time that a call uses or awaits a CPU, divided by its duration.' }),
    ),
    memoryBytes: whole({ description: 'The most memory that the process was seen to use.' }),
    obstacle: nullable(Obstacle),
    measured: nullable(
      Type.Object({
        rounds: whole({ description: 'Calls in each condition.' }),
        neighbours: whole({ description: 'Neighbour processes, each on a core of its own.' }),
        compute: interval('Slowdown beside neighbours that only compute, relative to being alone.'),
        fill: interval('Slowdown beside neighbours that fill the cache, relative to those that compute.'),
        stream: interval('Slowdown beside neighbours that stream, relative to those that compute.'),
        pressure: nullable(
          interval(
            'Effect on the neighbours, from 0 (like computing) to 1 (like streaming). Null if unknown.',
          ),
        ),
      }),
    ),
  },
  { description: 'Real warm calls, alone and beside neighbours. Either obstacle or measured is null.' },
);
export type Interference = Value<typeof Interference>;
