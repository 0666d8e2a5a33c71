/** Warnings about what a profile describes. Pure. */
import type { Interference, Obstacle } from '../../../protocols/schema/interference.ts';
import type { ProcessCensus } from '../../../protocols/schema/run.ts';

/**
 * Describes the processes that a profile measured. For example, a pyenv or asdf shim starts some thirty programs
 * before the interpreter, and all of those programs are measured.
 */
export function describeCensus({ count, mostly, share }: ProcessCensus): string {
  const percent = Math.round(share * 100);
  return `${count} processes were measured and added up; most of it (${percent} %) is ${mostly}; to exclude a wrapper, name the interpreter directly in the command`;
}

/** Returns a note if the profile includes start-up or a cold call; null if a warm call of the handler was measured. */
export function describeColdCalls(calls: number | undefined): string | null {
  if (calls === undefined)
    return "the profile includes the runtime's start-up; excluding it needs a Python or Node handler, and resctrl or the one-pass valgrind tool (see fsched doctor)";
  return calls === 1
    ? 'the handler failed when it was called again, so its first call was measured without warm-up'
    : null;
}

export const OBSTACLES: Readonly<Record<Obstacle, string>> = {
  'one-core': 'no second core shares its cache',
  busy: 'the node was busy with other work, so the times of this benchmark support no advice; benchmark again when it is idle',
  'few-calls': 'too few calls were allowed; add --rounds 20, which calls it 81 times',
  'long-calls': 'its calls take too long; benchmark a smaller event',
  'call-failed': 'a repeated call failed or timed out; benchmark an event that can be repeated',
  'no-neighbours': 'the neighbours could not run; they need free memory, and taskset and chrt (util-linux)',
};

/** A benchmark that measured nothing beside neighbours retains the earlier measurement, on which protection depends. */
export function keepMeasured(interference: Interference | undefined, earlier: Interference | undefined) {
  if (interference?.measured || !earlier?.measured) return { interference, note: null };
  const reason = interference?.obstacle ? `: ${OBSTACLES[interference.obstacle]}` : '';
  const note = `the times beside neighbours are from an earlier benchmark, because this one cannot tell${reason}`;
  return { interference: earlier, note };
}
