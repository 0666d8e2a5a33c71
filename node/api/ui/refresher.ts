/** Throttles a refresh: it runs immediately on the first request, and then at most once per second. */
const MIN_INTERVAL_MS = 1_000;

export class Refresher {
  readonly #refresh: () => Promise<void>;
  readonly #onFailure: (error: unknown) => void;
  #state: 'idle' | 'asking' | 'asked-again' = 'idle';

  constructor(refresh: () => Promise<void>, onFailure: (error: unknown) => void) {
    this.#refresh = refresh;
    this.#onFailure = onFailure;
  }

  ask(): void {
    if (this.#state === 'idle') void this.#begin();
    else this.#state = 'asked-again';
  }

  async #begin(): Promise<void> {
    this.#state = 'asking';
    await this.#refresh().catch(this.#onFailure);
    await new Promise((resolve) => setTimeout(resolve, MIN_INTERVAL_MS));
    const again = this.#state !== 'asking';
    this.#state = 'idle';
    if (again) this.ask();
  }
}
