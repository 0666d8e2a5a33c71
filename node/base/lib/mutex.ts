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

/** One mutex per key. A key takes no memory while it has no tasks. */
export class KeyedMutex<Key> {
  readonly #locks = new Map<Key, { readonly mutex: Mutex; tasks: number }>();

  /** Runs `work` after all earlier tasks with the same key. */
  take<T>(key: Key, work: () => Promise<T>): Promise<T> {
    const lock = this.#locks.get(key) ?? { mutex: new Mutex(), tasks: 0 };
    this.#locks.set(key, lock);
    lock.tasks += 1;
    return lock.mutex.take(work).finally(() => {
      if (--lock.tasks === 0) this.#locks.delete(key);
    });
  }
}
