/** Decides where a partition starts. In doubt it starts earlier, because a repeated record is better than a lost one. Pure. */
import type { KafkaTopic, TopicOrigin } from '../../../../protocols/schema/event-source.ts';
import type { Committed } from './types.ts';

export interface StartRule extends Pick<KafkaTopic, 'start' | 'startAtMs'> {
  readonly createdAtMs: number;
  readonly origin?: TopicOrigin | undefined;
}

export interface Bounds {
  readonly first: bigint;
  /** The start of the oldest open transaction, or else the end. */
  readonly stable: bigint;
  readonly end: bigint;
}

export interface Start {
  readonly offset: bigint;
  readonly problem?: string;
}

/** An offset, the first record from a time on, or the first record of all. */
export type Wish = bigint | { readonly atMs: number } | 'first';

const clusterOf = (topicId: string): string => topicId.slice(0, topicId.lastIndexOf('/'));
/** Offsets in another cluster are not suspect, because a mirror translates them. */
const isEarlierTopic = (earlier: string | null, topicId: string): boolean =>
  earlier !== null && earlier !== topicId && clusterOf(earlier) === clusterOf(topicId);

export function wishOf(
  partition: number,
  topicId: string,
  committed: Committed | undefined,
  { start, startAtMs, createdAtMs, origin }: StartRule,
): Wish {
  if (committed !== undefined) return isEarlierTopic(committed.topicId, topicId) ? 'first' : committed.offset;
  if (start !== 'latest') return startAtMs === undefined ? 'first' : { atMs: startAtMs };
  if (origin === undefined) return { atMs: createdAtMs };
  if (isEarlierTopic(origin.topicId, topicId)) return 'first';
  if (origin.topicId !== topicId) return { atMs: createdAtMs };
  const end = origin.ends[partition];
  // All records of a partition that was added later are new.
  return end === undefined ? 'first' : end === null ? { atMs: createdAtMs } : BigInt(end);
}

/** @param byTime the offset that the broker found for a wish with a time, or -1 if no record is that new */
export function startOf(partition: number, wish: Wish, { first, stable, end }: Bounds, byTime = -1n): Start {
  if (wish === 'first') return { offset: first };
  if (typeof wish === 'object') {
    const offset = byTime < 0n ? stable : byTime;
    return { offset: offset < first ? first : offset };
  }
  if (wish >= first && wish <= end) return { offset: wish };
  const problem =
    wish < first
      ? `the topic's retention deleted offsets ${wish} to ${first - 1n} of partition ${partition} before they were consumed`
      : `partition ${partition} ends at offset ${end}, before the group's offset ${wish}, so it is read from its start`;
  return { offset: first, problem };
}
