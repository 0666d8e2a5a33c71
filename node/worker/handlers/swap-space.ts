/** Decides whether an idle process that must give up its memory is paged out or stopped, and shares the swap. */
import type { Clock } from '../../base/lib/ports.ts';
import type { Swap } from '../../base/os/swap.ts';
import type { Executor } from '../process/executor.ts';
import { EVICTED } from '../process/faults.ts';
import type { Families } from './families.ts';
import type { HandlerProcess } from './handler-process.ts';
import { ScarceResource } from './scarce-resource.ts';

/** Fractions of the swap. Below the first, paged processes are stopped. The second is never filled. */
const SPARE_SHARE = 0.1;
const MIN_FREE_SHARE = 0.05;
/** While memory is needed, a process is stopped if its page-out takes longer. */
const PATIENCE_MS = 10_000;
/** How long a version is stopped instead of paged, once its wakes were slower than its start. */
const SLOW_WAKES_MS = 3_600_000;

interface SwapDependencies {
  readonly processes: () => Iterable<HandlerProcess>;
  readonly executor: Pick<Executor, 'readSwap'>;
  readonly families: Families;
  readonly clock: Clock;
}

/** Secrets must not reach a disk unencrypted. */
const mayUse = (swap: Swap | null | undefined, { workload }: HandlerProcess): swap is Swap =>
  swap != null && !(swap.isPlain && workload.process.secrets.length > 0);

export class SwapSpace {
  readonly #deps: SwapDependencies;
  readonly #swap: ScarceResource<HandlerProcess>;
  readonly #leaving = new Map<HandlerProcess, { readonly sinceMs: number; readonly bytes: number }>();
  /** When each version may be paged again. The verdict must outlive the process that it stops. */
  readonly #slowUntilMs = new Map<string, number>();
  /** As of the last sweep. */
  #lastSwap: Swap | null = null;

  constructor(dependencies: SwapDependencies) {
    const { processes, families, clock } = dependencies;
    this.#deps = dependencies;
    const holders = () =>
      [...processes()].flatMap((process) => {
        const { state, swappedBytes: size = 0 } = process.resident?.paging ?? {};
        const path = families.get(process.workload)?.path ?? [];
        return size > 0 && state !== 'leaving' ? { process, path, size, isSpared: this.spares(process) } : [];
      });
    this.#swap = new ScarceResource({ holders, clock });
  }

  get hasBeenFull(): boolean {
    return this.#swap.hasStopped;
  }

  /** Whether the process gives way after its tenant's others, because its owner has asked for prompt calls. */
  spares(process: HandlerProcess): boolean {
    const { policy } = process.workload;
    const hasTarget = (policy.maxSlowdown ?? policy.guaranteedWays) !== undefined;
    return mayUse(this.#lastSwap, process) && (hasTarget || policy.scaling.minInstances > 0);
  }

  /** Begins to page an idle process out. Returns false if it must be stopped instead. */
  take(process: HandlerProcess): boolean {
    const { executor, families, clock } = this.#deps;
    if (!process.mayPageOut || this.#wakesSlowly(process)) return false;
    const swap = executor.readSwap?.();
    if (!mayUse(swap, process)) return false;
    const bytes = families.memoryOf(process);
    const neededBytes = this.#leaving.values().reduce((sum, each) => sum + each.bytes, bytes);
    if (swap.freeBytes - neededBytes < swap.totalBytes * MIN_FREE_SHARE) return false;
    const leaving = { sinceMs: clock.monotonicMs(), bytes };
    this.#leaving.set(process, leaving);
    void process.pageOut().then((isDone) => {
      if (this.#leaving.get(process) === leaving) this.#leaving.delete(process);
      if (!isDone && process.isIdle) process.stop(EVICTED);
    });
    return true;
  }

  /** Stops the processes that are still waiting for a slow swap device. Call this while memory is needed. */
  hurry(): void {
    const nowMs = this.#deps.clock.monotonicMs();
    for (const [process, { sinceMs }] of this.#leaving)
      if (nowMs - sinceMs >= PATIENCE_MS && process.resident?.paging?.state === 'leaving')
        process.stop(EVICTED);
  }

  /** Stops paged processes, in fair-share order, while swap is short. */
  sweep(): void {
    const { executor, processes, clock } = this.#deps;
    const swap = executor.readSwap?.();
    this.#lastSwap = swap ?? null;
    // A process that was paged out may use swap again by itself, and plain swap may have been added since.
    for (const process of processes())
      if (process.workload.process.secrets.length > 0 && !mayUse(swap, process))
        process.resident?.paging?.forbid();
    for (const [taskId, untilMs] of this.#slowUntilMs)
      if (untilMs <= clock.monotonicMs()) this.#slowUntilMs.delete(taskId);
    if (!swap) return;
    let missingBytes = swap.totalBytes * SPARE_SHARE - swap.freeBytes;
    for (const { takesWork, resident } of processes())
      if (!takesWork) missingBytes -= resident?.paging?.swappedBytes ?? 0;
    if (missingBytes > 0) this.#swap.shed(missingBytes, false);
  }

  /** One slow wake proves little: the first has no prefetch, and any may meet a busy disk. */
  #wakesSlowly({ workload, resident }: HandlerProcess): boolean {
    const { families, clock } = this.#deps;
    const wakesMs = resident?.paging?.recentWakesMs ?? [];
    const startMs = families.get(workload)?.meter.estimate.startMs ?? 0;
    if (wakesMs.length > 1 && Math.min(...wakesMs) > startMs)
      this.#slowUntilMs.set(workload.taskId, clock.monotonicMs() + SLOW_WAKES_MS);
    return this.#slowUntilMs.has(workload.taskId);
  }
}
