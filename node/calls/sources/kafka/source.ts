/**
 * A Kafka topic, as one member of a consumer group. It carries out the decisions of `Assignment` and `Partition`, and
 * fetches only for partitions that have room. While its tenant's share of the memory is full, it fetches only after
 * it has delivered all its records, and then one partition from each broker.
 */
import {
  type Backlog,
  type BlockedPartition,
  type BrokerCredentials,
  type KafkaTopic,
  MAX_BLOCKED_PARTITIONS,
  MAX_ORIGIN_PARTITIONS,
  type TopicOrigin,
} from '../../../../protocols/schema/event-source.ts';
import { sumOf } from '../../../../protocols/schema/statistics.ts';
import { reasonOf } from '../../../base/net/broker.ts';
import {
  type Batch,
  type Failure,
  jsonList,
  type Message,
  type Source,
  type SourceContext,
} from '../types.ts';
import { untilRaised } from '../until-raised.ts';
import type { Assignment } from './assignment.ts';
import { Membership } from './membership.ts';
import type { Partition } from './partition.ts';
import { toMessage } from './records.ts';
import { FETCH_BYTES, type Fetched, NO_LEADER, type TopicClient } from './types.ts';

const FETCH_WAIT_MS = { idle: 500, busy: 20 };
const IDLE_MS = 20_000;
/** The client reports a fetch without a response only after its retries, which take five minutes. */
const OVERDUE_FETCH_MS = 30_000;
/** About how much larger small compressed records are in memory than in a fetch. */
const EXPANSION = 32;

export class KafkaSource implements Source {
  readonly #topic: KafkaTopic;
  readonly #context: SourceContext;
  readonly #client: TopicClient;
  readonly #group: Membership;
  /** The brokers with a fetch in progress. */
  readonly #fetching = new Map<
    number,
    { readonly sinceMs: number; readonly wanting: readonly Partition[] }
  >();
  #turns = 0;
  /** What this source has added to `prefetched`. */
  #heldBytes = 0;

  constructor(topic: KafkaTopic, context: SourceContext, client: TopicClient) {
    this.#topic = topic;
    this.#context = context;
    this.#client = client;
    this.#group = new Membership(topic, { ...context, client, onChange: () => this.#fetchSoon() });
  }

  get blocked(): readonly BlockedPartition[] {
    const { assignment } = this.#group;
    if (assignment === null) return [];
    const { blocked } = assignment;
    const nowMs = this.#context.clock.monotonicMs();
    const error = `its leader has not responded to a fetch for ${OVERDUE_FETCH_MS / 1000} s; check the network`;
    const overdue = [...this.#fetching.values()]
      .flatMap(({ sinceMs, wanting }) => (nowMs - sinceMs >= OVERDUE_FETCH_MS ? wanting : []))
      .filter(({ index }) => !blocked.some(({ partition }) => partition === index))
      .map(({ index, position }) => ({ partition: index, offset: String(position), attempts: 1, error }));
    return [...blocked, ...overdue].slice(0, MAX_BLOCKED_PARTITIONS);
  }

  async check(): Promise<void> {
    await this.backlog();
    await this.#client.checkDeadLetterTopic();
  }

  async origin(): Promise<TopicOrigin | null> {
    const topic = await this.#group.describe();
    const all = [...topic.leaders.keys()];
    if (all.length > MAX_ORIGIN_PARTITIONS) return null;
    const ends = await this.#client.listOffsets(topic, all, 'stable');
    return {
      topicId: topic.id,
      ends: all.map((index) => (ends.has(index) ? Number(ends.get(index)) : null)),
    };
  }

  async backlog(): Promise<Backlog> {
    const topic = await this.#group.describe();
    const starts = await this.#group.readStarts(topic, [...topic.leaders.keys()]);
    const messages = sumOf([...starts.values()], ({ offset, stable }) =>
      Math.max(0, Number(stable - offset)),
    );
    return { messages, partitions: topic.leaders.length };
  }

  async next(signal: AbortSignal): Promise<Batch | null> {
    const { clock } = this.#context;
    const group = this.#group;
    group.join();
    for (const untilMs = clock.monotonicMs() + IDLE_MS; !signal.aborted;) {
      if (group.error !== null) throw group.error;
      const { assignment } = group;
      const nowMs = clock.monotonicMs();
      const due = assignment?.next(nowMs);
      if (assignment && due && due.dueAtMs <= nowMs) return this.#take(assignment, due);
      if (nowMs >= untilMs) break;
      await untilRaised(group.changed, clock, Math.min(due?.dueAtMs ?? untilMs, untilMs) - nowMs, signal);
    }
    return null;
  }

  eventOf(messages: readonly Message[]): string {
    const [servers, key] = [this.#topic.brokers.join(), messages[0]?.orderKey].map((text) =>
      JSON.stringify(text),
    );
    return `{"eventSource":"SelfManagedKafka","bootstrapServers":${servers},"records":{${key}:${jsonList(messages)}}}`;
  }

  setCredentials(credentials: BrokerCredentials): void {
    this.#client.setCredentials(credentials);
  }

  async close(): Promise<void> {
    await this.#group.stop();
    this.#hold(0);
    await this.#client.close();
  }

  get #freeBytes(): number {
    return this.#context.prefetched?.remaining(this.#context.settings.tenant) ?? Number.POSITIVE_INFINITY;
  }

