/** Warnings about what a profile describes. Pure. */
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
