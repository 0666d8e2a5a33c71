/** Chooses the function versions that a review of the autoscaler looks at. Pure. */
import type { FunctionBudget } from './function-budget.ts';

/** Functions without calls take turns, this many per review, unless their blocks may be needed elsewhere. */
export const IDLE_PER_REVIEW = 50;
/** A function for which a review can do nothing soon is left alone for this long, unless it gets calls or changes. */
export const REST_MS = 5000;

type Budget = Pick<FunctionBudget, 'policy' | 'unfit'> & { readonly outliers: { readonly isEmpty: boolean } };

/**
 * Whether only a distant idle timeout can change the function's blocks. One call at a time needs no second process, and
 * the blocks of such a function take nothing from other work.
 */
const mayRest = ({ policy, unfit, outliers }: Budget, concurrency: number): boolean =>
  unfit.size === 0 &&
  outliers.isEmpty &&
  concurrency <= 1 &&
  !policy.isLimited &&
  !policy.isReserved &&
  policy.minInstances === 0 &&
  policy.idleTimeoutMs >= 10 * REST_MS;

interface Turn {
  readonly atMs: number;
  readonly mayRest: boolean;
  /** The load at the last review. */
  readonly concurrency: number;
}

export class ReviewTurns {
  /** By task id. A function that has had none is absent. */
  readonly #turns = new Map<string, Turn>();
  #awakeUntilMs = Number.NEGATIVE_INFINITY;

  /**
   * @param concurrencyOf returns a function's load, or null if it has no calls
   * @param isUrgent whether every function is due
   */
  due(
    taskIds: Iterable<string>,
    concurrencyOf: (taskId: string) => number | null,
    nowMs: number,
    isUrgent: boolean,
  ): string[] {
    if (isUrgent) return [...taskIds];
    const busy: string[] = [];
    const idle: { readonly taskId: string; readonly sinceMs: number }[] = [];
    for (const taskId of taskIds) {
      const turn = this.#turns.get(taskId);
      const concurrency = concurrencyOf(taskId);
      const rests = turn?.mayRest && nowMs >= this.#awakeUntilMs && nowMs < turn.atMs + REST_MS;
      if (rests && (concurrency ?? 0) <= turn.concurrency) continue;
      if (concurrency !== null) busy.push(taskId);
      else idle.push({ taskId, sinceMs: turn?.atMs ?? 0 });
    }
    const first = idle.sort((a, b) => a.sinceMs - b.sinceMs).slice(0, IDLE_PER_REVIEW);
    return [...busy, ...first.map(({ taskId }) => taskId)];
  }

  noteReview(taskId: string, budget: Budget, concurrency: number, atMs: number): void {
    this.#turns.set(taskId, { atMs, mayRest: mayRest(budget, concurrency), concurrency });
  }

  /** Keeps every function from resting for a while, because some effects of a change follow seconds later. */
  wakeAll(nowMs: number): void {
    this.#awakeUntilMs = nowMs + REST_MS;
  }

  /** Ends the function's rest. It keeps its place among the functions without calls. */
  wake(taskId: string): void {
    const turn = this.#turns.get(taskId);
    if (turn !== undefined) this.#turns.set(taskId, { ...turn, mayRest: false });
  }

  forget(taskId: string): void {
    this.#turns.delete(taskId);
  }
}
