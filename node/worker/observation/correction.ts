/** Corrects the predictions that a run was dispatched with, from what its node has observed since. Pure. */
import { observedPressure, refutesPressure } from '../../../predictor/observed/traits.ts';
import type { ObservedPrediction } from '../../../predictor/types.ts';
import type { Footprint } from '../../../protocols/schema/observation.ts';
import type { PriorityPolicy } from '../isolation/priority/types.ts';

export function correctedPolicy(
  policy: PriorityPolicy,
  { isPartial, hasUnseen }: Pick<Footprint, 'isPartial' | 'hasUnseen'>,
  observed: ObservedPrediction,
): PriorityPolicy {
  const { pressure, ...unknown } = policy;
  if (isPartial || (pressure !== undefined && !refutesPressure(observed, pressure))) return policy;
  const bandwidthBytesPerSecond = observed.traffic.median[0] ?? 0;
  return { ...unknown, bandwidthBytesPerSecond, ...(!hasUnseen && { pressure: observedPressure(observed) }) };
}
