import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  type DeliveryOptions,
  deliver,
  MAX_RECORD_BYTES,
} from '../../../../../node/calls/sources/delivery.ts';
import type { CallOutcome, Message } from '../../../../../node/calls/sources/types.ts';
import { aMessage, returns } from './fixtures.ts';

async function run(
  messages: Message[],
  respond: (ids: string) => CallOutcome,
  options: Partial<DeliveryOptions> = {},
) {
  const calls: string[] = [];
  const { failure, succeeded, filtered } = await deliver(messages, {
    filters: [],
    reportsFailures: true,
    onProblem: () => undefined,
    eventOf: (sent) => sent.map(({ id }) => id).join(''),
    ...options,
    call: async (event) => respond(calls[calls.push(event) - 1] ?? ''),
  });
  return { calls, failed: [...(failure?.ids ?? [])].join(''), blame: failure?.blame, succeeded, filtered };
}
const plain = (ids: string) => [...ids].map((id) => aMessage(id));
const listing = (...ids: unknown[]) =>
  returns({ batchItemFailures: ids.map((itemIdentifier) => ({ itemIdentifier })) });

test("a response is read by Lambda's rules", async () => {
  for (const [outcome, failed, blame] of [
    ...[null, {}, { batchItemFailures: null }, { batchItemFailures: [] }].map(
      (value) => [returns(value), '', undefined] as const,
    ),
    [listing('b'), 'b', 'message'],
    ...[listing(''), listing(null), listing('b', 'z'), returns({ batchItemFailures: [{ id: 'a' }] })].map(
      (each) => [each, 'abc', 'call'] as const,
    ),
    ...['text', [], { batchItemFailures: 'a' }].map((value) => [returns(value), 'abc', 'call'] as const),
    [{ type: 'error', message: 'raised' }, 'abc', 'call'],
    [{ type: 'not-started', message: 'stopping' }, 'abc', 'nobody'],
  ] as const)
    assert.deepEqual(await run(plain('abc'), () => outcome), {
      calls: ['abc'],
      failed,
      blame,
      succeeded: 3 - failed.length,
      filtered: 0,
    });
  assert.equal((await run(plain('ab'), () => listing('b'), { reportsFailures: false })).failed, '');
  assert.equal(
    (await run([aMessage('t-0-7')], () => listing({ partition: 't-0', offset: 7 }))).failed,
    't-0-7',
  );
});

test('a failure also fails the later messages of its group, and they are not delivered in a later call', async () => {
  const messages = [...'abcde'].map((id, at) => aMessage(id, { orderKey: at % 2 === 0 ? 'even' : 'odd' }));
  assert.equal((await run(messages, () => listing('c'))).failed, 'ce');
  const single = await run(messages, (id) => (id === 'a' ? { type: 'error', message: '' } : returns(null)), {
    maxPerCall: 1,
  });
  assert.deepEqual(single, {
    calls: ['a', 'b', 'd'],
    failed: 'ace',
    blame: 'message',
    succeeded: 2,
    filtered: 0,
  });
});

test('a batch is split at the size limit, and an oversized or unreadable message fails without a call', async () => {
  const sized = (id: string, bytes: number) => aMessage(id, { json: 'é'.repeat(bytes / 2) });
  const half = MAX_RECORD_BYTES / 2 - 2;
  const messages = [
    sized('a', half),
    sized('b', half),
    sized('c', 4),
    sized('d', MAX_RECORD_BYTES),
    aMessage('e', { json: null, problem: 'odd' }),
    aMessage('f'),
  ];
  assert.deepEqual(await run(messages, () => returns(null)), {
    calls: ['ab', 'c', 'f'],
    failed: 'de',
    blame: 'message',
    succeeded: 4,
    filtered: 0,
  });
});

test('a message that no filter matches is dropped without a call, but one that they cannot read is delivered', async () => {
  const filters = ['a', 'c'].map((id) => (fields: unknown) => Object(fields).body === id);
  const messages = [
    ...plain('abc'),
    aMessage('d', { fields: () => null }),
    aMessage('e', { json: null, fields: () => null }),
  ];
  assert.deepEqual(await run(messages, () => returns(null), { filters }), {
    calls: ['acd'],
    failed: '',
    blame: undefined,
    succeeded: 3,
    filtered: 2,
  });
  assert.deepEqual((await run(plain('b'), assert.fail, { filters })).calls, []);
});

test('failures that the source does not take are reported as ignored', async () => {
  for (const [outcome, reportsFailures, expected] of [
    [listing('a'), true, /^$/],
    [listing(), false, /^$/],
    [listing('a'), false, /^the function returned batchItemFailures[^|]*$/],
  ] as const) {
    const problems: string[] = [];
    await run(plain('a'), () => outcome, { reportsFailures, onProblem: (text) => problems.push(text) });
    assert.match(problems.join('|'), expected);
  }
});
