/** Reads from the broker what `start.ts` needs. */
import { type Bounds, type Start, type StartRule, startOf, wishOf } from './start.ts';
import type { TopicClient, TopicState } from './types.ts';

/** Leaves out the partitions whose leader does not respond. */
export async function readStarts(
  client: Pick<TopicClient, 'listOffsets' | 'readCommitted'>,
  topic: TopicState,
  partitions: readonly number[],
  rule: StartRule,
): Promise<Map<number, Start & Bounds>> {
  // Offsets only grow, so this order keeps each of them within those that are read after it.
  const committed = await client.readCommitted(partitions);
  const wishes = new Map(
    partitions.map((index) => [index, wishOf(index, topic.id, committed.get(index), rule)]),
  );
  const stables = await client.listOffsets(topic, partitions, 'stable');
  const timed = [...wishes].flatMap(([index, wish]) => (typeof wish === 'object' ? { index, ...wish } : []));
  const indexes = timed.map(({ index }) => index);
  const byTime = timed[0] && (await client.listOffsets(topic, indexes, timed[0].atMs));
  const firsts = await client.listOffsets(topic, [...stables.keys()], 'first');
  const ends = await client.listOffsets(topic, [...firsts.keys()], 'end');
  const starts = new Map<number, Start & Bounds>();
  for (const [index, wish] of wishes) {
    const [first, stable, end] = [firsts, stables, ends].map((offsets) => offsets.get(index));
    if (first === undefined || stable === undefined || end === undefined) continue;
    if (typeof wish === 'object' && !byTime?.has(index)) continue;
    const bounds = { first, stable, end };
    starts.set(index, { ...bounds, ...startOf(index, wish, bounds, byTime?.get(index)) });
  }
  return starts;
}
