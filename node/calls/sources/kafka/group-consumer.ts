/**
 * Adapts the library's consumer at the level of its requests. The library would repeat a refused commit in the next
 * generation, fail a whole response for one partition, and assign only its own topics to the members of a group.
 */
import {
  type API,
  type Callback,
  Consumer,
  findErrorBy,
  type GroupPartitionsAssigner,
  kGetApi,
  ResponseError,
} from '@platformatic/kafka';
import type { Committed, Generation } from './types.ts';

/** Precedes the topic's id in the metadata of a commit. */
const STAMP = 'fsched ';

type Done = (error: Error | null, response?: unknown) => void;
type Request = (...words: unknown[]) => void;

interface CommitTopic {
  readonly partitions: readonly object[];
}

interface OffsetTopics {
  readonly topics?: readonly {
    readonly partitions: readonly {
      partitionIndex: number;
      committedOffset: bigint;
      metadata: string | null;
    }[];
  }[];
  readonly groups?: readonly OffsetTopics[];
}

export class GroupConsumer extends Consumer {
  /** The commit in progress. */
  pinned: (Generation & { readonly topicId: string; isFenced: boolean }) | null = null;
  /** The committed offsets that were last read, by partition. */
  readonly committed = new Map<number, Committed>();

  override [kGetApi]<Words extends unknown[], Response>(
    name: string,
    callback: Callback<API<Words, Response>>,
  ): void {
    super[kGetApi]<Words, Response>(name, (error, api) => {
      if (error || api === undefined) return callback(error);
      const send: Request = (...words) => {
        const done = words.pop() as Done;
        const sent = name === 'OffsetCommit' ? this.#pin(words) : words;
        const onEnd: Done = (failure, response) => {
          if (name === 'OffsetFetch' && !failure) this.#noteCommitted(response as OffsetTopics);
          if (failure instanceof ResponseError && this.#hides(name, failure)) done(null, failure.response);
          else done(failure, response);
        };
        Reflect.apply(api, undefined, [...sent, onEnd]);
      };
      callback(null, Object.assign(send, api));
    });
  }

  #pin([connection, group, _generation, _member, instance, topics]: readonly unknown[]): unknown[] {
    const { generationId, memberId, topicId } = this.pinned ?? {};
    const stamped = (topics as readonly CommitTopic[]).map((topic) => ({
      ...topic,
      partitions: topic.partitions.map((partition) => ({ ...partition, committedMetadata: STAMP + topicId })),
    }));
    return [connection, group, generationId, memberId, instance, stamped];
  }

  /** Whether the library must not see an error, because the caller deals with it. */
  #hides(name: string, error: ResponseError): boolean {
    if (name === 'Metadata' || name === 'Fetch')
      return error.errors.every(({ path }) => /\/partitions\/\d+$/.test(path));
    if (name !== 'OffsetCommit' || this.pinned === null) return false;
    this.pinned.isFenced = Boolean(findErrorBy(error, 'needsRejoin', true));
    return this.pinned.isFenced;
  }

  #noteCommitted({ topics = [], groups = [] }: OffsetTopics): void {
    for (const group of groups) this.#noteCommitted(group);
    for (const { partitionIndex, committedOffset, metadata } of topics.flatMap(
      ({ partitions }) => partitions,
    )) {
      const topicId = metadata?.startsWith(STAMP) ? metadata.slice(STAMP.length) : null;
      if (committedOffset < 0n) this.committed.delete(partitionIndex);
      else this.committed.set(partitionIndex, { offset: committedOffset, topicId });
    }
  }
}

/** Deals each topic's partitions to the members that have subscribed to it. */
export const assignBySubscription: GroupPartitionsAssigner = (_leader, members, _topics, metadata) => {
  const ids = [...members.keys()].sort();
  const subscribersOf = (topic: string): string[] =>
    ids.filter((id) => members.get(id)?.topics?.includes(topic));
  return ids.map((memberId) => {
    const assignments = (members.get(memberId)?.topics ?? []).map((topic) => {
      const subscribers = subscribersOf(topic);
      const all = [...Array(metadata.topics.get(topic)?.partitionsCount ?? 0).keys()];
      const partitions = all.filter((index) => subscribers[index % subscribers.length] === memberId);
      return [topic, { topic, partitions }] as const;
    });
    return { memberId, assignments: new Map(assignments) };
  });
};
