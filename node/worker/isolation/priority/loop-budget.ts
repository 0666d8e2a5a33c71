/** Divides a share of the event loop's time among the periodic tasks of all LLC domains. Pure. */

export class LoopBudget {
  readonly #share: number;
  /** The share of the time that each task takes. */
  readonly #shares = new Map<object, number>();

  constructor(share: number) {
    this.#share = share;
  }

  /**
   * Returns the interval at which a task may run. It gets what the others leave, and at least an equal part, so that a
   * costly domain does not slow a cheap one.
   */
  intervalOf(task: object, costMs: number, wantedMs: number): number {
    this.#shares.set(task, 0);
    let left = this.#share;
    for (const share of this.#shares.values()) left -= share;
    const intervalMs = Math.max(wantedMs, costMs / Math.max(left, this.#share / this.#shares.size));
    this.#shares.set(task, costMs / intervalMs);
    return intervalMs;
  }

  /** Call this when a task stops repeating. */
  release(task: object): void {
    this.#shares.delete(task);
  }
}

/** The budgets of one node, for measuring its processes and for checking whether calls compute. */
export const loopBudgets = () => ({ ticks: new LoopBudget(0.03), polls: new LoopBudget(0.15) });
export type LoopBudgets = ReturnType<typeof loopBudgets>;
