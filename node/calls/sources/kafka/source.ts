/**
 * A Kafka topic, as one member of a consumer group. The client's message stream cannot hold back a single partition,
 * so this adapter fetches by itself, and only for partitions that have room.
 */
import { ConnectionPool, Consumer, Producer } from '@platformatic/kafka';
import {
  type Backlog,
  type BlockedPartition,
  type KafkaTopic,
  MAX_BLOCKED_PARTITIONS,
} from '../../../../protocols/schema/event-source.ts';
import { pause } from '../../../base/lib/pause.ts';
import { Signal } from '../../../base/lib/signal.ts';
import {
  type Batch,
  type Failure,
  jsonList,
  type Message,
  type Source,
  type SourceContext,
} from '../types.ts';
import { untilRaised } from '../until-raised.ts';
import { clientOptions, explain, explained } from './client.ts';
import { Commits } from './commits.ts';
import { Offsets } from './offsets.ts';
import { Partition } from './partition.ts';
import { type FetchedRecord, recordsOf, toMessage } from './records.ts';

/** The session timeout is how long the partitions of a lost node wait. */
const GROUP = { sessionTimeout: 12_000, heartbeatInterval: 1500, rebalanceTimeout: 30_000 };
/** A rebalance waits this long for calls in progress. No heartbeat is sent meanwhile. */
const HANDOVER_MS = 8000;
const FLUSH_MS = 1000;
const FETCH = { maxBytes: 8 * 1024 ** 2, partitionMaxBytes: 256 * 1024, idleMs: 500, busyMs: 20 };
const IDLE_MS = 20_000;

export class KafkaSource implements Source {
  readonly #topic: KafkaTopic;
  readonly #context: SourceContext;
  readonly #consumer: Consumer;
  readonly #producer: Producer | null;
  /** A broker answers the requests of a connection in order, so a waiting fetch would delay commits. */
  readonly #fetchPool: ConnectionPool;
  readonly #offsets: Offsets;
  readonly #commits: Commits;
  readonly #changed = new Signal();
  /** Empty during a rebalance. */
  #partitions: readonly Partition[] = [];
  /** The partitions that had a call in progress at a rebalance. A call can outlast several. */
  #revoked: readonly Partition[] = [];
  /** The brokers with a fetch in progress. */
  readonly #fetching = new Set<number>();
  #hasJoined = false;
  #rebalances = 0;
  #partitionCount: number | null = null;
  #error: Error | null = null;

