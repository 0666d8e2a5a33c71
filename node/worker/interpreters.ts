/** Tracks which interpreters this node lacks, so that the master knows without first trying a run here. */
import type { Cancel, Clock } from '../base/lib/ports.ts';
import { resolveProgram } from './command.ts';

/** The scan interval, which bounds how long an installation or removal goes unnoticed. */
const PERIOD_MS = 15_000;

export interface InterpretersOptions {
  readonly names: readonly string[];
  /** The directories to search, in the format of PATH. */
  readonly searchPath: string;
}

export class Interpreters {
  readonly #options: InterpretersOptions;
  readonly #clock: Pick<Clock, 'after'>;
  #missing: readonly string[] = [];
  #cancel: Cancel | null = null;
  #isStopped = false;

  constructor(options: InterpretersOptions, { clock }: { readonly clock: Pick<Clock, 'after'> }) {
    this.#options = options;
    this.#clock = clock;
  }

  get missing(): readonly string[] {
    return this.#missing;
  }

  /** Resolves after the first scan. Each scan schedules the next, so scans do not pile up if a directory hangs. */
  async start(): Promise<void> {
    const { names, searchPath } = this.#options;
    const missing: string[] = [];
    // Check one interpreter at a time, because the Raft log needs the same small thread pool.
    for (const name of names) if (!(await resolveProgram(name, searchPath, '/')).ok) missing.push(name);
    this.#missing = missing;
    if (!this.#isStopped) this.#cancel = this.#clock.after(PERIOD_MS, () => void this.start());
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancel?.();
  }
}
