/** What the Kafka source relies on in a broker. The same checks run against the model and against real Kafka. */
import assert from 'node:assert/strict';
import type { Generation, TopicClient } from '../../node/calls/sources/kafka/types.ts';

/** A new topic with one partition, and a new group. */
export interface TopicUnderTest {
  connect(): TopicClient;
  append(number: number): Promise<unknown>;
  /** Appends a record in a new transaction, and returns a function that ends it. */
  begin(number: number): Promise<(state: 'committed' | 'aborted') => Promise<unknown>>;
  deleteBefore(offset: bigint): Promise<unknown>;
  recreate(): Promise<unknown>;
  /** Resolves once `check` no longer throws. */
  until(check: () => unknown): Promise<unknown>;
}

/** Joins the group. The result lists the member's generations. */
function join(client: TopicClient): Generation[] {
  const generations: Generation[] = [];
  client.join({
    onRevoke: async () => {},
    onAssign: (generation) => void generations.push(generation),
    onHeartbeat() {},
    onError() {},
  });
  return generations;
}

export async function checkTopicContract(topic: TopicUnderTest): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const connect = (): TopicClient => stack.adopt(topic.connect(), (client) => client.close());
  const client = connect();
  const state = await client.describe();
  const bounds = (...expected: bigint[]): Promise<unknown> =>
    topic.until(async () => {
      const listed = (['first', 'stable', 'end'] as const).map((at) => client.listOffsets(state, [0], at));
      assert.deepEqual(
        (await Promise.all(listed)).map((offsets) => offsets.get(0)),
        expected,
      );
    });
  const fetch = async (from: bigint) =>
    (await client.fetch(state.id, state.leaders[0] ?? 0, new Map([[0, from]]), 20, 1024 ** 2))[0];
  const readFrom = async (from: bigint): Promise<unknown[]> => {
    const reply = await fetch(from);
    if (reply === undefined || 'problem' in reply || reply.next === from) return [from];
    return [...reply.records.map(({ value }) => Number(String(value))), ...(await readFrom(reply.next))];
  };

  // A marker takes an offset, an aborted record is skipped, and an open transaction hides all later records.
  await topic.append(1);
  await (await topic.begin(2))('aborted');
  await bounds(0n, 3n, 3n);
  const end = await topic.begin(3);
  await topic.append(4);
  await bounds(0n, 3n, 5n);
  assert.deepEqual([await readFrom(0n), await readFrom(4n)], [[1, 3n], [4n]]);
  assert.equal((await client.listOffsets(state, [0], 2 ** 50)).get(0), -1n);
  await end('committed');
  await bounds(0n, 6n, 6n);
  assert.deepEqual(await readFrom(3n), [3, 4, 6n]);

  // A commit keeps the topic's id, and only the current generation can make one.
  const generations = join(client);
  const commit = (at: number, offset: bigint): Promise<boolean> =>
    client.commit(generations.at(at) ?? assert.fail(), state.id, new Map([[0, offset]]));
  await topic.until(() => assert.equal(generations.length, 1));
  assert.deepEqual([await client.readCommitted([0]), await commit(0, 4n)], [new Map(), true]);
  join(connect());
  await topic.until(() => assert.equal(generations.length, 2));
  assert.equal(await commit(0, 1n), false);
  assert.deepEqual(await client.readCommitted([0]), new Map([[0, { offset: 4n, topicId: state.id }]]));

  await topic.deleteBefore(4n);
  await bounds(4n, 6n, 6n);
  for (const outside of [3n, 7n]) await assert.rejects(fetch(outside), /range/);

  // A topic that is created again has another id and no offsets, and is never served under the old id.
  await topic.recreate();
  await topic.until(async () => {
    assert.notEqual((await client.describe()).id, state.id);
    assert.deepEqual(await client.readCommitted([0]), new Map());
  });
  await topic.append(5);
  assert.ok('problem' in ((await fetch(0n).catch(() => ({ problem: '' }))) ?? {}));
}
