/** A progress line that is rewritten in place. */
import type { Execution } from './measure.ts';

interface ProgressOptions {
  /** The number of executions. */
  readonly total: number;
}

interface ProgressDependencies {
  readonly write: (text: string) => void;
  /** A monotonic clock, in milliseconds. */
  readonly now: () => number;
}

/**
 * Returns a callback that updates the progress line. The remaining time is estimated from the executions measured so
 * far, ignoring cached results.
 */
export function progressLine({ total }: ProgressOptions, { write, now }: ProgressDependencies) {
  const start = now();
  let done = 0;
  let measured = 0;
  return (execution: Execution, from: 'cache' | 'valgrind'): void => {
    done += 1;
    if (from === 'valgrind') measured += 1;
    if (done < total && (from === 'cache' || measured % 10 !== 0)) return;
    const elapsedSeconds = (now() - start) / 1000;
    const left = measured === 0 ? 0 : (elapsedSeconds / measured) * (total - done);
    const name = `${execution.program.name} ${execution.inputSize}`;
    write(
      `\r\x1b[K${done}/${total} executions, ${duration(elapsedSeconds)}, ${duration(left)} left: ${name}`,
    );
    if (done === total) write('\n');
  };
}

function duration(seconds: number): string {
  const minutes = Math.floor(seconds / 60);
  return `${minutes}:${String(Math.floor(seconds % 60)).padStart(2, '0')} min`;
}
