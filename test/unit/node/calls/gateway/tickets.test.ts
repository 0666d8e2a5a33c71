/** Both ends of a ticket, with this test in the place of the router. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { HeldCalls } from '../../../../../node/calls/gateway/loans/held-calls.ts';
import {
  WaitingCalls,
  type WaitingCallsDependencies,
} from '../../../../../node/calls/gateway/loans/waiting-calls.ts';
import type { CallHolder } from '../../../../../node/calls/host/types.ts';
import type { Call, ExecutedCall } from '../../../../../protocols/schema/invocation.ts';
import { type Answer, fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { A_CALL, returning, unexpected } from '../../../../support/builders/calls.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { RecordedStream, Wire } from '../../../../support/lending-site.ts';

const TASK = handlerTask('f');

function setUp(sendTo: WaitingCallsDependencies['sendTo'] = unexpected) {
  const clock = new FakeClock();
  const wire = new Wire();
  const events: string[] = [];
  const routed = Promise.withResolvers<{ holder: CallHolder; isAbandoned: () => boolean }>();
  const answer = Promise.withResolvers<Answer<ExecutedCall>>();
  const held = new HeldCalls({
    clock,
    gateway: { address: 'g' },
    lender: { prepare: unexpected },
    logger: { error: () => events.push('error') },
    send: (message) => wire.post(message, (copy) => waiting.receive(copy)),
    invocations: {
      resolveId: () => succeed(TASK),
      serve: unexpected,
      invoke(_task, { holder = assert.fail() }, isAbandoned = unexpected) {
        routed.resolve({ holder, isAbandoned });
        return answer.promise;
      },
    },
  });
  const waiting: WaitingCalls = new WaitingCalls({
    borrower: { nextId: () => 1, runGranted: unexpected },
    send(message) {
      events.push(message.type);
      wire.post(message, (copy) => held.receive(copy));
    },
    sendTo,
    passTo: unexpected,
    onPath: (path) => events.push(path),
  });
  async function queue(call: Call = A_CALL) {
    const queued = waiting.queue(TASK, call, { isFromClient: true, inputSize: 3 });
    const { holder, isAbandoned } = await routed.promise;
    /** Each end reacts to the end of the other only while it remembers the call. */
    async function assertForgotten() {
      await settled();
      const before = [...events];
      queued.abandon();
      held.close();
      assert.deepEqual([events, isAbandoned()], [before, false]);
    }
    return { queued, holder, assertForgotten };
  }
  return { clock, events, answer, queue };
}

test('a ticket describes its call, and both ends forget a call that is refused', async () => {
  const { answer, queue } = setUp();
  const { queued, holder, assertForgotten } = await queue({ ...A_CALL, event: Buffer.alloc(9) });
  assert.partialDeepStrictEqual(holder, { kind: 'pipes', eventBytes: 9, inputSize: 3, hasBegun: false });
  const refusal = fail({ code: 'QUEUE_FULL', message: 'full' } as const);
  answer.resolve(refusal);
  assert.deepEqual(await queued.answer, refusal);
  await assertForgotten();
});

test('the daemon learns the latency of a call after its result, and both ends then forget it', async () => {
  const { clock, events, answer, queue } = setUp(async (_node, _task, { stream }) => {
    stream?.begin({ status: 200, headers: [] });
    return returning('1');
  });
  const { queued, holder, assertForgotten } = await queue({
    ...A_CALL,
    stream: new RecordedStream({}, clock),
  });
  const result = await holder.sendTo({ node: 'n', timeLimitMs: 1000 });
  assert.deepEqual(
    [result.type === 'value' && result.value.length, holder.kind, holder.hasBegun],
    [0, 'server', true],
  );
  assert.deepEqual(await queued.answer, succeed(returning('1')));
  answer.resolve(succeed(returning('')));
  queued.record(12, 5);
  assert.deepEqual([await holder.latencyMs, events], [12, ['queue', 'done', 'sent', 'latency']]);
  assert.equal(holder.waitedMs, 5);
  await assertForgotten();
});

test('a router that throws is logged, and the call fails as one that may have executed', async () => {
  const { answer, events, queue } = setUp();
  const { queued } = await queue();
  answer.reject(new Error());
  assert.partialDeepStrictEqual(await queued.answer, { value: { failure: 'crash' } });
  assert.deepEqual(events, ['queue', 'error']);
});
