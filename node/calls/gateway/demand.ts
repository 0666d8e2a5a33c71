/** Decides how many gateways a node runs, and which of them accept the connections of function URLs. Pure. */

/** A gateway whose event loop is busy for this share of the time needs another beside it. */
export const BUSY_SHARE = 0.8;
/** A gateway is stopped once the others could have taken its work for this many seconds. */
export const QUIET_SECONDS = 60;
/** Leaves most CPUs to the handlers. The ratio is an estimate: it has been measured on two CPUs only. */
const CPUS_PER_GATEWAY = 4;
export const MAX_AUTOMATIC = 16;

export interface Loaded {
  readonly busyShare: number;
  readonly isCrowded: boolean;
}

export class GatewayDemand {
  wanted: number;
  readonly #isFixed: boolean;
  readonly #mostForCpus: number;
  #quietSeconds = 0;

  constructor(setting: number | 'auto', cpus: number) {
    this.#isFixed = setting !== 'auto';
    this.wanted = setting === 'auto' ? 1 : Math.max(1, setting);
    this.#mostForCpus = Math.min(MAX_AUTOMATIC, Math.floor(cpus / CPUS_PER_GATEWAY));
  }

  /** Adds a gateway if those that are ready lack descriptors or time. */
  review(ready: readonly Loaded[]): void {
    if (this.#isFixed || ready.length < this.wanted) return;
    const isCrowded = ready.every((each) => each.isCrowded) && this.wanted < MAX_AUTOMATIC;
    const isBusy = busySum(ready) >= BUSY_SHARE * ready.length && this.wanted < this.#mostForCpus;
    if (isCrowded || isBusy) this.wanted += 1;
  }

  /** Call this once a second. */
  tick(ready: readonly Loaded[]): void {
    const hasSpare =
      ready.filter(({ isCrowded }) => !isCrowded).length > 1 &&
      busySum(ready) < (BUSY_SHARE / 2) * (ready.length - 1);
    this.#quietSeconds = hasSpare && !this.#isFixed ? this.#quietSeconds + 1 : 0;
    if (this.#quietSeconds < QUIET_SECONDS) return void this.review(ready);
    this.#quietSeconds = 0;
    this.wanted = ready.length - 1;
  }
}

const busySum = (ready: readonly Loaded[]): number =>
  ready.reduce((sum, { busyShare }) => sum + busyShare, 0);

/** A crowded gateway leaves new connections to the others, unless those are crowded too. */
export const shouldAccept = (gateway: Loaded, ready: readonly Loaded[]): boolean =>
  !gateway.isCrowded || ready.every(({ isCrowded }) => isCrowded);
