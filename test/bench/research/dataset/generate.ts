/** Executes functions once at each of their input sizes, in parallel. */
import { type Counts, type Execution, type MeasureOptions, measure } from './measure.ts';
import type { MeasuredCache } from './measured-cache.ts';

export interface GenerateOptions extends MeasureOptions {
  readonly jobs: number;
}

export interface GenerateDependencies {
  readonly cache: MeasuredCache;
  /** Called after each execution. */
  readonly progress: (execution: Execution, from: 'cache' | 'valgrind') => void;
}

export interface Measured extends Execution {
  readonly counts: Counts;
}

/** Returns the results in the order of `executions`. @throws the first error, after aborting the other executions */
export async function generate(
  executions: readonly Execution[],
  options: GenerateOptions,
  { cache, progress }: GenerateDependencies,
): Promise<Measured[]> {
  const { jobs, signal } = options;
  const measured = new Map<Execution, Counts>();
  const failure = new AbortController();
  const either = AbortSignal.any([signal, failure.signal]);
  const queue = executions.values();
  const worker = async (): Promise<void> => {
    // All workers share one iterator, so each execution is taken once.
    for (const execution of queue) {
      either.throwIfAborted();
      const known = await cache.read(execution);
      const counts = known ?? (await measure(execution, { ...options, signal: either }));
      if (known === null) await cache.write(execution, counts);
      measured.set(execution, counts);
      progress(execution, known === null ? 'valgrind' : 'cache');
    }
  };
  const workers = Array.from({ length: jobs }, () =>
    worker().catch((error: unknown) => {
      failure.abort(error);
      throw error;
    }),
  );
  const outcomes = await Promise.allSettled(workers);
  signal.throwIfAborted();
  if (outcomes.some(({ status }) => status === 'rejected')) throw failure.signal.reason;
  return executions.flatMap((execution) => {
    const counts = measured.get(execution);
    return counts === undefined ? [] : [{ ...execution, counts }];
  });
}
