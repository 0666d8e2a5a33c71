/**
 * Keeps queued runs away from a replaced version with a volume: it moves them to the version that serves, or fails them.
 * A run that is already on the node is refused there (see `AccessQueue`), and so returns to the queue.
 */
import type { Command } from '../../../protocols/schema/command.ts';
import { fail } from '../../../protocols/schema/outcome.ts';
import type { RunSpec } from '../../../protocols/schema/run.ts';
import type { ProposerDependencies } from '../propose.ts';
import { fieldsAfterMove, redirectionOf } from './serving-version.ts';

/** Runs are moved in batches, so that a long queue does not starve other proposals. */
const BATCH_SIZE = 64;

export interface ReplacedRunsOptions {
  /** The time limit of a function that sets none. */
  readonly timeLimitMs?: number;
}

export class ReplacedRuns {
  readonly #options: ReplacedRunsOptions;
  readonly #deps: ProposerDependencies;
  readonly #due = new Set<string>();
  #isBusy = false;

  constructor(options: ReplacedRunsOptions, dependencies: ProposerDependencies) {
    this.#options = options;
    this.#deps = dependencies;
  }

  /** Why the run must not be placed, or null. Asking starts its move, and asking again repeats one that has failed. */
  holds(spec: RunSpec): string | null {
    const redirection = redirectionOf(spec, this.#deps.stateStore);
    if (redirection === null) return null;
    if (redirection.type !== 'wait') {
      this.#due.add(spec.id);
      void this.#drain();
    }
    return redirection.type === 'move' ? 'it moves to the version that now serves' : redirection.reason;
  }

  async #drain(): Promise<void> {
    if (this.#isBusy) return;
    this.#isBusy = true;
    try {
      // The caller is still updating the queue, which an applied command changes too.
      await Promise.resolve();
      while (this.#due.size > 0) {
        const batch = [...this.#due.values().take(BATCH_SIZE)];
        for (const id of batch) this.#due.delete(id);
        const commands = batch.flatMap((id) => this.#commandFor(id) ?? []);
        await Promise.all(commands.map((command) => this.#deps.propose(command)));
      }
    } finally {
      this.#isBusy = false;
    }
  }

  #commandFor(runId: string): Command | null {
    const { stateStore, clock } = this.#deps;
    const run = stateStore.run(runId);
    const redirection = run?.state === 'queued' ? redirectionOf(run.spec, stateStore) : null;
    if (run === undefined || redirection === null || redirection.type === 'wait') return null;
    const { spec } = run;
    const fields =
      redirection.type === 'move'
        ? fieldsAfterMove(spec, redirection, this.#options.timeLimitMs ?? spec.timeLimitMs, stateStore)
        : fail(redirection.reason);
    if (fields.ok) return { type: 'run-move', runId, fields: fields.value };
    const atMs = Math.max(clock.nowMs(), spec.createdAtMs);
    return { type: 'run-expire', runId, state: 'failed', reason: fields.error, atMs };
  }
}
