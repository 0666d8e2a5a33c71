/** A network that drops, delays, duplicates and reorders, and whose links can be cut one way or both. */
import type { NodeId } from '../../../node/cluster/consensus/types.ts';
import type { VirtualClock } from '../../support/virtual-clock.ts';
import type { Prng } from './prng.ts';

export interface NetworkFaults {
  readonly dropChance: number;
  readonly duplicateChance: number;
  /** The probability that a message is delayed by up to `longDelayMs`. */
  readonly lateChance: number;
  readonly delayMs: number;
  readonly longDelayMs: number;
}

export const RELIABLE_NETWORK: NetworkFaults = {
  dropChance: 0,
  duplicateChance: 0,
  lateChance: 0,
  delayMs: 3,
  longDelayMs: 3,
};

export class Network<Payload> {
  faults: NetworkFaults = RELIABLE_NETWORK;
  readonly #clock: VirtualClock;
  readonly #random: Prng;
  readonly #deliver: (from: NodeId, to: NodeId, payload: Payload) => void;
  readonly #cut = new Set<string>();

  constructor(
    clock: VirtualClock,
    random: Prng,
    deliver: (from: NodeId, to: NodeId, payload: Payload) => void,
  ) {
    this.#clock = clock;
    this.#random = random;
    this.#deliver = deliver;
  }

  /** Cuts the link in one direction only. */
  cut(from: NodeId, to: NodeId): void {
    this.#cut.add(`${from}>${to}`);
  }

  heal(): void {
    this.#cut.clear();
  }

  send(from: NodeId, to: NodeId, payload: Payload): void {
    const { dropChance, duplicateChance } = this.faults;
    if (this.#cut.has(`${from}>${to}`) || this.#random.chance(dropChance)) return;
    this.#schedule(from, to, payload);
    if (this.#random.chance(duplicateChance)) this.#schedule(from, to, payload);
  }

  #schedule(from: NodeId, to: NodeId, payload: Payload): void {
    const { lateChance, delayMs, longDelayMs } = this.faults;
    const longest = this.#random.chance(lateChance) ? longDelayMs : delayMs;
    const delay = 0.5 + this.#random.next() * longest;
    this.#clock.after(delay, () => {
      if (!this.#cut.has(`${from}>${to}`)) this.#deliver(from, to, payload);
    });
  }
}
