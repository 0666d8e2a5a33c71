/** The queues of simulated brokers. A message returns only if its consumer is lost. `test/model/brokers/` does more. */
import type { Clock } from '../../../../node/base/lib/ports.ts';
import type { Delivery } from '../../../../node/base/net/broker.ts';
import type { Batch } from '../../../../node/calls/sources/types.ts';

const POLL_MS = 1000;
/** A consumer that has crashed cannot return its messages. */
const VISIBILITY_MS = 90_000;

interface Stored {
  readonly id: string;
  readonly body: string;
  hiddenUntilMs: number;
}

export class Queues {
  readonly #queues = new Map<string, Set<Stored>>();
  #published = 0;

  publish(queue: string, body: string): void {
    const message = { id: String(++this.#published), body, hiddenUntilMs: 0 };
    this.#queues.getOrInsert(queue, new Set()).add(message);
  }

  /** Delivers the messages of a RabbitMQ queue until `session` aborts. */
  consume(queue: string, clock: Clock, session: AbortSignal, onDelivery: (each: Delivery) => void): void {
    const stop = clock.every(POLL_MS, () => {
      if (session.aborted) return stop();
      for (const message of this.#take(queue, clock))
        onDelivery({
          id: message.id,
          body: Buffer.from(message.body),
          replyTo: null,
          correlationId: null,
          traceparent: undefined,
          redelivered: false,
          nearsDeliveryLimit: false,
          failures: 0,
          async reply() {},
          async copyTo() {},
          settle: () => !session.aborted && (this.#queues.get(queue)?.delete(message) ?? false),
        });
    });
  }

  /** Returns a batch of one message for an event source. A message that fails is dropped, as by a redrive policy. */
  batchOf(queue: string, clock: Clock): Batch | null {
    const [message] = this.#take(queue, clock);
    if (message === undefined) return null;
    return {
      messages: [{ id: message.id, orderKey: null, json: message.body, fields: () => null }],
      isFull: false,
      settle: async (failure) => {
        if (failure?.blame === 'nobody') message.hiddenUntilMs = 0;
        else this.#queues.get(queue)?.delete(message);
        return 0;
      },
    };
  }

  *#take(queue: string, clock: Clock): Generator<Stored> {
    for (const message of this.#queues.get(queue) ?? []) {
      if (message.hiddenUntilMs > clock.monotonicMs()) continue;
      message.hiddenUntilMs = clock.monotonicMs() + VISIBILITY_MS;
      yield message;
    }
  }
}
