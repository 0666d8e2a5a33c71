/** An SQS queue. Messages stay invisible while this node has them, and a failed one returns after its timeout. */
import {
  type BatchResultErrorEntry,
  ChangeMessageVisibilityBatchCommand,
  DeleteMessageBatchCommand,
  GetQueueAttributesCommand,
  ReceiveMessageCommand,
  type Message as SqsMessage,
} from '@aws-sdk/client-sqs';
import pMap from 'p-map';
import type { Backlog, BrokerCredentials, SqsQueue } from '../../../../protocols/schema/event-source.ts';
import {
  arnOfQueue,
  isFifo,
  SQS_BATCH,
  SQS_POLL_SECONDS,
} from '../../../../protocols/schema/event-source-fields.ts';
import { MAX_EVENT_BYTES } from '../../../../protocols/schema/invocation.ts';
import { succeeds } from '../../../base/lib/or-null.ts';
import { pause } from '../../../base/lib/pause.ts';
import type { Cancel } from '../../../base/lib/ports.ts';
import { reasonOf } from '../../../base/net/broker.ts';
import {
  type Batch,
  type Failure,
  jsonList,
  type Message,
  type Source,
  type SourceContext,
} from '../types.ts';
import { type Client, createClient, explained, identityOf, statusOf } from './client.ts';
import { toMessage } from './records.ts';

/** A shorter visibility timeout could end between two extensions. */
export const MIN_VISIBILITY_SECONDS = 3;
/** A long poll may end early without a message. */
const EMPTY_PAUSE_MS = 50;
const REQUESTS_PER_BATCH = 4;
const ENTRY_TRIES = 3;

const MISSING = 'neither the trigger nor its function has';

export function connectSqs(queue: SqsQueue, context: SourceContext): Source {
  let identity = identityOf(context.credentials, MISSING);
  const agent = { maxSockets: Number.POSITIVE_INFINITY };
  const client = createClient(queue, () => identity, { httpAgent: agent, httpsAgent: agent });
  return Object.assign(new SqsSource(queue, context, client), {
    setCredentials(credentials: BrokerCredentials): void {
      identity = identityOf(credentials, MISSING);
    },
  });
}

export class SqsSource implements Source {
  readonly maxPerCall: number;
  readonly #queue: SqsQueue;
  readonly #context: SourceContext;
  readonly #client: Client;
  #arn: string;
  #visibilitySeconds = MIN_VISIBILITY_SECONDS;

  constructor(queue: SqsQueue, context: SourceContext, client: Client) {
    this.#queue = queue;
    this.#context = context;
    this.#client = client;
    this.#arn = arnOfQueue(queue);
    this.maxPerCall = queue.unwrap === null ? Number.POSITIVE_INFINITY : 1;
  }

