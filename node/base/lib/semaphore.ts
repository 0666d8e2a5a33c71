/** Runs a limited number of asynchronous tasks at a time. The others wait in FIFO order, without a time limit. */
export class Semaphore {
  readonly #waiting: (() => void)[] = [];
  /** Negative while tasks are waiting. */
  #free: number;

  constructor(slots: number) {
    this.#free = slots;
  }

  async take<T>(work: () => Promise<T>): Promise<T> {
    if (this.#free-- <= 0) await new Promise<void>((resolve) => this.#waiting.push(resolve));
    try {
      return await work();
    } finally {
      this.#free += 1;
      this.#waiting.shift()?.();
    }
  }
}
