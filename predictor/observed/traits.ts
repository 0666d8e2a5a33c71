/** What follows from a prediction by footprint: sensitivity, pressure, and whether it refutes other evidence. Pure. */
import { quantileCurve } from '../choose-ways.ts';
import { STREAMING_BYTES_PER_SECOND, slowdownBesideStreams, withoutNoise } from '../interference.ts';
import type { ObservedPrediction, Prediction } from '../types.ts';

/** A needless pause costs less than a missed target, so sensitivity comes from this quantile of the curve. */
const SENSITIVITY_LEVEL = 0.9;
/** The extra time of a program that streams, beside another. No cache holds its data, so its curve is flat. */
const STREAMING_LOSS = 0.4;
/** Less pressure counts as none, so that any number of programs that only compute may run beside a sensitive call. */
const MIN_PRESSURE = 0.05;
/** Other evidence stands unless even the low end of the prediction exceeds it this many times, and by these margins. */
const REFUTED = { factor: 2, pressure: 0.1, slowdown: 0.03 };

const shareOfStreaming = (bytesPerSecond = 0): number =>
  Math.min(1, bytesPerSecond / STREAMING_BYTES_PER_SECOND);

export function observedSensitivity({ curve, traffic }: ObservedPrediction): number {
  const byCache = slowdownBesideStreams(quantileCurve(curve, SENSITIVITY_LEVEL), 1);
  return withoutNoise(Math.max(byCache, 1 + STREAMING_LOSS * shareOfStreaming(traffic.high[0])));
}

export function observedPressure({ traffic, isSmall }: ObservedPrediction): number {
  if (isSmall) return 0;
  const pressure = shareOfStreaming(traffic.high[0]);
  return pressure < MIN_PRESSURE ? 0 : pressure;
}

/** Whether the program is almost certainly much heavier than `pressure`. */
export const refutesPressure = ({ traffic }: ObservedPrediction, pressure: number): boolean =>
  shareOfStreaming(traffic.low[0]) > REFUTED.factor * pressure + REFUTED.pressure;

/** Whether the program almost certainly needs much more cache than `other` allows for. */
export function refutesCurve({ curve }: ObservedPrediction, other: Prediction): boolean {
  const most = quantileCurve(other, 0.95);
  return quantileCurve(curve, 0.05).some(
    (least, at) => least - 1 > REFUTED.factor * ((most[at] ?? least) - 1) + REFUTED.slowdown,
  );
}
