/** The message broker as the master sees it. `amqp.ts` is the adapter. */
import type { TriggerSettings } from '../../../protocols/schema/trigger.ts';
import type { CurrentPermit } from './permit.ts';

export interface Credentials {
  readonly username: string;
  readonly password: string;
}

export interface Message {
  readonly body: Uint8Array;
  readonly id: string | null;
  readonly replyTo: string | null;
  readonly correlationId: string | null;
  readonly traceparent: unknown;
  readonly redelivered: boolean;
  /**
   * Whether this is a redelivery from a queue that counts deliveries. Such a queue may drop the message after too many
   * deliveries.
   */
  readonly nearsDeliveryLimit: boolean;
  /** How often the message was dead-lettered before, according to its headers. */
  readonly failures: number;
}

/**
 * A delivered message. Replies and dead letters are published on a separate connection, so they also work after the
 * consumer session has ended. The methods that publish resolve when the broker has confirmed the message.
 */
export interface Delivery extends Message {
  reply(json: string): Promise<void>;
  copyTo(deadLetterQueue: string, reason: string): Promise<void>;
  /**
   * Acknowledges or rejects the message. Returns false if the session has ended, in which case the broker delivers the
   * message again.
   */
  settle(how: 'acknowledge' | 'reject'): boolean;
}

export interface Broker {
  /** Why the broker currently blocks publishing, such as a memory alarm. Null if publishing is not blocked. */
  readonly blocked: string | null;
  /** Rejects unless a trigger can work with these queues and permissions. Takes no message from the queue. */
  check(): Promise<void>;
  /**
   * Starts a session. The returned signal aborts, with an `Error` as its reason, when the session ends. The broker
   * then requeues unsettled deliveries.
   */
  consume(onDelivery: (delivery: Delivery) => void): Promise<AbortSignal>;
}

export type QueueAddress = Pick<TriggerSettings, 'url' | 'queue' | 'deadLetterQueue' | 'prefetch'>;

/**
 * Creates a broker client. Its connections are opened on demand, each with the current credentials and permit.
 * All connections close when `signal` aborts.
 */
export type ConnectBroker = (
  address: QueueAddress,
  access: { readonly credentials: () => Credentials; readonly permit: CurrentPermit },
  signal: AbortSignal,
) => Promise<Broker>;

/** The broker could not be reached, or the connection ended. Any other error is a refusal of one request. */
export class ConnectionError extends Error {
  override readonly name = 'ConnectionError';
  readonly code: unknown;

  constructor(cause: unknown = new Error('the connection was closed')) {
    super(reasonOf(cause), { cause });
    this.code = Object(cause).code;
  }
}

const MAX_REASON_LENGTH = 500;

/** Returns the error's message, truncated because the message may come from the broker. */
export function reasonOf(error: unknown): string {
  // If all addresses of a host fail, Node throws an AggregateError that has no message of its own.
  if (error instanceof AggregateError) return reasonOf(error.errors[0]);
  return (error instanceof Error ? error.message : String(error)).slice(0, MAX_REASON_LENGTH);
}
