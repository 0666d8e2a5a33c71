/** The work that handlers pass to `waitUntil`. The node keeps the process while there is some. */

interface BackgroundOptions {
  /** How long one piece of work may take. */
  readonly limitMs: number;
  /** Called when the first piece of work begins, and when the last one has ended. */
  readonly onChange: () => void;
}

export class Background {
  readonly #options: BackgroundOptions;
  readonly #pending = new Set<Promise<void>>();

  constructor(options: BackgroundOptions) {
    this.#options = options;
  }

  readonly waitUntil = (work: unknown): void => {
    const { limitMs, onChange } = this.#options;
    const { promise, resolve } = withResolver();
    const limit = setTimeout(() => {
      console.error(
        `fsched: waitUntil has reached the time limit of ${limitMs / 1000} s, so its work may not finish`,
      );
      resolve();
    }, limitMs);
    Promise.resolve(work)
      .catch((error) => console.error(error))
      .finally(resolve);
    if (this.#pending.add(promise).size === 1) onChange();
    void promise.then(() => {
      clearTimeout(limit);
      this.#pending.delete(promise);
      if (this.#pending.size === 0) onChange();
    });
  };

  /** Resolves when no work is left, including any that begins meanwhile. */
  async finished(): Promise<void> {
    while (this.#pending.size > 0) await Promise.all(this.#pending);
  }
}

/** Node 20 lacks `Promise.withResolvers`. */
function withResolver(): { promise: Promise<void>; resolve: () => void } {
  let resolve = (): void => {};
  const promise = new Promise<void>((each) => (resolve = each));
  return { promise, resolve };
}
