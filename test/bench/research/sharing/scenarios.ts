/** The benchmark's scenarios, and the mixes of functions that it draws for them. Pure. */
import type { FunctionCurve } from '../../../../predictor/curves/types.ts';
import { hash, randomFrom } from '../../../../predictor/random.ts';

export interface Scenario {
  readonly functions: number;
  readonly caches: number;
  /** Classes of service of each cache. */
  readonly classes: number;
}

/** A server socket has eight to sixteen classes of service. */
const MANY = 16;

export const SCENARIOS: readonly Scenario[] = [
  { functions: 2, caches: 1, classes: MANY },
  { functions: 4, caches: 1, classes: MANY },
  { functions: 8, caches: 1, classes: MANY },
  { functions: 8, caches: 1, classes: 3 },
  { functions: 12, caches: 1, classes: MANY },
  { functions: 16, caches: 4, classes: MANY },
];

/**
 * Draws mixes of functions, each function at a random input size. A function repeats within a mix only if there are
 * too few distinct functions.
 */
export function mixesOf(
  curves: readonly FunctionCurve[],
  { functions, caches, classes }: Scenario,
  count: number,
  seed: number,
): FunctionCurve[][] {
  const random = randomFrom(hash(seed, `${functions} ${caches} ${classes}`));
  const byName = [...Map.groupBy(curves, ({ name }) => name).values()];
  const pick = <T>(from: readonly T[]): number => Math.floor(random() * from.length);
  return Array.from({ length: count }, () => {
    let left: (readonly FunctionCurve[])[] = [];
    return Array.from({ length: functions }, () => {
      if (left.length === 0) left = [...byName];
      const [own = []] = left.splice(pick(left), 1);
      return own[pick(own)] as FunctionCurve;
    });
  });
}

export function titleOf({ functions, caches, classes }: Scenario): string {
  const on = caches === 1 ? 'one cache' : `${caches} caches`;
  return `${functions} functions on ${on}, ${classes} classes of service`;
}
