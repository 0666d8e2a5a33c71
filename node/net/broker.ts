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
  /** How often it was dead-lettered before. */
  readonly failures: number;
}

/** The promises resolve when the broker has confirmed, and reject if it refuses or the session ends. */
export interface Delivery extends Message {
  reply(json: string): Promise<void>;
  /** Also settles the delivery. */
  deadLetter(reason: string): Promise<void>;
  acknowledge(): void;
}

export interface BrokerSession {
  /** Aborts, with an `Error` as its reason, when the session ends. The broker then requeues unsettled deliveries. */
  readonly closed: AbortSignal;
  /** Why the broker accepts no publications at the moment, such as a disk alarm. */
  readonly blocked: string | null;
  consume(onDelivery: (delivery: Delivery) => void): Promise<void>;
  close(): void;
}

export type QueueAddress = Pick<TriggerSettings, 'url' | 'queue' | 'deadLetterQueue' | 'prefetch'>;

/** Rejects unless the login succeeds and both queues exist. The session ends when `signal` aborts. */
export type ConnectBroker = (
  address: QueueAddress,
  credentials: Credentials,
  signal: AbortSignal,
) => Promise<BrokerSession>;

const MAX_REASON_LENGTH = 500;

/** The text may come from the broker, so its length is bounded. */
export function reasonOf(error: unknown): string {
  // A host with several addresses fails with one error for each, and without a message of its own.
  if (error instanceof AggregateError) return reasonOf(error.errors[0]);
  return (error instanceof Error ? error.message : String(error)).slice(0, MAX_REASON_LENGTH);
}