  #hold(bytes: number): void {
    this.#context.prefetched?.add(this.#context.settings.tenant, bytes - this.#heldBytes);
    this.#heldBytes = bytes;
  }

  #fetchSoon(): void {
    const { assignment, topic } = this.#group;
    this.#hold(sumOf(assignment?.open ?? [], ({ size }) => size));
    if (assignment === null || topic === null) return;
    if (this.#heldBytes > 0 && this.#freeBytes <= 0) {
      for (const partition of assignment.open) partition.endWindow(this.#context.clock.monotonicMs());
      return;
    }
    for (const [leader, led] of Map.groupBy(
      assignment.open,
      ({ index }) => topic.leaders[index] ?? NO_LEADER,
    ))
      if (!this.#fetching.has(leader) && led.some(({ wantsRecords }) => wantsRecords))
        this.#fetch(topic.id, leader, led).catch(this.#group.fail);
  }

  async #fetch(topicId: string, leader: number, led: readonly Partition[]): Promise<void> {
    const wanting = led.filter(({ wantsRecords }) => wantsRecords).sort((a, b) => a.turn - b.turn);
    const offsets = new Map(wanting.map(({ index, fetchOffset }) => [index, fetchOffset]));
    // A partition that is left out may soon need the next fetch.
    const isBusy = led.some((partition) => !partition.wantsRecords && partition.blocked() === null);
    const waitMs = isBusy ? FETCH_WAIT_MS.busy : FETCH_WAIT_MS.idle;
    const affordable = Math.floor(this.#freeBytes / EXPANSION);
    const maxBytes = Math.max(FETCH_BYTES.partition, Math.min(affordable, FETCH_BYTES.total));
    this.#fetching.set(leader, { sinceMs: this.#context.clock.monotonicMs(), wanting });
    const replies = await (leader === NO_LEADER
      ? wanting.map(({ index }) => ({ partition: index, problem: 'it has no leader' }))
      : this.#client.fetch(topicId, leader, offsets, waitMs, maxBytes));
    this.#fetching.delete(leader);
    this.#store(wanting, replies);
    this.#group.review();
    this.#fetchSoon();
  }

  /** Records beyond the tenant's share are fetched again. The first partition's stay, so that no broker starves. */
  #store(wanting: readonly Partition[], replies: readonly Fetched[]): void {
    const nowMs = this.#context.clock.monotonicMs();
    const byIndex = new Map(replies.map((reply) => [reply.partition, reply]));
    let freeBytes = Math.max(1, this.#freeBytes);
    for (const partition of wanting) {
      // A broker leaves out the partitions that have nothing new.
      const reply = byIndex.get(partition.index) ?? { records: [], next: partition.fetchOffset };
      if ('problem' in reply) partition.noteUnreadable(reply.problem);
      else if (freeBytes > 0) {
        const { size } = partition;
        partition.append(reply.records, reply.next, nowMs);
        freeBytes -= partition.size - size;
        if (reply.records.length > 0) partition.turn = ++this.#turns;
      }
    }
  }

  #take(assignment: Assignment, partition: Partition): Batch {
    const { clock, hasSignedHeaders = false } = this.#context;
    const place = { topic: this.#topic.topic, partition: partition.index, hasSignedHeaders };
    const messages = partition.take().map((record) => toMessage(record, place));
    return {
      messages,
      isFull: assignment.next(clock.monotonicMs()) !== null,
      isRevoked: () => !assignment.isHeld(clock.monotonicMs()),
      settle: (failure) =>
        this.#settle(partition, messages.length, failure).finally(() => {
          partition.release();
          this.#group.review();
          this.#fetchSoon();
        }),
    };
  }

  async #settle(partition: Partition, count: number, failure: Failure | null): Promise<number> {
    const nowMs = this.#context.clock.monotonicMs();
    partition.settle(count, failure, nowMs);
    const { exhausted, index } = partition;
    if (exhausted === undefined || failure?.blame !== 'message') return 0;
    const origin = `${this.#topic.topic}-${index}-${exhausted.offset}`;
    try {
      await this.#client.sendDeadLetter(exhausted, {
        'fsched-error': failure.cause,
        'fsched-origin': origin,
      });
      partition.advance(1, nowMs);
      return 1;
    } catch (error) {
      // Rejecting would close the connection, and so stop the other partitions too.
      partition.keepExhausted(reasonOf(error));
      return 0;
    }
  }
}
