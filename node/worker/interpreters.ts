/** Which interpreters programs would not find on this node, so that the master needn't try a run to learn it. */
import type { Cancel, Clock } from '../lib/ports.ts';
import { resolveProgram } from './command.ts';

/** What is installed or removed is known after so long. */
const PERIOD_MS = 15_000;

export interface InterpretersOptions {
  readonly names: readonly string[];
  /** As in PATH. */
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

  /** Resolves after the first look. The next is due when one is over: a directory that hangs gathers none. */
  async start(): Promise<void> {
    const { names, searchPath } = this.#options;
    const missing: string[] = [];
    // One by one, since the log waits for the same few threads.
    for (const name of names) if (!(await resolveProgram(name, searchPath, '/')).ok) missing.push(name);
    this.#missing = missing;
    if (!this.#isStopped) this.#cancel = this.#clock.after(PERIOD_MS, () => void this.start());
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancel?.();
  }
}
