/** Runs asynchronous tasks one at a time, in FIFO order. A failed task does not affect the next. */
export class Mutex {
  #last: Promise<unknown> = Promise.resolve();

  /** Runs `work` after all earlier tasks. The mutex is not reentrant, so `work` must not wait for the same mutex. */
  take<T>(work: () => Promise<T>): Promise<T> {
    const turn = this.#last.then(work);
    this.#last = turn.catch(() => undefined);
    return turn;
  }

  /** Resolves when all tasks queued so far have finished. */
  async done(): Promise<void> {
    await this.#last;
  }
}
