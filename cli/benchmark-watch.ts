/** Shows the progress of a benchmark by polling its runs. */
import { setTimeout as delay } from 'node:timers/promises';
import type { Run } from '../client/index.ts';
import { mean } from '../protocols/schema/statistics.ts';
import type { ApiClient } from './api-client.ts';
import { formatBytes, plural } from './format.ts';
import { listRuns } from './lookup.ts';
import { drawCurve } from './plot.ts';

const POLL_MS = 400;
/** Each request disturbs calls that are being timed beside neighbours. */
const TRIALS_POLL_MS = 5000;

const isFinished = (run: Run): boolean => run.finished_at !== null;

export interface BenchmarkWatchOptions {
  readonly taskId: string;
  /** The input size to watch. If undefined, the size of the benchmark's first run is used. */
  readonly inputSize: number | undefined;
  /** Called with lines that replace the previous ones. */
  readonly draw: (lines: readonly string[]) => void;
}

export class BenchmarkWatch implements AsyncDisposable {
  readonly #options: BenchmarkWatchOptions;
  readonly #client: ApiClient;
  readonly #over = new AbortController();
  #followed: Promise<void> = Promise.resolve();

  /**
   * Creates a watcher that ignores the runs that already exist. Await this before starting the benchmark, or the
   * benchmark's first run may be ignored too.
   */
  static async begin(client: ApiClient, options: BenchmarkWatchOptions): Promise<BenchmarkWatch> {
    const watch = new BenchmarkWatch(client, options);
    watch.#followed = watch.#follow(new Set((await watch.#list()).map((run) => run.run_id)));
    return watch;
  }

  private constructor(client: ApiClient, options: BenchmarkWatchOptions) {
    this.#client = client;
    this.#options = options;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#over.abort();
    await this.#followed;
    this.#options.draw([]);
  }

  async #follow(earlier: ReadonlySet<string>): Promise<void> {
    while (!this.#over.signal.aborted) {
      const runs = (await this.#list()).filter((run) => !earlier.has(run.run_id));
      if (this.#over.signal.aborted) return;
      const { inputSize = runs.at(-1)?.input_size } = this.#options;
      this.#options.draw(describeProgress(runs.filter((run) => run.input_size === inputSize)));
      await delay(runs[0]?.measure?.trials === undefined ? POLL_MS : TRIALS_POLL_MS, null, {
        signal: this.#over.signal,
      }).catch(() => {});
    }
  }

  /** Lists the task's runs. Returns an empty list on an error, because the benchmark request itself reports errors. */
  async #list(): Promise<readonly Run[]> {
    const { taskId } = this.#options;
    const runs = await listRuns(this.#client, taskId).catch(() => []);
    return runs.filter((run) => run.purpose === 'benchmark');
  }
}

/** Draws the curve measured so far, in at most 80 columns. */
export function describeProgress(runs: readonly Run[]): readonly string[] {
  const measure = runs.find((run) => run.measure !== null)?.measure;
  if (!measure) return ['running the program once without profiling …'];
  if (measure.trials !== undefined) return ['timing warm calls, alone and beside neighbours …'];
  const seconds = new Map<number, number[]>();
  for (const run of runs) {
    // After a fallback to another profiler, the first profiler's points are ignored.
    if (run.measure?.profiler !== measure.profiler || run.measurement === null) continue;
    seconds.set(run.measure.ways, [...(seconds.get(run.measure.ways) ?? []), run.measurement.seconds]);
  }
  const points = [...seconds].map(([ways, samples]) => ({
    ways,
    seconds: mean(samples),
  }));
  const executions = [...seconds.values()].flat().length;
  const at = runs.find((run) => !isFinished(run))?.measure?.ways;
  const now = at === undefined ? '' : `, now at ${plural(at, 'way')}`;
  const most = Math.max(1, ...points.map((point) => point.ways));
  return [
    `profiler ${measure.profiler}, ${formatBytes(measure.way_bytes)} per way: ${plural(executions, 'execution')}${now}`,
    ...drawCurve(points, most),
  ];
}
