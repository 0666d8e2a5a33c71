/** What a simulating profiler needs to know about a machine, and what it records about a program. */
import Type from 'typebox';
import { listOf, type Value, whole } from './fields.ts';

const MAX_BUCKETS = 256;

export const Hierarchy = Type.Object(
  {
    l2Bytes: whole({ description: 'Private L2 cache per core; 0 if unknown.' }),
    inclusive: Type.Boolean({ description: 'Whether the last-level cache duplicates the L2.' }),
  },
  { description: 'The simulated caches in front of the last-level cache.' },
);
export type Hierarchy = Value<typeof Hierarchy>;

export const Distances = Type.Object({
  hits: listOf(whole(), MAX_BUCKETS, {
    description: 'Accesses by reuse distance in lines: one bucket each up to 15, then eight per doubling.',
  }),
  first: whole({ description: 'First accesses to a line.' }),
});
export type Distances = Value<typeof Distances>;

export const Reuse = Type.Object(
  { instructions: whole(), streamed: Distances, scattered: Distances },
  {
    description: 'Reuse distances of the sequential and other L1 misses. They give the curve for any cache.',
  },
);
export type Reuse = Value<typeof Reuse>;

export const HandlerCalls = whole({
  minimum: 1,
  description:
    'Handler calls in the process. The figures describe one warm call, or the only call if this is 1.',
});
