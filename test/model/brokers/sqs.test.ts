/** Real consumers against a model of an SQS queue, through seeded series of operations and faults. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SqsSource } from '../../../node/calls/sources/sqs/source.ts';
import type { CallOutcome } from '../../../node/calls/sources/types.ts';
import { CONTRACT_MAX_RECEIVES, checkQueueContract } from '../../support/queue-contract.ts';
import { returns, SQS, settingsOf } from '../../unit/node/calls/sources/fixtures.ts';
import { ModelQueue, receiptOf } from './sqs-queue.ts';
import { ModelNode, play, seedsOf, World } from './world.ts';

// biome-ignore lint/suspicious/noExplicitAny: the input of any command
type Input = any;

class Sequence {
  readonly world: World;
  readonly queue: ModelQueue;
  readonly succeeded = new Set<number>();
  duplicates = 0;
  nodes: ModelNode[] = [];
  /** The chance that a call, a request or an entry of it fails. */
  failureRate = 0;
  #numbers = 0;

  constructor(seed: number) {
    this.world = new World(seed);
    this.queue = new ModelQueue(this.world, seed % 2 === 0);
  }

  produce(): void {
    const { random } = this.world;
    for (let count = random.between(1, 30); count > 0; count--)
      this.queue.send(++this.#numbers, random.between(0, 3));
  }

  addNode(): void {
    const node = new ModelNode(this.world);
    const batching = this.queue.isFifo
      ? {}
      : this.world.random.pick([{}, { batch_size: 40, batch_window_seconds: 20 }]);
    const queue_url = SQS.queue_url + (this.queue.isFifo ? '.fifo' : '');
    const settings = settingsOf({ sqs: { queue_url }, report_batch_item_failures: true, ...batching });
    const context = { settings, credentials: {}, createdAtMs: 0, clock: node, onProblem: () => {} };
    const send = ({ constructor: { name }, input }: Input, options?: Input): Promise<Input> =>
      new Promise((resolve, reject) => {
        // The queue does not notice that a client has gone.
        options?.abortSignal?.addEventListener('abort', reject);
        node.request(() => this.#serve(name, input)).then(resolve, reject);
      });
    const connect = () => new SqsSource(settings.sqs ?? assert.fail(), context, { send, destroy() {} });
    node.consume(settings, connect, (event) => this.#call(node, event));
    this.nodes.push(node);
  }

  removeNode(): ModelNode | undefined {
    return this.nodes.splice(this.world.random.between(0, this.nodes.length - 1), 1)[0];
  }

  async finish(): Promise<void> {
    this.failureRate = 0;
    this.addNode();
    await this.world.pass(600_000, () => this.queue.messages.length === 0);
    assert.deepEqual([this.world.violations, this.queue.messages, this.queue.deadLetters], [[], [], []]);
    assert.equal(this.succeeded.size, this.#numbers);
  }

  async #serve(name: string, input: Input): Promise<object> {
    const { random, clock } = this.world;
    if (name.startsWith('Get')) return { Attributes: { VisibilityTimeout: '6' } };
    if (random.chance(this.failureRate / 4)) throw new Error('the connection was reset');
    if (!name.startsWith('Receive'))
      return {
        Failed: input.Entries.flatMap((entry: Input) => this.#change(entry, name.startsWith('Delete')) ?? []),
      };
    for (const untilMs = this.world.nowMs + 1000 * input.WaitTimeSeconds; ;) {
      const Messages = this.#receive(input.MaxNumberOfMessages, input.VisibilityTimeout);
      if (Messages.length > 0 || this.world.nowMs >= untilMs) return { Messages };
      await new Promise<void>((resolve) => clock.after(500, resolve));
    }
  }

  #receive(most: number, hideSeconds: number): object[] {
    return this.queue.receive(most, hideSeconds).map((message) => ({
      MessageId: String(message.number),
      ReceiptHandle: receiptOf(message),
      Body: 'x',
      Attributes: { MessageGroupId: String(message.group) },
    }));
  }

  /** Returns the failure of an entry, if it has one. */
  #change({ Id, ReceiptHandle, VisibilityTimeout }: Input, isDelete: boolean): object | undefined {
    const { world, queue } = this;
    if (world.random.chance(this.failureRate)) return { Id, Code: 'InternalError', SenderFault: false };
    const message = isDelete ? queue.delete(ReceiptHandle) : queue.hide(ReceiptHandle, VisibilityTimeout);
    if (message === undefined) return { Id, Code: 'ReceiptHandleIsInvalid', SenderFault: true };
    const { number } = message;
    world.check(!isDelete || this.succeeded.has(number), `${number} is deleted without a successful call`);
    return undefined;
  }

  async #call(node: ModelNode, event: string): Promise<CallOutcome> {
    const { world, succeeded } = this;
    const { random } = world;
    const records: Input[] = JSON.parse(event).Records;
    const numbers = records.map(({ messageId }) => Number(messageId));
    if (this.queue.isFifo)
      for (const { receiptHandle, messageId, attributes } of records) {
        const group = this.queue.messages.filter((each) => String(each.group) === attributes.MessageGroupId);
        const own = group.find((each) => receiptOf(each) === receiptHandle);
        world.check(own !== undefined, `a call with ${messageId}, which another consumer has had since`);
        const earlier = group.filter(({ number }) => number < Number(messageId) && !numbers.includes(number));
        world.check(
          earlier.every(({ number }) => succeeded.has(number)),
          `${messageId} overtakes another`,
        );
      }
    await new Promise<void>((resolve) => node.after(random.pick([5, 100, 100, 10_000]), resolve));
    if (random.chance(this.failureRate))
      return { type: random.pick(['error', 'not-started']), message: 'no' };
    const failed = numbers.filter(() => random.chance(this.failureRate / 4));
    for (const number of numbers) {
      if (failed.includes(number)) continue;
      if (succeeded.has(number)) this.duplicates += 1;
      succeeded.add(number);
    }
    return returns({ batchItemFailures: failed.map((number) => ({ itemIdentifier: String(number) })) });
  }
}

