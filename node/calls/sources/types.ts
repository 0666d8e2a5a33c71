/** What a broker's adapter provides. The broker keeps every message until its batch has been settled. */
import type {
  Backlog,
  BlockedPartition,
  BrokerCredentials,
  EventSource,
  SqsQueue,
  TopicOrigin,
} from '../../../protocols/schema/event-source.ts';
import type { Outcome } from '../../../protocols/schema/outcome.ts';
import { orNull } from '../../base/lib/or-null.ts';
import type { Clock } from '../../base/lib/ports.ts';
import type { TenantPool } from '../../base/lib/tenant-shares.ts';
import type { OutsideUse } from '../../base/net/outbound-policy.ts';
import type { Permit } from '../../base/net/permit.ts';

export interface Message {
  /** The identifier in `batchItemFailures`. */
  readonly id: string;
  /** Messages with the same key must succeed in order. Null if the message has no order. */
  readonly orderKey: string | null;
  /** The message's part of an event, as JSON. Null if there is nothing to deliver. */
  readonly json: string | null;
  /** Why the message cannot be delivered. It then counts as failed. */
  readonly problem?: string;
  /** The record as a filter sees it, or null if filters do not apply to it. */
  fields(): object | null;
}

export interface Failure {
  /** Includes every message that follows a failed one with the same order key. */
  readonly ids: ReadonlySet<string>;
  readonly cause: string;
  /**
   * Who is to blame for the first failed message: itself, its call of several messages, or nobody, because the
   * consumer stopped before the call.
   */
  readonly blame: 'message' | 'call' | 'nobody';
}

export interface Batch {
  readonly messages: readonly Message[];
  /** Whether more messages are probably waiting. */
  readonly isFull: boolean;
  /** Whether another consumer may have been given these messages, and later ones. No call may then start. */
  isRevoked?(): boolean;
  /** Deletes or commits all but the failed messages. Resolves with the number that went to a dead-letter topic. */
  settle(failure: Failure | null): Promise<number>;
}

/** One connection to a broker. After any method has rejected, it is closed and replaced. */
export interface Source {
  /** The most messages in one call, if that is fewer than a batch has. */
  readonly maxPerCall?: number;
  readonly blocked?: readonly BlockedPartition[];
  /** Rejects if the queue or topic cannot be used. Takes no message. */
  check(): Promise<void>;
  /** Reads where the topic ends now. */
  origin?(): Promise<TopicOrigin | null>;
  backlog(): Promise<Backlog>;
  /**
   * Waits for a batch. Resolves with null after some seconds without one. Once `signal` aborts, it soon resolves with
   * null or with the messages that it has. Calls may overlap. The adapter fetches only a bounded amount ahead of them.
   */
  next(signal: AbortSignal): Promise<Batch | null>;
  /** Stops fetching, and returns a batch of the messages that the broker already counts as delivered. */
  takeRest?(signal: AbortSignal): Promise<Batch | null>;
  /** Absent if new credentials need a new connection. */
  setCredentials?(credentials: BrokerCredentials): void;
  /** Returns the event for some messages' `json`. */
  eventOf(messages: readonly Message[]): string;
  /** Never rejects. */
  close(): Promise<void>;
}

export interface SourceContext
  extends Pick<EventSource, 'settings' | 'createdAtMs' | 'origin' | 'hasSignedHeaders'> {
  readonly credentials: BrokerCredentials;
  /** Reports a problem that does not end the connection. */
  readonly onProblem: (message: string) => void;
  /** The size of the records that all sources of the thread have fetched. Absent for a check, which fetches none. */
  readonly prefetched?: Pick<TenantPool, 'add' | 'remaining'>;
  readonly clock: Clock;
}

/** Applies one permit to the connections of some work. */
export interface Confinement {
  /** The permit also covers all that the work leads to, such as its timers and callbacks. */
  run<T>(work: () => T): T;
  /** Replaces the permit, and closes the connections that the new one forbids. */
  follow(permit: Permit): void;
  /** Why the rules alone would refuse one of the open connections, or null. */
  excepted(): string | null;
}

export type CallOutcome =
  | { readonly type: 'value'; readonly value: Uint8Array; readonly isDelayed: boolean }
  | { readonly type: 'error'; readonly message: string }
  /** The handler has certainly not seen the event. */
  | { readonly type: 'not-started'; readonly message: string };

/** Parses a message's content for filters. Anything but a JSON object is a plain string. */
export const contentOf = (text: string): unknown =>
  /^\s*\{/.test(text) ? (orNull(() => JSON.parse(text)) ?? text) : text;

export const jsonList = (messages: readonly Message[]): string =>
  `[${messages.map(({ json }) => json).join()}]`;

export interface QueueMessage {
  readonly body: string;
  readonly attributes: Readonly<Record<string, string | number>>;
}

export interface QueueSending {
  readonly use: OutsideUse;
  readonly queue: SqsQueue;
  readonly credentials: BrokerCredentials;
  readonly message: QueueMessage;
}

/** After a final failure, sending the same message again cannot help. */
export type Sent = Outcome<void, { readonly message: string; readonly isFinal: boolean }>;
