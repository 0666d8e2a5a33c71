/** Splits curves into training and test sets for cross-validation. Pure. */
import type { CurveSet, FunctionCurve } from '../../../../predictor/curves/types.ts';
import { hash } from '../../../../predictor/random.ts';

/** What cross-validation holds out. With `sizes`, the function's other input sizes remain in the training set. */
export type LeftOut = 'functions' | 'sizes';

export interface Split {
  readonly train: CurveSet;
  readonly asked: ReadonlySet<FunctionCurve>;
}

/**
 * Returns cross-validation splits. Each curve is tested in exactly one split, and is not in that split's training set.
 * With `functions`, the other curves of the same function are excluded from that training set too.
 * @param folds the number of equally large folds, assigned by a hash of the name. `all` means leave-one-out.
 */
export function splitsOf(set: CurveSet, leftOut: LeftOut, folds: number | 'all', seed: number): Split[] {
  const keyOf = ({ name, inputSize }: FunctionCurve): string =>
    leftOut === 'functions' ? name : `${name},${inputSize}`;
  const groups = [...Map.groupBy(set.curves, keyOf)]
    .map(([key, curves]) => ({ key, curves, order: hash(seed, key) }))
    .sort((left, right) => left.order - right.order || (left.key < right.key ? -1 : 1));
  const count = folds === 'all' ? groups.length : Math.min(folds, groups.length);
  return Array.from({ length: count }, (_, fold) => {
    const asked = new Set(
      groups.filter((_, index) => index % count === fold).flatMap(({ curves }) => curves),
    );
    return { asked, train: { ...set, curves: set.curves.filter((curve) => !asked.has(curve)) } };
  });
}

export const functionsOf = ({ curves }: CurveSet): Set<string> => new Set(curves.map(({ name }) => name));