type Operation = (sequence: Sequence) => unknown;

const PLANNED: readonly Operation[] = [
  (sequence) => sequence.produce(),
  (sequence) => sequence.nodes.length < 3 && sequence.addNode(),
  (sequence) => sequence.removeNode()?.consumer?.stop(),
  ({ nodes }) => nodes[0]?.consumer?.setCredentials({}),
];

const FAULTS: readonly Operation[] = [
  (sequence) => sequence.world.random.chance(0.3) && sequence.removeNode()?.pause(),
  ({ nodes, world }) => {
    const [node] = nodes;
    node?.pause();
    world.clock.after(world.random.between(1000, 30_000), () => node?.resume());
  },
  (sequence) => {
    sequence.failureRate = sequence.world.random.pick([0, 0.1, 0.3]);
  },
];

for (const seed of seedsOf(80))
  test(`a message is deleted only after its success, and FIFO order holds (SEED=${seed})`, () =>
    play(new Sequence(seed), [...PLANNED, ...PLANNED.slice(0, 2), ...FAULTS]));

for (const seed of seedsOf(24))
  test(`with one receive allowed, planned operations lose and repeat no message (SEED=${seed})`, async () => {
    const sequence = new Sequence(seed);
    sequence.queue.maxReceives = 1;
    await play(sequence, PLANNED);
    assert.equal(sequence.duplicates, 0);
  });

test('the model keeps the contract of a real queue', () => {
  const world = new World(1);
  const queue = new ModelQueue(world, true);
  queue.maxReceives = CONTRACT_MAX_RECEIVES;
  return checkQueueContract({
    send: async (number, group) => queue.send(number, group),
    receive: async (most, seconds) =>
      queue.receive(most, seconds).map((each) => ({ number: each.number, receipt: receiptOf(each) })),
    hide: async (receipt, seconds) => queue.hide(receipt, seconds) !== undefined,
    delete: async (receipt) => queue.delete(receipt) !== undefined,
    deadLetters: async () => queue.deadLetters.length,
    wait: (ms) => world.pass(ms),
  });
});
