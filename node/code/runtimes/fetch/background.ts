/** The work that handlers pass to `waitUntil`. The node keeps the process while it hears that there is some. */

/** A third of `BUSY_MS` in node/worker/handlers/process-rest.ts. */
const REPORT_MS = 500;

interface BackgroundOptions {
  /** How long one piece of work may take. */
  readonly limitMs: number;
  readonly report: () => void;
}

export class Background {
  readonly #options: BackgroundOptions;
  readonly #pending = new Set<Promise<void>>();
  #reporter: NodeJS.Timeout | undefined;

  constructor(options: BackgroundOptions) {
    this.#options = options;
  }

  readonly waitUntil = (work: unknown): void => {
    const { limitMs, report } = this.#options;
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
    this.#pending.add(promise);
    void promise.then(() => {
      clearTimeout(limit);
      this.#pending.delete(promise);
    });
    if (this.#reporter !== undefined) return;
    report();
    this.#reporter = setInterval(() => {
      if (this.#pending.size > 0) return report();
      clearInterval(this.#reporter);
      this.#reporter = undefined;
    }, REPORT_MS);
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
