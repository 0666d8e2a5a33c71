/**
 * A model of a Kafka topic and its consumer group, with the classic rebalance protocol. `test/support/topic-contract.ts`
 * checks it and a real broker for the same behaviour.
 */

import type { Cancel } from '../../../node/base/lib/ports.ts';
import { SESSION_MS } from '../../../node/calls/sources/kafka/assignment.ts';
import type { FetchedRecord } from '../../../node/calls/sources/kafka/records.ts';
import {
  type Committed,
  type Fetched,
  type Generation,
  type GroupMember,
  NO_LEADER,
  type Position,
  type TopicClient,
  type TopicState,
} from '../../../node/calls/sources/kafka/types.ts';
import { Log } from './kafka-log.ts';
import type { ModelNode, World } from './world.ts';

const HEARTBEAT_MS = 1500;
const FETCHED_ENTRIES = 7;

interface Seat {
  seenAtMs: number;
  /** Set while the member waits for the end of a rebalance. */
  onAssign: ((assigned: { generation: Generation; partitions: number[] }) => void) | null;
}

export class ModelBroker {
  readonly world: World;
  logs: Log[];
  topicId = 'cluster/1';
  readonly committed = new Map<number, Committed>();
  /** The member that the last rebalance gave each partition. */
  owners: string[] = [];
  /** The chance that a commit or a dead letter fails, before or after its effect. */
  failureRate = 0;
  onCommit = (_partition: number, _committed: Committed): void => {};
  onDeadLetter = (_number: number): void => {};
  readonly #seats = new Map<string, Seat>();
  #generationId = 0;
  #isRebalancing = false;
  #ids = 1;

  constructor(world: World, partitions: number) {
    this.world = world;
    this.logs = Array.from({ length: partitions }, () => new Log());
    world.clock.every(500, () => {
      for (const [id, { seenAtMs, onAssign }] of this.#seats)
        if (onAssign === null && world.nowMs - seenAtMs > SESSION_MS) this.leave(id);
    });
  }

  newId(): string {
    return String(++this.#ids);
  }

  recreate(): void {
    this.logs = this.logs.map(() => new Log());
    this.topicId = `cluster/${this.newId()}`;
    this.committed.clear();
  }

  join(id: string): Promise<{ generation: Generation; partitions: number[] }> {
    return new Promise((onAssign) => {
      this.#seats.set(id, { seenAtMs: this.world.nowMs, onAssign });
      this.#rebalance();
    });
  }

  leave(id: string): void {
    if (this.#seats.delete(id)) this.#rebalance();
  }

  /** Returns false if the member must join again. */
  heartbeat(generation: Generation): boolean {
    return this.#accepts(generation) && !this.#isRebalancing;
  }

  commit(generation: Generation, topicId: string, offsets: ReadonlyMap<number, bigint>): boolean {
    if (!this.#accepts(generation)) return false;
    for (const [partition, offset] of offsets) {
      this.onCommit(partition, { offset, topicId });
      this.committed.set(partition, { offset, topicId });
    }
    return true;
  }

  unreliably<T>(effect: () => T): T {
    const { random } = this.world;
    if (!random.chance(this.failureRate)) return effect();
    if (random.chance(0.5)) effect();
    throw new Error('the connection was reset');
  }

  #accepts({ memberId, generationId }: Generation): boolean {
    const seat = this.#seats.get(memberId);
    if (seat === undefined || generationId !== this.#generationId) return false;
    seat.seenAtMs = this.world.nowMs;
    return true;
  }

  #rebalance(): void {
    const seats = [...this.#seats];
    this.#isRebalancing = seats.some(([, { onAssign }]) => onAssign === null);
    if (this.#isRebalancing) return;
    const generationId = ++this.#generationId;
    this.owners = this.logs.map((_, index) => seats[(index + generationId) % seats.length]?.[0] ?? '');
    for (const [memberId, seat] of seats) {
      const partitions = [...this.owners.keys()].filter((index) => this.owners[index] === memberId);
      seat.onAssign?.({ generation: { memberId, generationId }, partitions });
      Object.assign(seat, { onAssign: null, seenAtMs: this.world.nowMs });
    }
  }
}

export class ModelClient implements TopicClient {
  readonly id: string;
  readonly #broker: ModelBroker;
  readonly #node: ModelNode;
  #cancelHeartbeat: Cancel | undefined;
  #isClosed = false;

  constructor(broker: ModelBroker, node: ModelNode) {
    this.id = broker.newId();
    this.#broker = broker;
    this.#node = node;
  }

  describe(): Promise<TopicState> {
    return this.#node.request(() => ({
      id: this.#broker.topicId,
      leaders: this.#broker.logs.map(({ hasLeader }, index) => (hasLeader ? index % 2 : NO_LEADER)),
    }));
  }

  listOffsets(_topic: TopicState, partitions: readonly number[], at: Position): Promise<Map<number, bigint>> {
    return this.#node.request(() => {
      const led = [...this.#broker.logs.entries()].filter(
        ([index, log]) => log.hasLeader && partitions.includes(index),
      );
      return new Map(led.map(([index, log]) => [index, typeof at === 'number' ? log.offsetAt(at) : log[at]]));
    });
  }

