/** The `TopicClient` for real brokers. */
import {
  type BaseOptions,
  type Connection,
  ConnectionPool,
  FetchIsolationLevels,
  Producer,
  ProtocolError,
} from '@platformatic/kafka';
import type { BrokerCredentials, KafkaTopic } from '../../../../protocols/schema/event-source.ts';
import type { Clock } from '../../../base/lib/ports.ts';
import { SESSION_MS } from './assignment.ts';
import { assignBySubscription, GroupConsumer } from './group-consumer.ts';
import { clientOptions, explain, explained, isRefusal } from './options.ts';
import { type FetchedRecord, recordsOf } from './records.ts';
import {
  type Committed,
  FETCH_BYTES,
  type Fetched,
  type Generation,
  type GroupMember,
  NO_LEADER,
  type Position,
  type TopicClient,
  type TopicState,
} from './types.ts';

const GROUP = { sessionTimeout: SESSION_MS, heartbeatInterval: 1500, rebalanceTimeout: 30_000 };
/** The special timestamps of ListOffsets. */
const TIMESTAMPS = { first: -2n, stable: -1n, end: -1n };
const { READ_COMMITTED, READ_UNCOMMITTED } = FetchIsolationLevels;

export class KafkaClient implements TopicClient {
  readonly #topic: KafkaTopic;
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  /** The library reads `tls` and `sasl` again for each new connection. */
  readonly #options: BaseOptions;
  readonly #consumer: GroupConsumer;
  readonly #producer: Producer | null;
  /** A broker answers the requests of a connection in order, so a waiting fetch would delay commits. */
  readonly #fetchPool: ConnectionPool;
  readonly #connections = new Set<Connection>();
  #member: GroupMember | null = null;

