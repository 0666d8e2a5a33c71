/**
 * Limits how many processes of a tenant load on an LLC domain at the same time. When hundreds of functions start at
 * once, they then become ready one after another instead of all at the end, none exceeds its load time limit because
 * of the others, and loaded functions and the daemon still get CPU time.
 */
import type { Cancel, Clock } from '../../base/lib/ports.ts';
import type { ResidentProcess } from '../process/process-port.ts';
import type { Workload } from '../workload.ts';

/** How many processes may load at the same time, per CPU. More would only delay each other. */
export const LOADING_PER_CPU = 2;
const CHECK_MS = 50;
/** A process that takes longer than this to load stops holding up the others. */
const MAX_TURN_MS = 2000;

interface Loading {
  readonly workload: Workload;
  readonly cpus: readonly number[];
  readonly resident: ResidentProcess | null;
}

interface Waiting {
  readonly sinceMs: number;
  readonly countQueued: () => number;
  readonly resolve: () => void;
}

interface Queue {
  readonly waiting: Map<Loading, Waiting>;
  readonly loading: Map<Loading, Cancel>;
}

/** Functions with a slowdown target have a queue of their own, so they never wait behind the tenant's others. */
const keyOf = ({ workload }: Loading): string =>
  `${workload.policy.tenant?.name} ${workload.domain} ${workload.policy.maxSlowdown !== undefined}`;

export class LoadGate {
  readonly #clock: Clock;
  readonly #queues = new Map<string, Queue>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Resolves when the process may load, or when it has left. */
  enter(process: Loading, countQueued: () => number = () => 1): Promise<void> {
    const queue = this.#queues.get(keyOf(process)) ?? { waiting: new Map(), loading: new Map() };
    this.#queues.set(keyOf(process), queue);
    return new Promise((resolve) => {
      queue.waiting.set(process, { sinceMs: this.#clock.monotonicMs(), countQueued, resolve });
      this.#admitNext(queue, process);
    });
  }

  /** Call this when the process has loaded or is killed. Further calls do nothing. */
  leave(process: Loading): void {
    const queue = this.#queues.get(keyOf(process));
    if (queue === undefined) return;
    queue.waiting.get(process)?.resolve();
    queue.waiting.delete(process);
    queue.loading.get(process)?.();
    queue.loading.delete(process);
    this.#admitNext(queue, process);
    if (queue.loading.size === 0) this.#queues.delete(keyOf(process));
  }

  /** Admits the process whose calls have waited longest in total. A busy function goes first, but cannot starve others. */
  #admitNext({ waiting, loading }: Queue, { cpus }: Loading): void {
    if (loading.size >= LOADING_PER_CPU * Math.max(1, cpus.length)) return;
    const nowMs = this.#clock.monotonicMs();
    let best: { readonly process: Loading; readonly waitedMs: number } | undefined;
    for (const [process, { sinceMs, countQueued }] of waiting) {
      const waitedMs = (nowMs - sinceMs) * Math.max(1, countQueued());
      if (best === undefined || waitedMs > best.waitedMs) best = { process, waitedMs };
    }
    if (best === undefined) return;
    waiting.get(best.process)?.resolve();
    waiting.delete(best.process);
    loading.set(best.process, this.#watch(best.process));
  }

  /** Ends the turn of a process that mostly waits, for example for the network, or that loads for too long. */
  #watch(process: Loading): Cancel {
    const sinceMs = this.#clock.monotonicMs();
    let runnableMs = Number.NEGATIVE_INFINITY;
    return this.#clock.every(CHECK_MS, () => {
      if (this.#clock.monotonicMs() - sinceMs >= MAX_TURN_MS) return this.leave(process);
      if (process.resident === null) return;
      const before = runnableMs;
      const sample = process.resident.sample();
      runnableMs =
        sample === null ? 0 : sample.cpuMs + sample.queuedMs + (process.resident.priority?.pausedMs ?? 0);
      if (sample === null || (!sample.isRunnable && runnableMs - before < CHECK_MS / 2)) this.leave(process);
    });
  }
}
