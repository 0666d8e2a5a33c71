/** What the Kafka source needs from a client. `client.ts` implements it, and the tests have a model of the broker. */
import type { BrokerCredentials } from '../../../../protocols/schema/event-source.ts';
import type { FetchedRecord } from './records.ts';

export const NO_LEADER = -1;
/** The most that one fetch asks for. A broker counts compressed bytes. */
export const FETCH_BYTES = { total: 8 * 1024 ** 2, partition: 256 * 1024 };

export interface TopicState {
  /** `CLUSTER/TOPIC`, from the ids of both. A topic that is deleted and created again has another. */
  readonly id: string;
  /** The broker that leads each partition. */
  readonly leaders: readonly number[];
}

/** The broker accepts a member's commits only until the group's next rebalance has ended. */
export interface Generation {
  readonly memberId: string;
  readonly generationId: number;
}

export interface Committed {
  readonly offset: bigint;
  /** The topic's id at the time of the commit. Null if another kind of consumer made it. */
  readonly topicId: string | null;
}

/** `stable` is the start of the oldest open transaction, or else the end. A number is a timestamp in milliseconds. */
export type Position = 'first' | 'stable' | 'end' | number;

export type Fetched = { readonly partition: number } & (
  | { readonly records: readonly FetchedRecord[]; readonly next: bigint }
  | { readonly problem: string }
);

export interface GroupMember {
  /** The client awaits this before each join. */
  onRevoke(): Promise<void>;
  onAssign(generation: Generation, partitions: readonly number[]): void;
  /** The broker has accepted a heartbeat that was sent at this monotonic time. */
  onHeartbeat(sentAtMs: number): void;
  onError(error: Error): void;
}

/** One topic and one consumer group. A method rejects only if the connection cannot be used any further. */
export interface TopicClient {
  describe(): Promise<TopicState>;
  /** Leaves out the partitions whose leader does not respond. A timestamp after the last record gives -1. */
  listOffsets(topic: TopicState, partitions: readonly number[], at: Position): Promise<Map<number, bigint>>;
  readCommitted(partitions: readonly number[]): Promise<Map<number, Committed>>;
  /** Resolves with false if the generation has ended. Calls must not overlap. */
  commit(generation: Generation, topicId: string, offsets: ReadonlyMap<number, bigint>): Promise<boolean>;
  /**
   * Skips aborted transactions. Rejects if an offset is no longer in the topic.
   * @param maxBytes filled in the order of `offsets`. The first batch of records is returned even if it is larger
   */
  fetch(
    topicId: string,
    leader: number,
    offsets: ReadonlyMap<number, bigint>,
    waitMs: number,
    maxBytes: number,
  ): Promise<readonly Fetched[]>;
  join(member: GroupMember): void;
  checkDeadLetterTopic(): Promise<void>;
  sendDeadLetter(record: FetchedRecord, headers: Readonly<Record<string, string>>): Promise<void>;
  /** Keeps the membership. */
  setCredentials(credentials: BrokerCredentials): void;
  /** Leaves the group. Never rejects. */
  close(): Promise<void>;
}