  constructor(topic: KafkaTopic, credentials: BrokerCredentials, clock: Pick<Clock, 'monotonicMs'>) {
    const options = clientOptions(topic, credentials);
    const onError = (error: unknown): void => this.#member?.onError(explain(error));
    this.#topic = topic;
    this.#clock = clock;
    this.#options = options;
    this.#consumer = new GroupConsumer({
      ...options,
      ...GROUP,
      groupId: topic.group,
      partitionAssigner: assignBySubscription,
      // The library awaits this before each join.
      protocolsMetadata: async () => {
        await this.#member?.onRevoke();
        return Buffer.alloc(0);
      },
    });
    this.#consumer.on('error', onError).on('consumer:heartbeat:error', ({ error }) => onError(error));
    this.#consumer.topics.track(topic.topic);
    this.#producer = topic.deadLetterTopic === null ? null : new Producer(options).on('error', onError);
    this.#fetchPool = new ConnectionPool(options.clientId, options);
    this.#fetchPool.on('connect', this.#track);
    this.#consumer.on('client:broker:connect', this.#track);
    this.#producer?.on('client:broker:connect', this.#track);
  }

  async describe(): Promise<TopicState> {
    const { topic } = this.#topic;
    const { id, topics } = await explained(this.#consumer.metadata({ topics: [topic], forceUpdate: true }));
    const found = topics.get(topic);
    if (found === undefined) throw new Error('the topic is internal to Kafka');
    return { id: `${id}/${found.id}`, leaders: found.partitions.map(({ leader }) => leader) };
  }

  async listOffsets(
    { leaders }: TopicState,
    partitions: readonly number[],
    at: Position,
  ): Promise<Map<number, bigint>> {
    const { topic } = this.#topic;
    const timestamp = typeof at === 'number' ? BigInt(at) : TIMESTAMPS[at];
    const isolationLevel = at === 'end' ? READ_UNCOMMITTED : READ_COMMITTED;
    const byLeader = Map.groupBy(partitions, (index) => leaders[index] ?? NO_LEADER);
    byLeader.delete(NO_LEADER);
    const offsets = new Map<number, bigint>();
    const ask = async (led: number[]): Promise<void> => {
      const request = { topics: [topic], partitions: { [topic]: led }, timestamp, isolationLevel };
      const listed = await this.#consumer.listOffsets(request).catch((error: unknown) => {
        if (isRefusal(error)) throw explain(error);
      });
      listed?.get(topic)?.forEach((offset, index) => void offsets.set(index, offset));
    };
    await Promise.all(byLeader.values().map(ask));
    return offsets;
  }

  async readCommitted(partitions: readonly number[]): Promise<Map<number, Committed>> {
    const topics = [{ topic: this.#topic.topic, partitions: [...partitions] }];
    await explained(this.#consumer.listCommittedOffsets({ topics }));
    return new Map(this.#consumer.committed);
  }

  async commit(
    generation: Generation,
    topicId: string,
    wanted: ReadonlyMap<number, bigint>,
  ): Promise<boolean> {
    const { topic } = this.#topic;
    const pinned = { ...generation, topicId, isFenced: false };
    this.#consumer.pinned = pinned;
    const offsets = Array.from(wanted, ([partition, offset]) => ({
      topic,
      partition,
      offset,
      leaderEpoch: -1,
    }));
    await explained(this.#consumer.commit({ offsets }));
    return !pinned.isFenced;
  }

  async fetch(
    topicId: string,
    leader: number,
    offsets: ReadonlyMap<number, bigint>,
    waitMs: number,
    maxBytes: number,
  ): Promise<readonly Fetched[]> {
    const partitions = Array.from(offsets, ([partition, fetchOffset]) => ({
      partition,
      fetchOffset,
      partitionMaxBytes: FETCH_BYTES.partition,
      currentLeaderEpoch: -1,
      lastFetchedEpoch: -1,
    }));
    const reply = await this.#consumer
      .fetch({
        node: leader,
        topics: [{ topicId: topicId.slice(topicId.lastIndexOf('/') + 1), partitions }],
        connectionPool: this.#fetchPool,
        maxBytes,
        maxWaitTime: waitMs,
      })
      .catch((error: unknown) => (isRefusal(error) ? Promise.reject(explain(error)) : explain(error)));
    if (reply instanceof Error)
      return partitions.map(({ partition }) => ({ partition, problem: reply.message }));
    return reply.responses
      .flatMap((response) => response.partitions)
      .flatMap(({ partitionIndex: partition, errorCode, records }): Fetched[] => {
        const from = offsets.get(partition);
        if (from === undefined) return [];
        if (errorCode === 0) return [{ partition, ...recordsOf(records ?? [], from) }];
        const error = new ProtocolError(errorCode);
        if (isRefusal(error) || error.apiId === 'OFFSET_OUT_OF_RANGE') throw explain(error);
        return [{ partition, problem: `its leader refuses to serve it (${error.apiId})` }];
      });
  }

  join(member: GroupMember): void {
    const consumer = this.#consumer;
    let sentAtMs = Number.NEGATIVE_INFINITY;
    this.#member = member;
    consumer.on('consumer:heartbeat:start', () => {
      sentAtMs = this.#clock.monotonicMs();
    });
    consumer.on('consumer:heartbeat:end', () => member.onHeartbeat(sentAtMs));
    consumer.on('consumer:group:join', () => {
      const { memberId, generationId, assignments } = consumer;
      const own = assignments?.find(({ topic }) => topic === this.#topic.topic);
      member.onAssign({ memberId: memberId ?? '', generationId }, own?.partitions ?? []);
    });
    consumer.joinGroup({}).catch((error: unknown) => member.onError(explain(error)));
  }

  async checkDeadLetterTopic(): Promise<void> {
    const { deadLetterTopic } = this.#topic;
    await this.#producer?.metadata({ topics: [deadLetterTopic ?? ''] }).catch((error: unknown) => {
      throw new Error(`dead-letter topic ${deadLetterTopic}: ${explain(error).message}`);
    });
  }

  async sendDeadLetter(
    { key, value, headers }: FetchedRecord,
    added: Readonly<Record<string, string>>,
  ): Promise<void> {
    if (this.#producer === null) throw new Error('the trigger has no dead-letter topic');
    const pairs = [...headers, ...Object.entries(added).map((pair) => pair.map((text) => Buffer.from(text)))];
    const copy = { topic: this.#topic.deadLetterTopic ?? '', ...(key && { key }), ...(value && { value }) };
    // The keys are buffers, so the map keeps headers that have the same name.
    const messages = [{ ...copy, headers: new Map(pairs as [Buffer, Buffer][]) }];
    await explained(this.#producer.send({ messages, acks: -1 }));
  }

  /** A membership does not depend on a connection, and the library repeats the requests of one that closes. */
  setCredentials(credentials: BrokerCredentials): void {
    const next = clientOptions(this.#topic, credentials);
    for (const part of ['tls', 'sasl'] as const) {
      const shared = this.#options[part];
      if (typeof shared !== 'object') continue;
      for (const key of Object.keys(shared)) Reflect.deleteProperty(shared, key);
      Object.assign(shared, next[part]);
    }
    for (const connection of this.#connections) connection.close().catch(() => undefined);
  }

  async close(): Promise<void> {
    this.#member = null;
    await Promise.allSettled([this.#fetchPool.close(), this.#producer?.close(), this.#closeConsumer()]);
  }

  /** If leaving the group fails, the library stays open and goes on sending heartbeats. */
  async #closeConsumer(): Promise<void> {
    await new Promise((resolve) => this.#consumer.leaveGroup(true, resolve));
    await this.#consumer.close(true);
  }

  readonly #track = ({ connection }: { readonly connection: Connection }): void => {
    this.#connections.add(connection);
    connection.once('close', () => this.#connections.delete(connection));
  };
}