  constructor(topic: KafkaTopic, context: SourceContext) {
    const options = clientOptions(topic, context.credentials);
    this.#topic = topic;
    this.#context = context;
    this.#consumer = new Consumer({
      ...{ ...options, ...GROUP, groupId: topic.group },
      // The client awaits this before each join.
      protocolsMetadata: () => this.#revoke().then(() => Buffer.alloc(0)),
    });
    this.#consumer.on('error', this.#fail).on('consumer:heartbeat:error', ({ error }) => this.#fail(error));
    this.#consumer.on('consumer:group:join', () => void this.#assign().catch(this.#fail));
    this.#consumer.topics.track(topic.topic);
    this.#producer = topic.deadLetterTopic === null ? null : new Producer(options).on('error', this.#fail);
    this.#fetchPool = new ConnectionPool(options.clientId, options);
    this.#offsets = new Offsets(topic, context, this.#consumer);
    this.#commits = new Commits(topic.topic, {
      client: this.#consumer,
      clock: context.clock,
      onError: this.#fail,
    });
  }

  get blocked(): readonly BlockedPartition[] {
    return this.#partitions.flatMap(({ blocked }) => blocked ?? []).slice(0, MAX_BLOCKED_PARTITIONS);
  }

  async check(): Promise<void> {
    await this.backlog();
    const { deadLetterTopic } = this.#topic;
    if (deadLetterTopic === null) return;
    await this.#producer?.metadata({ topics: [deadLetterTopic] }).catch((error: unknown) => {
      throw new Error(`dead-letter topic ${deadLetterTopic}: ${explain(error).message}`);
    });
  }

  async backlog(): Promise<Backlog> {
    const backlog = await explained(this.#offsets.backlog());
    // Only a new join assigns new partitions.
    if (this.#hasJoined && backlog.partitions !== this.#partitionCount)
      throw new Error('the number of partitions has changed');
    this.#partitionCount = backlog.partitions;
    return backlog;
  }

  async next(signal: AbortSignal): Promise<Batch | null> {
    const { clock } = this.#context;
    if (!this.#hasJoined) this.#consumer.joinGroup({}).catch(this.#fail);
    this.#hasJoined = true;
    for (const untilMs = clock.monotonicMs() + IDLE_MS; !signal.aborted; ) {
      if (this.#error !== null) throw this.#error;
      const nowMs = clock.monotonicMs();
      const dueAtMs = Math.min(...this.#partitions.map((partition) => partition.dueAtMs));
      const due = this.#partitions.find((partition) => partition.dueAtMs === dueAtMs);
      if (due !== undefined && dueAtMs <= nowMs) return this.#take(due);
      if (nowMs >= untilMs) break;
      await untilRaised(this.#changed, clock, Math.min(dueAtMs, untilMs) - nowMs, signal);
    }
    return null;
  }

  eventOf(messages: readonly Message[]): string {
    const [servers, key] = [this.#topic.brokers.join(), messages[0]?.orderKey].map((text) =>
      JSON.stringify(text),
    );
    return `{"eventSource":"SelfManagedKafka","bootstrapServers":${servers},"records":{${key}:${jsonList(messages)}}}`;
  }

  async close(): Promise<void> {
    this.#fail(new Error('the consumer has stopped'));
    await Promise.allSettled([this.#fetchPool.close(), this.#producer?.close(), this.#closeConsumer()]);
  }

  /** If leaving the group fails, the client stays open and goes on sending heartbeats. */
  async #closeConsumer(): Promise<void> {
    await this.#commits.flush();
    await new Promise((resolve) => this.#consumer.leaveGroup(true, resolve));
    await this.#consumer.close(true);
  }

  readonly #fail = (error: unknown): void => {
    this.#error ??= explain(error);
    this.#partitions = [];
    this.#changed.raise();
  };

  /** Lets the calls in progress finish and commit, so that the next owner does not repeat or overtake them. */
  async #revoke(): Promise<void> {
    const { clock } = this.#context;
    this.#rebalances += 1;
    this.#revoked = [...this.#revoked, ...this.#partitions].filter(({ isTaken }) => isTaken);
    this.#partitions = [];
    const untilMs = clock.monotonicMs() + HANDOVER_MS;
    while (this.#revoked.some(({ isTaken }) => isTaken) && clock.monotonicMs() < untilMs)
      await untilRaised(this.#changed, clock, untilMs - clock.monotonicMs());
    // The client may need this join before it can commit.
    await Promise.race([this.#commits.flush(), pause(clock, FLUSH_MS)]);
  }

  async #assign(): Promise<void> {
    const { clock, settings } = this.#context;
    const rebalance = this.#rebalances;
    const own =
      this.#consumer.assignments?.find(({ topic }) => topic === this.#topic.topic)?.partitions ?? [];
    // A call that has outlasted the handover must not run beside this node's next call for its partition.
    while (this.#revoked.some(({ index, isTaken }) => isTaken && own.includes(index)))
      await untilRaised(this.#changed, clock, IDLE_MS);
    await this.#commits.flush();
    const starts = await this.#offsets.startsOf(own);
    if (rebalance !== this.#rebalances || this.#error !== null) return;
    const options = { ...settings, maxRetries: this.#topic.maxRetries };
    this.#partitions = [...starts].map(([index, offset]) => new Partition(index, offset, options));
    this.#fetchSoon();
  }

  #fetchSoon(): void {
    if (this.#partitions.some(({ wantsRecords }) => wantsRecords)) this.#fetchAll().catch(this.#fail);
  }

  async #fetchAll(): Promise<void> {
    const { topic } = this.#topic;
    const metadata = (await this.#consumer.metadata({ topics: [topic] })).topics.get(topic);
    const byLeader = Map.groupBy(this.#partitions, ({ index }) => metadata?.partitions[index]?.leader ?? -1);
    for (const [leader, partitions] of byLeader)
      if (!this.#fetching.has(leader) && partitions.some(({ wantsRecords }) => wantsRecords))
        this.#fetch(leader, metadata?.id ?? '', partitions).catch(this.#fail);
  }

  async #fetch(node: number, topicId: string, led: readonly Partition[]): Promise<void> {
    const wanting = led.filter(({ wantsRecords }) => wantsRecords);
    const partitions = wanting.map(({ index: partition, fetchOffset }) => ({
      ...{ partition, fetchOffset, partitionMaxBytes: FETCH.partitionMaxBytes },
      ...{ currentLeaderEpoch: -1, lastFetchedEpoch: -1 },
    }));
    // A partition that is left out may soon need the next fetch.
    const isBusy = led.some((partition) => !partition.wantsRecords && partition.blocked === null);
    this.#fetching.add(node);
    const { responses } = await this.#consumer.fetch({
      ...{ node, topics: [{ topicId, partitions }], connectionPool: this.#fetchPool },
      ...{ maxBytes: FETCH.maxBytes, maxWaitTime: isBusy ? FETCH.busyMs : FETCH.idleMs },
    });
    this.#fetching.delete(node);
    for (const { partitionIndex, records: batches } of responses.flatMap((response) => response.partitions)) {
      const partition = wanting.find(({ index }) => index === partitionIndex);
      if (partition === undefined) continue;
      const { records, next } = recordsOf(batches ?? [], partition.fetchOffset);
      partition.append(records, next, this.#context.clock.monotonicMs());
    }
    this.#changed.raise();
    this.#fetchSoon();
  }

  #take(partition: Partition): Batch {
    const messages = partition.take().map((record) => toMessage(this.#topic.topic, partition.index, record));
    return {
      messages,
      isFull: this.#partitions.some(({ dueAtMs }) => Number.isFinite(dueAtMs)),
      settle: (failure) =>
        explained(this.#settle(partition, messages.length, failure)).finally(() => {
          partition.release();
          this.#changed.raise();
          this.#fetchSoon();
        }),
    };
  }

  async #settle(partition: Partition, count: number, failure: Failure | null): Promise<number> {
    const [before, nowMs] = [partition.position, this.#context.clock.monotonicMs()];
    partition.settle(count, failure, nowMs);
    const { exhausted } = partition;
    let deadLetters = 0;
    if (exhausted !== undefined && failure?.blame === 'message')
      try {
        await this.#deadLetter(exhausted, partition.index, failure.cause);
        partition.advance(++deadLetters, nowMs);
      } catch (error) {
        // Rejecting would close the connection, and so stop the other partitions too.
        partition.keepExhausted(explain(error).message);
      }
    if (partition.position !== before) this.#commits.add(partition.index, partition.position);
    return deadLetters;
  }

  async #deadLetter(
    { key, value, headers, offset }: FetchedRecord,
    partition: number,
    cause: string,
  ): Promise<void> {
    const { topic, deadLetterTopic } = this.#topic;
    const added = { 'fsched-error': cause, 'fsched-origin': `${topic}-${partition}-${offset}` };
    const pairs = [...headers, ...Object.entries(added).map((pair) => pair.map((text) => Buffer.from(text)))];
    const copy = { topic: deadLetterTopic ?? '', ...(key && { key }), ...(value && { value }) };
    // The keys are buffers, so the map keeps headers that have the same name.
    await this.#producer?.send({
      messages: [{ ...copy, headers: new Map(pairs as [Buffer, Buffer][]) }],
      acks: -1,
    });
  }
}