  /** A request with an invalid receipt handle shows whether its action is permitted. */
  async check(): Promise<void> {
    await this.backlog();
    const invalid = [{ ReceiptHandle: 'fsched-permission-check' }];
    for (const request of [() => this.#delete(invalid), () => this.#hide(invalid, 0)])
      await request().catch((error: Error) => {
        if (statusOf(error.cause) === 403) throw error;
      });
  }

  async backlog(): Promise<Backlog> {
    const command = new GetQueueAttributesCommand({
      QueueUrl: this.#queue.queueUrl,
      AttributeNames: ['All'],
    });
    const { Attributes: all = {} } = await explained('GetQueueAttributes', this.#client.send(command));
    this.#arn = all.QueueArn ?? this.#arn;
    this.#visibilitySeconds = Math.max(MIN_VISIBILITY_SECONDS, Number(all.VisibilityTimeout) || 0);
    return { messages: Number(all.ApproximateNumberOfMessages) || 0, partitions: null };
  }

  async next(signal: AbortSignal): Promise<Batch | null> {
    const { clock, settings } = this.#context;
    const seconds = this.#visibilitySeconds;
    if (signal.aborted) return null;
    const askedAtMs = clock.monotonicMs();
    const first = await this.#receive(settings.batchSize, SQS_POLL_SECONDS, seconds);
    if (first.length === 0) return null;
    const lease = await this.#leaseOf(first, seconds, askedAtMs);
    // A standard queue can deliver a message twice, and only its latest receipt handle is sure to work.
    const held = new Map(first.map((message) => [message.MessageId, message]));
    const stopExtending = this.#keepHidden(held, seconds, lease);
    const untilMs = clock.monotonicMs() + settings.batchWindowMs;
    let bytes = bytesOf(first);
    while (held.size < settings.batchSize && bytes < MAX_EVENT_BYTES && !signal.aborted) {
      const leftMs = untilMs - clock.monotonicMs();
      if (leftMs <= 0) break;
      const waitSeconds = Math.min(SQS_POLL_SECONDS, Math.floor(leftMs / 1000));
      // The next fetch reports a lasting error. The messages in hand are delivered first.
      const more = await this.#receive(settings.batchSize - held.size, waitSeconds, seconds).catch(
        () => null,
      );
      if (more === null) break;
      if (more.length === 0) await pause(clock, waitSeconds === 0 ? leftMs : EMPTY_PAUSE_MS, signal);
      for (const message of more) held.set(message.MessageId, message);
      bytes += bytesOf(more);
    }
    const received = [...held.values()];
    const hasLapsed = (): boolean => clock.monotonicMs() >= lease.untilMs;
    return {
      messages: received.map((message) => toMessage(message, this.#queue, this.#arn)),
      isFull: received.length >= Math.min(SQS_BATCH, settings.batchSize),
      // In a standard queue, a late call breaks no order, and may be the only one that a message gets.
      isRevoked: () => isFifo(this.#queue) && hasLapsed(),
      settle: (failure) => this.#settle(received, failure, hasLapsed).finally(stopExtending),
    };
  }

  eventOf(messages: readonly Message[]): string {
    return this.#queue.unwrap === null ? `{"Records":${jsonList(messages)}}` : (messages[0]?.json ?? '');
  }

  async close(): Promise<void> {
    this.#client.destroy();
  }

  async #receive(most: number, waitSeconds: number, hideSeconds: number): Promise<SqsMessage[]> {
    const command = new ReceiveMessageCommand({
      QueueUrl: this.#queue.queueUrl,
      MaxNumberOfMessages: Math.min(SQS_BATCH, most),
      WaitTimeSeconds: waitSeconds,
      VisibilityTimeout: hideSeconds,
      MessageSystemAttributeNames: ['All'],
      MessageAttributeNames: ['All'],
    });
    return (await explained('ReceiveMessage', this.#client.send(command))).Messages ?? [];
  }

  /**
   * SQS may have hidden the messages at the very start of the poll. If that leaves too little time until the first
   * extension, one is made now. It fails if another consumer has had the messages since.
   */
  async #leaseOf(
    messages: readonly SqsMessage[],
    seconds: number,
    askedAtMs: number,
  ): Promise<{ untilMs: number }> {
    const nowMs = this.#context.clock.monotonicMs();
    const isExtended =
      nowMs - askedAtMs > (1000 * seconds) / 3 && (await succeeds(this.#hide(messages, seconds)));
    return { untilMs: (isExtended ? nowMs : askedAtMs) + 1000 * seconds };
  }

  /** A lease that has lapsed is never renewed, because another consumer may have had the messages meanwhile. */
  #keepHidden(held: ReadonlyMap<unknown, SqsMessage>, seconds: number, lease: { untilMs: number }): Cancel {
    const { clock, onProblem } = this.#context;
    let isHeld = true;
    const cancel = clock.every((1000 * seconds) / 3, () => {
      const sentAtMs = clock.monotonicMs();
      this.#hide([...held.values()], seconds).then(
        () => {
          if (clock.monotonicMs() < lease.untilMs) lease.untilMs = sentAtMs + 1000 * seconds;
        },
        (error: unknown) => {
          if (isHeld) onProblem(`messages in progress may be delivered again: ${reasonOf(error)}`);
        },
      );
    });
    return () => {
      isHeld = false;
      cancel();
    };
  }

  async #settle(
    received: readonly SqsMessage[],
    failure: Failure | null,
    hasLapsed: () => boolean,
  ): Promise<number> {
    const hasFailed = ({ MessageId = '' }: SqsMessage): boolean => failure?.ids.has(MessageId) === true;
    // If the connection works, a receipt handle has expired.
    const tolerate = (consequence: string) => (error: Error) => {
      if (error.cause !== undefined) throw error;
      this.#context.onProblem(`${consequence}: ${error.message}`);
    };
    await this.#delete(received.filter((message) => !hasFailed(message))).catch(
      tolerate('messages that succeeded will be delivered again'),
    );
    if (failure?.blame === 'nobody' && !hasLapsed())
      await this.#hide(received.filter(hasFailed), 0).catch(
        tolerate('messages return only after their timeout'),
      );
    return 0;
  }

  #delete(messages: readonly SqsMessage[]): Promise<void> {
    return inBatches('DeleteMessage', messages, (Entries) =>
      this.#client.send(new DeleteMessageBatchCommand({ QueueUrl: this.#queue.queueUrl, Entries })),
    );
  }

  #hide(messages: readonly SqsMessage[], VisibilityTimeout: number): Promise<void> {
    return inBatches('ChangeMessageVisibility', messages, (entries) => {
      const Entries = entries.map((entry) => ({ ...entry, VisibilityTimeout }));
      return this.#client.send(
        new ChangeMessageVisibilityBatchCommand({ QueueUrl: this.#queue.queueUrl, Entries }),
      );
    });
  }
}

const bytesOf = (messages: readonly SqsMessage[]): number =>
  messages.reduce((sum, { Body = '' }) => sum + Body.length, 0);

type Entries = { readonly Id: string; readonly ReceiptHandle: string | undefined }[];

/** Rejects with an error that has no cause if only some entries were refused. */
async function inBatches(
  action: string,
  messages: readonly SqsMessage[],
  send: (entries: Entries) => Promise<{ readonly Failed?: BatchResultErrorEntry[] | undefined }>,
): Promise<void> {
  const entries = messages.map(({ ReceiptHandle }, index) => ({ Id: String(index), ReceiptHandle }));
  const batches = Map.groupBy(entries, (_, index) => Math.floor(index / SQS_BATCH)).values();
  const failuresOf = async (batch: Entries, tries = 1): Promise<BatchResultErrorEntry[]> => {
    const { Failed = [] } = await explained(action, send(batch));
    // The SDK repeats a request that SQS has failed, but not the single entries that it has failed.
    const again = batch.filter(({ Id }) =>
      Failed.some((each) => each.Id === Id && each.SenderFault === false),
    );
    if (again.length === 0 || tries === ENTRY_TRIES) return Failed;
    return [
      ...Failed.filter(({ SenderFault }) => SenderFault !== false),
      ...(await failuresOf(again, tries + 1)),
    ];
  };
  const [refusal] = (
    await pMap(batches, (batch) => failuresOf(batch), { concurrency: REQUESTS_PER_BATCH })
  ).flat();
  if (refusal !== undefined) throw new Error(`sqs:${action} failed with ${refusal.Code}`);
}