  readCommitted(): Promise<Map<number, Committed>> {
    return this.#node.request(() => new Map(this.#broker.committed));
  }

  commit(generation: Generation, topicId: string, offsets: ReadonlyMap<number, bigint>): Promise<boolean> {
    return this.#node.request(() =>
      this.#broker.unreliably(() => this.#broker.commit(generation, topicId, offsets)),
    );
  }

  fetch(
    topicId: string,
    _leader: number,
    offsets: ReadonlyMap<number, bigint>,
    waitMs: number,
  ): Promise<Fetched[]> {
    const read = (): Fetched[] =>
      [...offsets].flatMap(([index, from]) => this.#read(topicId, index, from) ?? []);
    return this.#node.request(async () => {
      if (read().length === 0)
        await new Promise<void>((resolve) => this.#broker.world.clock.after(waitMs, resolve));
      return read();
    });
  }

  join(member: GroupMember): void {
    const node = this.#node;
    const rejoin = async (): Promise<void> => {
      await member.onRevoke();
      if (this.#isClosed) return;
      const { generation, partitions } = await node.request(() => this.#broker.join(this.id));
      if (this.#isClosed) return;
      member.onAssign(generation, partitions);
      beat(generation);
    };
    const beat = (generation: Generation): void => {
      this.#cancelHeartbeat = node.after(HEARTBEAT_MS, async () => {
        const sentAtMs = node.monotonicMs();
        const isAccepted = await node.request(() => this.#broker.heartbeat(generation));
        if (this.#isClosed) return;
        if (!isAccepted) return rejoin();
        member.onHeartbeat(sentAtMs);
        beat(generation);
      });
    };
    void rejoin();
  }

  async checkDeadLetterTopic(): Promise<void> {}

  sendDeadLetter({ value }: FetchedRecord): Promise<void> {
    return this.#node.request(() =>
      this.#broker.unreliably(() => this.#broker.onDeadLetter(Number(String(value)))),
    );
  }

  setCredentials(): void {}

  close(): Promise<void> {
    this.#isClosed = true;
    this.#cancelHeartbeat?.();
    return this.#node.request(() => this.#broker.leave(this.id));
  }

  #read(topicId: string, partition: number, from: bigint): Fetched | null {
    const log = this.#broker.logs[partition];
    if (topicId !== this.#broker.topicId || !log?.hasLeader)
      return { partition, problem: 'it has no leader' };
    if (from < log.first || from > log.end) throw new Error('the offset is out of range');
    const { stable } = log;
    const entries = log.entries
      .filter(({ offset }) => offset >= from && offset < stable)
      .slice(0, FETCHED_ENTRIES);
    const last = entries.at(-1);
    if (last === undefined) return null;
    const records = entries
      .filter(({ number, state }) => number !== null && state === 'committed')
      .map(
        ({ offset, number, timestamp }): FetchedRecord => ({
          offset,
          key: null,
          value: Buffer.from(String(number)),
          headers: [],
          length: 1,
          timestamp: BigInt(timestamp),
          timestampType: 'CREATE_TIME',
        }),
      );
    return { partition, records, next: last.offset + 1n };
  }
}
