import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { test } from 'node:test';
import { canRaisePriority } from '../../../../node/worker/isolation/priority/thread-priority.ts';
import type { Dispatch } from '../../../../protocols/schema/attempt.ts';
import { HANG_MS } from '../../../support/eventually.ts';
import { residentBench } from './resident-bench.ts';

const SCHED_OTHER = 0;
const SCHED_IDLE = 5;

/** A change of priority is asynchronous, so the handler waits for the expected policy. */
const awaiting = (policy: number): string =>
  `[any(os.sched_getscheduler(0) == ${policy} or time.sleep(0.01) for _ in range(${HANG_MS / 20})), me]`;

test('a resident process has low CPU priority during a best-effort run, but not for other work', async () => {
  await using node = await residentBench({});
  const order = await node.define('python');
  await using site = await node.open(order);
  const run = async (policy: number, changes: Partial<Dispatch>): Promise<[boolean, string]> => {
    const parameters = JSON.stringify(awaiting(policy));
    const { result, error } = await node.run({ ...order, ...changes, runId: randomUUID(), parameters });
    assert.ok(result?.value && 'json' in result.value, error ?? '');
    return JSON.parse(result.value.json);
  };
  const ofCalls = await site.value('me');
  const [isLow, ofRun] = await run(SCHED_IDLE, { lowPriority: true });
  assert.deepEqual([isLow, ofRun === ofCalls], [true, canRaisePriority()]);
  assert.deepEqual(await run(SCHED_OTHER, {}), [true, ofCalls]);
  assert.deepEqual(await run(SCHED_IDLE, { lowPriority: true }), [true, ofRun]);
  assert.deepEqual(await site.value(awaiting(SCHED_OTHER)), [true, ofCalls]);
});
