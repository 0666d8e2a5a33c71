/** The counts and the rate of one consumer. */
import type { ConsumerReport } from '../../../protocols/schema/event-source.ts';
import type { Clock, Random } from '../../base/lib/ports.ts';
import type { Delivered } from './delivery.ts';

export const RATE_MS = 5000;

interface Dependencies {
  readonly clock: Pick<Clock, 'nowMs' | 'monotonicMs'>;
  readonly random: Pick<Random, 'id'>;
}

export class Tally {
  received = 0;
  readonly #clock: Dependencies['clock'];
  readonly #id: string;
  readonly #counts = { succeeded: 0, failed: 0, filtered: 0, deadLettered: 0 };
  /** The successes at the times of recent reports, oldest first. */
  readonly #samples: { readonly atMs: number; readonly succeeded: number }[];
  #inProgress = 0;
  #lastFailure: ConsumerReport['lastFailure'] = null;

  constructor({ clock, random }: Dependencies) {
    this.#clock = clock;
    this.#id = random.id();
    this.#samples = [{ atMs: clock.monotonicMs(), succeeded: 0 }];
  }

  /** Counts messages as in progress until the result is disposed of. */
  hold(messages: number): Disposable {
    this.received += messages;
    this.#inProgress += messages;
    return {
      [Symbol.dispose]: (): void => {
        this.#inProgress -= messages;
      },
    };
  }

  add({ succeeded, filtered, failure }: Delivered, deadLettered: number): void {
    this.#counts.succeeded += succeeded;
    this.#counts.filtered += filtered;
    this.#counts.deadLettered += deadLettered;
    if (failure === null || failure.blame === 'nobody') return;
    this.#counts.failed += failure.ids.size;
    this.noteFailure(failure.cause);
  }

  noteFailure(message: string): void {
    this.#lastFailure = { message: message.slice(0, 1000), atMs: this.#clock.nowMs() };
  }

  report(): Pick<ConsumerReport, 'consumer' | 'counts' | 'inProgress' | 'messagesPerSecond' | 'lastFailure'> {
    const now = { atMs: this.#clock.monotonicMs(), succeeded: this.#counts.succeeded };
    this.#samples.push(now);
    while (now.atMs - (this.#samples[1] ?? now).atMs >= RATE_MS) this.#samples.shift();
    const [first = now] = this.#samples;
    return {
      consumer: this.#id,
      counts: { ...this.#counts },
      inProgress: this.#inProgress,
      messagesPerSecond: (1000 * (now.succeeded - first.succeeded)) / Math.max(1000, now.atMs - first.atMs),
      lastFailure: this.#lastFailure,
    };
  }
}
