/** Real consumers against a model of an SQS queue, through seeded series of operations and faults. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SqsSource } from '../../../node/calls/sources/sqs/source.ts';
import type { CallOutcome } from '../../../node/calls/sources/types.ts';
import { returns, SQS, settingsOf } from '../../unit/node/calls/sources/fixtures.ts';
import { ModelNode, play, seedsOf, World } from './world.ts';

interface Stored {
  readonly number: number;
  readonly group: number;
  receives: number;
  hiddenUntilMs: number;
}

// biome-ignore lint/suspicious/noExplicitAny: the input of any command
type Input = any;

class Sequence {
  readonly world: World;
  readonly isFifo: boolean;
  messages: Stored[] = [];
  readonly succeeded = new Set<number>();
  readonly deadLetters: number[] = [];
  duplicates = 0;
  nodes: ModelNode[] = [];
  maxReceives = Number.POSITIVE_INFINITY;
  /** The chance that a call, a request or an entry of it fails. */
  failureRate = 0;
  #numbers = 0;

  constructor(seed: number) {
    this.world = new World(seed);
    this.isFifo = seed % 2 === 0;
  }

  produce(): void {
    const { random } = this.world;
    for (let count = random.between(1, 30); count > 0; count--)
      this.messages.push({
        number: ++this.#numbers,
        group: random.between(0, 3),
        receives: 0,
        hiddenUntilMs: 0,
      });
  }

  addNode(): void {
    const node = new ModelNode(this.world);
    const batching = this.isFifo
      ? {}
      : this.world.random.pick([{}, { batch_size: 40, batch_window_seconds: 20 }]);
    const queue_url = SQS.queue_url + (this.isFifo ? '.fifo' : '');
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
    await this.world.pass(600_000, () => this.messages.length === 0);
    assert.deepEqual([this.world.violations, this.messages, this.deadLetters], [[], [], []]);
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
    for (const untilMs = this.world.nowMs + 1000 * input.WaitTimeSeconds; ; ) {
      const Messages = this.#receive(input.MaxNumberOfMessages, input.VisibilityTimeout);
      if (Messages.length > 0 || this.world.nowMs >= untilMs) return { Messages };
      await new Promise<void>((resolve) => clock.after(500, resolve));
    }
  }

  #receive(most: number, hideSeconds: number): object[] {
    const { nowMs } = this.world;
    const isDead = ({ receives, hiddenUntilMs }: Stored) =>
      receives >= this.maxReceives && hiddenUntilMs <= nowMs;
    this.deadLetters.push(...this.messages.filter(isDead).map(({ number }) => number));
    this.messages = this.messages.filter((message) => !isDead(message));
    const busy = new Set(
      this.messages.filter(({ hiddenUntilMs }) => hiddenUntilMs > nowMs).map(({ group }) => group),
    );
    const visible = this.messages.filter((each) =>
      this.isFifo ? !busy.has(each.group) : each.hiddenUntilMs <= nowMs,
    );
    return visible.slice(0, most).map((message) => {
      message.hiddenUntilMs = nowMs + 1000 * hideSeconds;
      const ReceiptHandle = `${message.number}/${++message.receives}`;
      const Attributes = { MessageGroupId: String(message.group) };
      return { MessageId: String(message.number), ReceiptHandle, Body: 'x', Attributes };
    });
  }

  /** Returns the failure of an entry, if it has one. */
  #change({ Id, ReceiptHandle, VisibilityTimeout }: Input, isDelete: boolean): object | undefined {
    const { world } = this;
    if (world.random.chance(this.failureRate)) return { Id, Code: 'InternalError', SenderFault: false };
    const message = this.messages.find(({ number, receives }) => `${number}/${receives}` === ReceiptHandle);
    if (message === undefined || (!isDelete && message.hiddenUntilMs <= world.nowMs))
      return { Id, Code: 'ReceiptHandleIsInvalid', SenderFault: true };
    if (!isDelete) message.hiddenUntilMs = world.nowMs + 1000 * VisibilityTimeout;
    else {
      world.check(
        this.succeeded.has(message.number),
        `${message.number} is deleted without a successful call`,
      );
      this.messages.splice(this.messages.indexOf(message), 1);
    }
    return undefined;
  }

  async #call(node: ModelNode, event: string): Promise<CallOutcome> {
    const { world, succeeded } = this;
    const { random } = world;
    const records: Input[] = JSON.parse(event).Records;
    const numbers = records.map(({ messageId }) => Number(messageId));
    if (this.isFifo)
      for (const { receiptHandle, messageId, attributes } of records) {
        const group = this.messages.filter((each) => String(each.group) === attributes.MessageGroupId);
        const own = group.find(({ number, receives }) => `${number}/${receives}` === receiptHandle);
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
    sequence.maxReceives = 1;
    await play(sequence, PLANNED);
    assert.equal(sequence.duplicates, 0);
  });
