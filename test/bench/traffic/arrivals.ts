/** Seeded schedules of calls. The same seed gives the same calls to every build. */
import type { Prng } from '../../model/simulation/prng.ts';
import type { Arrival } from './calls.ts';

type Request = Omit<Arrival, 'atMs'>;

export const byTime = (arrivals: readonly Arrival[]): Arrival[] =>
  arrivals.toSorted((left, right) => left.atMs - right.atMs);

/** Returns the arrival times of a Poisson process. */
export function poisson(random: Prng, perSecond: number, durationMs: number): number[] {
  const gapMs = (): number => (-Math.log(1 - random.next()) * 1000) / perSecond;
  const moments: number[] = [];
  for (let atMs = gapMs(); atMs < durationMs; atMs += gapMs()) moments.push(atMs);
  return moments;
}

/**
 * Repeats each request after uniformly distributed pauses. The first call of each request comes within the shortest
 * pause.
 */
export function periodic(
  random: Prng,
  requests: readonly Request[],
  [shortestMs, longestMs]: readonly [number, number],
  durationMs: number,
): Arrival[] {
  const arrivals: Arrival[] = [];
  for (const request of requests) {
    let atMs = random.next() * Math.min(shortestMs, durationMs);
    for (; atMs < durationMs; atMs += random.between(shortestMs, longestMs))
      arrivals.push({ ...request, atMs });
  }
  return byTime(arrivals);
}
