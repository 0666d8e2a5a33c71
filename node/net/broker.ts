/** The message broker as the master sees it. `amqp.ts` is the adapter. */
import type { TriggerSettings } from '../../protocols/schema/trigger.ts';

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
  /** Whether it is redelivered by a queue that counts deliveries, and may drop it after too many. */
  readonly nearsDeliveryLimit: boolean;
  /** How often it was dead-lettered before, according to its headers. */
  readonly failures: number;
}

/**
 * The publications use their own connection, so they also work after the delivery's session has ended. They resolve
 * when the broker has confirmed them.
 */
export interface Delivery extends Message {
  reply(json: string): Promise<void>;
  copyTo(deadLetterQueue: string, reason: string): Promise<void>;
  /** Returns false if the session has ended. The broker then delivers the message again. */
  settle(how: 'acknowledge' | 'reject'): boolean;
}

export interface Broker {
  /** Why the broker accepts no publications at the moment, such as a memory alarm. */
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

/** Connections are opened on demand, each with the current credentials. They all end when `signal` aborts. */
export type ConnectBroker = (
  address: QueueAddress,
  credentials: () => Credentials,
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

/** The text may come from the broker, so its length is bounded. */
export function reasonOf(error: unknown): string {
  // A host with several addresses fails with one error for each, and without a message of its own.
  if (error instanceof AggregateError) return reasonOf(error.errors[0]);
  return (error instanceof Error ? error.message : String(error)).slice(0, MAX_REASON_LENGTH);
}
