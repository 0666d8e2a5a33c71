/** Lets the steps of a workspace reach their process, which the driver starts after them. */
export class ProcessControl {
  readonly #stopped = new AbortController();
  readonly #onStart: ((pid: number) => void)[] = [];
  #write: ((bytes: Buffer) => void) | null = null;

  /** Aborts when the process must be killed. The reason is a sentence for the user. */
  get stopped(): AbortSignal {
    return this.#stopped.signal;
  }

  /** Called by the driver before the process runs. */
  connectLog(write: (bytes: Buffer) => void): void {
    this.#write = write;
  }

  onStart(listener: (pid: number) => void): void {
    this.#onStart.push(listener);
  }

  noteStart(pid: number): void {
    for (const listener of this.#onStart) listener(pid);
  }

  /** Adds text to the standard error of the process. */
  readonly log = (text: string): void => this.#write?.(Buffer.from(text));

  readonly stop = (reason: string): void => {
    if (this.stopped.aborted) return;
    this.log(`fsched: ${reason}\n`);
    this.#stopped.abort(reason);
  };
}
