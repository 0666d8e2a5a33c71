/** What benchmarks tell of a run's traffic to and from memory. Pure. */
import type { RunSpec } from '../../../protocols/schema/run.ts';
import type { Profile } from '../../../protocols/schema/task.ts';

/**
 * Bytes a second that a run may need to and from memory with `cacheBytes` of cache, as was measured at the nearest input
 * size (by ratio) with so much or the next less: less cache means more misses, so it errs upwards. Null: not known.
 */
export function neededBandwidth(
  profiles: readonly Profile[],
  { command, inputSize }: Pick<RunSpec, 'command' | 'inputSize'>,
  cacheBytes: number,
): number | null {
  const distance = (size: number): number => Math.abs(Math.log(Math.max(1, size) / Math.max(1, inputSize)));
  const known = profiles.flatMap((profile) => {
    if (profile.command !== command) return [];
    const points = profile.points.filter(({ ways }) => ways * profile.wayBytes <= cacheBytes);
    const needed = points.findLast((point) => point.bandwidthBytesPerSecond !== undefined);
    return needed?.bandwidthBytesPerSecond === undefined
      ? []
      : { needed: needed.bandwidthBytesPerSecond, distance: distance(profile.inputSize) };
  });
  const [nearest] = known.toSorted((a, b) => a.distance - b.distance || b.needed - a.needed);
  return nearest?.needed ?? null;
}
