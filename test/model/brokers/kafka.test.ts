/** Real consumers against the model of a broker, through seeded series of operations and faults. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TenantPool } from '../../../node/base/lib/tenant-shares.ts';
import { KafkaSource } from '../../../node/calls/sources/kafka/source.ts';
import type { CallOutcome } from '../../../node/calls/sources/types.ts';
import type { TopicOrigin } from '../../../protocols/schema/event-source.ts';
import { checkTopicContract } from '../../support/topic-contract.ts';
import { KAFKA, returns, settingsOf } from '../../unit/node/calls/sources/fixtures.ts';
import { ModelBroker, ModelClient } from './kafka-broker.ts';
import { Log } from './kafka-log.ts';
import { ModelNode, play, seedsOf, World } from './world.ts';

const HOUR_MS = 3_600_000;
const isPoison = (number: number): boolean => number % 53 === 0;

class Sequence {
  readonly world: World;
  readonly broker: ModelBroker;
  /** The records that have had a successful call or a dead letter, or that the trigger need not deliver. */
  readonly handled = new Set<number>();
  readonly succeeded = new Set<number>();
  duplicates = 0;
  nodes: ModelNode[] = [];
  /** Whether calls can fail, be refused, or outlast a rebalance. */
  hasTrouble = true;
  readonly #start: 'earliest' | 'latest';
  readonly #origin: TopicOrigin;
  readonly #createdAtMs: number;
  /** Every fourth seed has memory for only a few records. */
  readonly #memoryBytes: number;
  #numbers = 0;

  constructor(seed: number) {
    this.world = new World(seed);
    this.#memoryBytes = seed % 4 === 0 ? 4096 : 2 ** 30;
    const { random, clock } = this.world;
    this.broker = new ModelBroker(this.world, 3);
    const { logs, committed, topicId } = this.broker;
    for (let count = 0; count < 4; count++) this.produce(random.chance(0.3) ? 'open' : 'committed');
    this.#start = random.pick(['earliest', 'latest']);
    this.#origin = { topicId, ends: logs.map(({ stable }) => Number(stable)) };
    this.#createdAtMs = clock.nowMs();
    for (const [index, log] of logs.entries()) {
      // Another consumer, which also reads open transactions, may have used the group.
      if (random.chance(0.3))
        committed.set(index, { offset: BigInt(random.between(0, Number(log.end))), topicId: null });
      const start = committed.get(index)?.offset ?? (this.#start === 'latest' ? log.stable : 0n);
      for (const { offset, number } of log.entries) if (offset < start) this.handled.add(number ?? -1);
    }
    this.#watchCommits();
  }

  get missing(): number[] {
    const all = this.broker.logs.flatMap(({ deliverable }) => deliverable);
    return all.flatMap(({ number }) => (this.handled.has(number ?? -1) ? [] : (number ?? -1)));
  }

  produce(state: 'committed' | 'open' = 'committed'): void {
    const { random, clock } = this.world;
    const log = random.pick(this.broker.logs);
    const timestamp = clock.nowMs() - random.pick([0, HOUR_MS]);
    for (let count = random.between(1, 20); count > 0; count--) log.append(++this.#numbers, timestamp, state);
  }

  addNode(): void {
    const { random } = this.world;
    const node = new ModelNode(this.world);
    const settings = settingsOf({
      kafka: { ...KAFKA, start: this.#start, max_retries: 1, dead_letter_topic: 'dead' },
      batch_size: random.pick([1, 5, 30]),
      batch_window_seconds: random.pick([0, 0.5, 3]),
      report_batch_item_failures: true,
    });
    const context = { settings, credentials: {}, createdAtMs: this.#createdAtMs, origin: this.#origin };
    let client: ModelClient;
    const connect = (): KafkaSource => {
      client = new ModelClient(this.broker, node);
      const prefetched = new TenantPool(this.#memoryBytes);
      const full = { ...context, prefetched, clock: node, onProblem: () => {} };
      return new KafkaSource(settings.kafka ?? assert.fail(), full, client);
    };
    node.consume(settings, connect, (event) => this.#call(node, client.id, event));
    this.nodes.push(node);
  }

  removeNode(): ModelNode | undefined {
    return this.nodes.splice(this.world.random.between(0, this.nodes.length - 1), 1)[0];
  }

  /** Repairs everything, and waits until the group has committed the end of each partition. */
  async finish(): Promise<void> {
    const { broker, world } = this;
    this.hasTrouble = false;
    broker.failureRate = 0;
    for (const log of broker.logs) {
      log.hasLeader = true;
      log.endTransaction(world.random.pick(['committed', 'aborted']), world.clock.nowMs());
    }
    if (this.nodes.length === 0) this.addNode();
    const isEmpty = (): boolean =>
      broker.logs.every(({ end }, index) => broker.committed.get(index)?.offset === end) &&
      this.nodes.every(({ consumer }) => consumer?.report().backlog?.messages === 0);
    await world.pass(300_000, isEmpty);
    assert.deepEqual([world.violations, this.missing], [[], []]);
    assert.ok(isEmpty(), 'the backlog does not reach 0');
  }

  #watchCommits(): void {
    const { broker, world, handled } = this;
    broker.onDeadLetter = (number) => void handled.add(number);
    broker.onCommit = (partition, { offset, topicId }) => {
      const before = broker.committed.get(partition);
      if (topicId !== broker.topicId)
        return world.check(before?.topicId !== broker.topicId, 'a stale topic overwrites');
      const isBack =
        before !== undefined && (before.topicId ?? topicId) === topicId && offset < before.offset;
      world.check(!isBack, `partition ${partition} goes back from ${before?.offset} to ${offset}`);
      world.check(
        this.#isHandledBefore(partition, offset),
        `partition ${partition} skips records before ${offset}`,
      );
    };
  }

  #isHandledBefore(partition: number, end: bigint): boolean {
    const records = this.broker.logs[partition]?.deliverable ?? [];
    return records.every(({ offset, number }) => offset >= end || this.handled.has(number ?? -1));
  }

  async #call(node: ModelNode, memberId: string, event: string): Promise<CallOutcome> {
    const { broker, world } = this;
    const { random } = world;
    type Delivered = { partition: number; offset: number; value: string };
    const records = Object.values<Delivered[]>(JSON.parse(event).records).flat();
    const numbers = records.map(({ value }) => Number(atob(value)));
    const { partition, offset } = records[0] ?? assert.fail();
    world.check(
      broker.owners[partition] === memberId,
      `a call for partition ${partition} from a former owner`,
    );
    if (broker.logs[partition]?.entries.some(({ number }) => number === numbers[0]))
      world.check(this.#isHandledBefore(partition, BigInt(offset)), `record ${numbers[0]} overtakes another`);
    const trouble = this.hasTrouble ? random.next() : 1;
    const durationMs = trouble < 0.02 ? random.between(8000, 20_000) : random.between(1, 300);
    await new Promise<void>((resolve) => node.after(durationMs, resolve));
    if (trouble >= 0.02 && trouble < 0.07) return { type: 'not-started', message: 'throttled' };
    const bad =
      trouble >= 0.07 && trouble < 0.12 ? random.between(0, numbers.length - 1) : numbers.findIndex(isPoison);
    if (bad >= 0 && random.chance(0.5)) return { type: 'error', message: 'raised' };
    for (const number of bad < 0 ? numbers : numbers.slice(0, bad)) {
      if (this.succeeded.has(number)) this.duplicates += 1;
      this.succeeded.add(number);
      this.handled.add(number);
    }
    const failed = records[bad];
    const itemIdentifier = failed && { partition: `jobs-${partition}`, offset: failed.offset };
    return returns({ batchItemFailures: itemIdentifier ? [{ itemIdentifier }] : [] });
  }
}

type Operation = (sequence: Sequence) => unknown;

const PLANNED: readonly Operation[] = [
  ...Array<Operation>(4).fill((sequence) => sequence.produce()),
  (sequence) => sequence.produce('open'),
  ({ broker, world }) =>
    world.random
      .pick(broker.logs)
      .endTransaction(world.random.pick(['committed', 'aborted']), world.clock.nowMs()),
  ...Array<Operation>(2).fill((sequence) => sequence.nodes.length < 3 && sequence.addNode()),
  (sequence) => sequence.removeNode()?.consumer?.stop(),
  ({ broker }) => broker.logs.length < 5 && broker.logs.push(new Log()),
  ({ broker, world }) => {
    const log = world.random.pick(broker.logs);
    log.hasLeader = false;
    world.clock.after(world.random.between(500, 20_000), () => {
      log.hasLeader = true;
    });
  },
];

const FAULTS: readonly Operation[] = [
  (sequence) => sequence.removeNode()?.pause(),
  ...Array<Operation>(2).fill(({ nodes, world }) => {
    const node = nodes[world.random.between(0, nodes.length - 1)];
    node?.pause();
    world.clock.after(world.random.between(1000, 30_000), () => node?.resume());
  }),
  ({ broker, world }) => {
    broker.failureRate = world.random.pick([0, 0, 0.3]);
  },
  ({ broker, world }) => {
    const log = world.random.pick(broker.logs);
    log.deleteBefore(BigInt(world.random.between(Number(log.first), Number(log.stable))));
  },
  (sequence) => {
    if (sequence.world.random.chance(0.5)) return;
    sequence.broker.recreate();
    for (let count = 0; count < 12; count++) sequence.produce();
  },
];

for (const seed of seedsOf(80))
  test(`no record is lost or overtaken, and no offset goes back (SEED=${seed})`, () =>
    play(new Sequence(seed), [...PLANNED, ...FAULTS]));

for (const seed of seedsOf(24))
  test(`planned operations repeat no record (SEED=${seed})`, async () => {
    const sequence = new Sequence(seed);
    sequence.hasTrouble = false;
    await play(sequence, PLANNED);
    assert.deepEqual([sequence.duplicates, sequence.succeeded.size > 0], [0, true]);
  });

test('the other partitions go on while one has no leader, and the status names it', async () => {
  const sequence = new Sequence(1);
  const { broker, world } = sequence;
  const blocked = () =>
    sequence.nodes[0]?.consumer?.report().blocked.map(({ partition, error }) => `${partition}: ${error}`);
  sequence.hasTrouble = false;
  const [first = assert.fail(), second = assert.fail(), third = assert.fail()] = broker.logs;
  first.hasLeader = false;
  sequence.addNode();
  await world.pass(10_000);
  second.hasLeader = false;
  third.append(1001, 0);
  third.endTransaction('committed', 0);
  await world.pass(10_000);
  assert.deepEqual(
    [sequence.handled.has(1001), blocked()],
    [true, ['1: it has no leader', '0: it has no leader']],
  );
  await sequence.finish();
  await world.pass(2000);
  assert.deepEqual(blocked(), []);
});

test('the model behaves like Kafka', async () => {
  const world = new World(1);
  const broker = new ModelBroker(world, 1);
  const log = (): Log => broker.logs[0] ?? assert.fail();
  const node = new ModelNode(world);
  const until = async (check: () => unknown): Promise<unknown> =>
    Promise.resolve()
      .then(check)
      .catch(() => node.request(() => {}).then(() => until(check)));
  let isDone = false;
  const checked = checkTopicContract({
    connect: () => new ModelClient(broker, node),
    append: async (number) => log().append(number, 0),
    async begin(number) {
      log().append(number, 0, 'open');
      return async (state) => log().endTransaction(state, 0);
    },
    deleteBefore: async (offset) => log().deleteBefore(offset),
    recreate: async () => broker.recreate(),
    until,
  }).finally(() => {
    isDone = true;
  });
  await Promise.all([checked, world.pass(60_000, () => isDone).then(() => assert.ok(isDone))]);
});
