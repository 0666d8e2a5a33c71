/** Decides how many gateway processes a node runs. Pure. */

/**
 * Below this call rate no gateway is started. The daemon's thread is mostly idle, and a gateway would only cost
 * memory.
 */
export const START_CALLS_PER_SECOND = 500;
const STOP_CALLS_PER_SECOND = 50;
export const QUIET_SECONDS = 60;
/** Leaves most CPUs to the handlers. The ratio is an estimate: it has been measured on two CPUs only. */
const CPUS_PER_GATEWAY = 4;
const MAX_AUTOMATIC = 16;

export class GatewayDemand {
  readonly #size: number;
  readonly #isFixed: boolean;
  #calls = 0;
  #quietSeconds = QUIET_SECONDS;

  constructor(setting: number | 'auto', cpus: number) {
    this.#isFixed = setting !== 'auto';
    this.#size =
      setting === 'auto'
        ? Math.max(1, Math.min(MAX_AUTOMATIC, Math.floor(cpus / CPUS_PER_GATEWAY)))
        : setting;
  }

  get wanted(): number {
    return this.#isFixed || this.#quietSeconds < QUIET_SECONDS ? this.#size : 0;
  }

  /** Counts calls that a gateway has served or could have served. */
  count(calls: number): void {
    this.#calls += calls;
  }

  /** Call this once a second. */
  tick(): void {
    const isBusy = this.#calls >= (this.wanted > 0 ? STOP_CALLS_PER_SECOND : START_CALLS_PER_SECOND);
    this.#quietSeconds = isBusy ? 0 : this.#quietSeconds + 1;
    this.#calls = 0;
  }
}
