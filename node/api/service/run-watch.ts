/**
 * Waits for runs to finish. It watches the replicated state, so it still works after this node stops being the master.
 */
import { type Answer, type ApiFailure, fail, succeed } from '../../../protocols/schema/outcome.ts';
import { isTerminal, type Run } from '../../../protocols/schema/run.ts';
import type { Cancel, Clock } from '../../base/lib/ports.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';

type Waiter = (failure: ApiFailure | null) => void;

export class RunWatch {
  readonly #stateStore: StateStore;
  readonly #clock: Clock;
  readonly #waiters = new Map<string, Set<Waiter>>();
  readonly #stops: readonly Cancel[];

  constructor(dependencies: { readonly stateStore: StateStore; readonly clock: Clock }) {
    this.#stateStore = dependencies.stateStore;
    this.#clock = dependencies.clock;
    this.#stops = [
      this.#stateStore.onApplied((command) => {
        if (!('runId' in command) || this.#waiters.size === 0) return;
        // A speculative attempt ends with its original run.
        const rival = this.#stateStore.run(command.runId)?.rival?.runId;
        for (const runId of [command.runId, rival])
          if (runId !== undefined && this.#waiters.has(runId)) this.#wake(runId);
      }),
      this.#stateStore.onReplaced(() => {
        for (const runId of [...this.#waiters.keys()]) this.#wake(runId);
      }),
    ];
  }

  /** Fails all waiters. Called when this node has lost contact with the cluster or is stopping. */
  abandon(failure: ApiFailure): void {
    for (const waiters of [...this.#waiters.values()]) for (const waiter of [...waiters]) waiter(failure);
  }

  stop(): void {
    for (const stop of this.#stops) stop();
    this.abandon({
      code: 'UNAVAILABLE',
      message: 'this node is stopping; use another one',
      retryAfterSeconds: 1,
    });
  }

  /**
   * Returns the run when it finishes, or in its current state after `waitMs`. `signal` aborts the wait, not the run.
   */
  async finished(runId: string, signal: AbortSignal, waitMs: number | null = null): Promise<Answer<Run>> {
    const run = this.#stateStore.run(runId);
    if (!run) return fail({ code: 'NOT_FOUND', message: `there is no run ${runId}` });
    if (isTerminal(run) || waitMs === 0) return succeed(run);
    const failure = await this.#wait(runId, signal, waitMs);
    if (failure) return fail(failure);
    return succeed(this.#stateStore.run(runId) ?? run);
  }

  #wait(runId: string, signal: AbortSignal, waitMs: number | null): Promise<ApiFailure | null> {
    return new Promise((resolve) => {
      const done = (failure: ApiFailure | null): void => {
        waiters.delete(done);
        if (waiters.size === 0 && this.#waiters.get(runId) === waiters) this.#waiters.delete(runId);
        signal.removeEventListener('abort', onAbort);
        cancelTimer();
        resolve(failure);
      };
      const onAbort = (): void =>
        done({ code: 'UNAVAILABLE', message: 'the client disconnected; the run continues' });
      const waiters = this.#waiters.get(runId) ?? new Set<Waiter>();
      this.#waiters.set(runId, waiters.add(done));
      const cancelTimer = waitMs === null ? () => {} : this.#clock.after(waitMs, () => done(null));
      signal.addEventListener('abort', onAbort);
      if (signal.aborted) onAbort();
    });
  }

  #wake(runId: string): void {
    const run = this.#stateStore.run(runId);
    if (run && !isTerminal(run)) return;
    for (const waiter of [...(this.#waiters.get(runId) ?? [])]) waiter(null);
  }
}
