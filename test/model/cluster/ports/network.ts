/** The network between simulated machines. It delays, drops, duplicates and reorders, and its links can be cut. */
import type { Clock } from '../../../../node/base/lib/ports.ts';
import { Signal } from '../../../../node/base/lib/signal.ts';
import type { Prng } from '../../simulation/prng.ts';
import { type Carry, MemorySocket } from '../runtime/sockets.ts';
import type { ProcessClock } from './process-clock.ts';

/** A process on a machine. */
export interface Endpoint {
  readonly address: string;
  readonly clock: Pick<ProcessClock, 'run'>;
}

export interface Weather {
  /** The share of messages that are lost. A stream sends them again. */
  readonly loss: number;
  readonly doubles: number;
  readonly slowestMs: number;
}
export const CALM: Weather = { loss: 0, doubles: 0, slowestMs: 2 };

const RETRANSMIT_MS = 200;
/** The mesh gives up a connection that has been silent for this long. */
const SILENT_MS = 5000;

export class Network {
  weather: Weather = CALM;
  /** Raised when a link has come up or gone down. */
  readonly changed = new Signal();
  readonly #clock: Clock;
  readonly #random: Prng;
  /** When each directed link was cut. */
  readonly #cuts = new Map<string, number>();

  constructor(clock: Clock, random: Prng) {
    this.#clock = clock;
    this.#random = random;
  }

  /** Cuts the link in one direction. */
  cut({ address: from }: Pick<Endpoint, 'address'>, { address: to }: Pick<Endpoint, 'address'>): void {
    if (!this.#cuts.has(`${from} ${to}`)) this.#cuts.set(`${from} ${to}`, this.#clock.monotonicMs());
    this.announce(SILENT_MS + 1);
  }

  heal(): void {
    this.#cuts.clear();
    this.announce(this.#random.between(1, 500));
  }

  announce(afterMs = 1): void {
    this.#clock.after(afterMs, () => this.changed.raise());
  }

  /** Whether a connection can be opened, or with `isOpen`, whether it lasts. */
  connects(one: Endpoint, other: Endpoint, isOpen = false): boolean {
    const sinceMs = isOpen ? this.#clock.monotonicMs() - SILENT_MS : Number.POSITIVE_INFINITY;
    const isCut = (link: string): boolean => (this.#cuts.get(link) ?? Number.POSITIVE_INFINITY) < sinceMs;
    return !isCut(`${one.address} ${other.address}`) && !isCut(`${other.address} ${one.address}`);
  }

  /** Sends a message that may be lost, doubled or overtaken. */
  send(from: Endpoint, to: Endpoint, deliver: () => void): void {
    if (this.#drops(from, to)) return;
    for (let times = this.#random.chance(this.weather.doubles) ? 2 : 1; times > 0; times--)
      this.#clock.after(this.#delayMs(), () => to.clock.run(deliver));
  }

  /** Opens a reliable stream. */
  connect(from: Endpoint, to: Endpoint): [near: MemorySocket, far: MemorySocket] {
    return MemorySocket.pair(this.#inOrder(from, to), this.#inOrder(to, from));
  }

  #inOrder(from: Endpoint, to: Endpoint): Carry {
    const waiting: (() => void)[] = [];
    const transmit = (): void => {
      if (this.#drops(from, to)) this.#clock.after(RETRANSMIT_MS, transmit);
      else for (const deliver of waiting.splice(0)) to.clock.run(deliver);
    };
    return (deliver) => {
      if (waiting.push(deliver) === 1) this.#clock.after(this.#delayMs(), transmit);
    };
  }

  #drops(from: Endpoint, to: Endpoint): boolean {
    return this.#cuts.has(`${from.address} ${to.address}`) || this.#random.chance(this.weather.loss);
  }

  #delayMs(): number {
    return 1 + this.#random.next() * this.weather.slowestMs;
  }
}
