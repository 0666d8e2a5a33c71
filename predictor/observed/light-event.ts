/** Decides whether the event of a benchmark without an input size is far lighter than the live ones. Pure. */
import type { Footprint } from '../../protocols/schema/observation.ts';
import type { Reuse } from '../../protocols/schema/simulation.ts';
import { median } from '../../protocols/schema/statistics.ts';
import type { Profile } from '../../protocols/schema/task.ts';
import { LINE_BYTES } from '../cachegrind.ts';
import { distanceOf } from '../onepass/counts.ts';
import type { MeasuredCurve } from '../types.ts';

const PAGE_BYTES = 4096;
/** Pages overstate sparse access, and an interpreter alone touches a few MiB of them. */
const MEMORY = { perLine: 16, perPage: 2, spareBytes: 8 * 2 ** 20 };
/** A live time includes the round trip to the runtime. */
const TIME = { factor: 2, spareSeconds: 0.002, samples: 8 };

/** For any size of cache, a call touches at most the lines in it and those that it misses. */
function mostLines({ streamed, scattered }: Reuse): number {
  let misses = streamed.first + scattered.first;
  let lines = Number.POSITIVE_INFINITY;
  for (let bucket = Math.max(streamed.hits.length, scattered.hits.length); bucket >= 0; bucket--) {
    misses += (streamed.hits[bucket] ?? 0) + (scattered.hits[bucket] ?? 0);
    lines = Math.min(lines, distanceOf(bucket) + misses);
  }
  return lines;
}

/** Whether live work touches far more memory than the event did. */
export function touchesMore(
  { peakBytes, hasHugePages }: Footprint,
  { reuse, pages = Number.POSITIVE_INFINITY }: Pick<Profile, 'reuse' | 'pages'>,
): boolean {
  const bytes = reuse ? MEMORY.perLine * mostLines(reuse) * LINE_BYTES : MEMORY.perPage * pages * PAGE_BYTES;
  return !hasHugePages && peakBytes > bytes + MEMORY.spareBytes;
}

/** Whether live work with enforced ways takes far longer than the event did with any number of them. */
export function takesLonger(
  curves: readonly Pick<MeasuredCurve, 'profiler' | 'points'>[],
  { profiler, points }: Pick<Profile, 'profiler' | 'points'>,
): boolean {
  const live = curves
    .flatMap((each) => (each.profiler === 'run' ? each.points : []))
    .flatMap((at) => at.seconds);
  if (profiler !== 'resctrl' || live.length < TIME.samples) return false;
  const slowest = Math.max(...points.map(({ seconds }) => median(seconds)));
  return median(live) > TIME.factor * slowest + TIME.spareSeconds;
}
