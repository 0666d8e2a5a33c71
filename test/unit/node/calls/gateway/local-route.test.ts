import assert from 'node:assert/strict';
import { test } from 'node:test';
import { GRID_MS } from '../../../../../node/base/lib/grid.ts';
import { Borrower } from '../../../../../node/calls/gateway/loans/borrower.ts';
import { BORROW_BACKOFF, LocalRoute } from '../../../../../node/calls/gateway/loans/local-route.ts';
import { WAIT_MS } from '../../../../../node/calls/gateway/short-queue.ts';
import { LOAN_IDLE_MS } from '../../../../../node/calls/host/types.ts';
import { unexpected } from '../../../../support/builders/calls.ts';
import { NO_PORTS } from '../../../../support/builders/calls-gateway.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { borrow, callOf, EXITED, RECALL } from './borrowed-fixture.ts';

test('a gateway borrows for a version from its second call within a second, and then forgets it', async () => {
  const clock = new FakeClock();
  const asked: string[] = [];
  const borrower: Borrower = new Borrower({
    clock,
    ports: NO_PORTS,
    unsentBatches: () => 0,
    newPace: unexpected,
    send(message) {
      if (message.type === 'borrow') asked.push(message.taskId);
      borrower.receive({ type: 'lent', loan: message.loan, terms: null });
    },
  });
  const call = async (id: string, count: number) => {
    for (let each = 0; each < count; each++)
      assert.equal(await borrower.invoke(handlerTask(id), callOf('r'), false), null);
  };
  await call('a', 1);
  await call('b', 1);
  clock.advance(LOAN_IDLE_MS.bestEffort - 1);
  await call('a', 2);
  clock.advance(1);
  await call('b', 1);
  assert.deepEqual(asked, ['a']);
  clock.advance(LOAN_IDLE_MS.bestEffort + GRID_MS);
  assert.deepEqual(clock.pending(), []);
});

function route() {
  const clock = new FakeClock();
  const requests: ((isGranted: boolean) => ReturnType<typeof borrow> | null)[] = [];
  const outcomes = new Map<string, string>();
  const local = new LocalRoute({
    clock,
    borrow: () =>
      new Promise((resolve) => {
        requests.push((isGranted) => {
          const lent = isGranted ? borrow({ clock }) : null;
          resolve(lent && { process: lent.process, isOnlyForPeers: false });
          return lent;
        });
      }),
  });
  void local.invoke(callOf('first'), false);
  const call = async (...ids: string[]) => {
    for (const id of ids)
      void local.invoke(callOf(id), false).then((result) => outcomes.set(id, result?.type ?? 'forward'));
    await settled();
  };
  const grant = async () => {
    const lent = requests.shift()?.(true) ?? assert.fail();
    await settled();
    return lent;
  };
  return { clock, requests, call, grant, outcomes: () => Object.fromEntries(outcomes) };
}

test('calls in a gateway wait for the first borrowed process, and then take turns on that process', async () => {
  const { call, grant, outcomes } = route();
  await call('a', 'b');
  const lent = await grant();
  assert.deepEqual(lent.pipes.sent, ['a']);
  lent.respond('a');
  await settled();
  assert.deepEqual([lent.pipes.sent, outcomes()], [['a', 'b'], { a: 'value' }]);
});

test('after the daemon refuses to lend a process, a gateway forwards calls until the backoff ends', async () => {
  const { clock, call, requests, outcomes } = route();
  await call('a');
  requests.shift()?.(false);
  await settled();
  await call('b');
  assert.deepEqual([outcomes(), requests.length], [{ a: 'forward', b: 'forward' }, 0]);
  clock.advance(BORROW_BACKOFF.firstMs);
  await call('c');
  assert.equal(requests.length, 1);
});

test('a gateway forwards a call that waits behind a stuck call, so the daemon can start a process', async () => {
  const { clock, call, grant, outcomes } = route();
  await call('stuck', 'nested');
  await grant();
  await clock.pass(WAIT_MS);
  assert.deepEqual(outcomes(), { nested: 'forward' });
});

test('calls of a slow function do not queue in the gateway', async () => {
  const { clock, call, grant, outcomes } = route();
  await call('a');
  const lent = await grant();
  clock.advance(200);
  lent.respond('a');
  await settled();
  await call('b', 'c');
  assert.deepEqual([lent.pipes.sent, outcomes().c], [['a', 'b'], 'forward']);
});

test('a gateway forwards its queued calls when the daemon takes back the last borrowed process', async () => {
  const { call, grant, outcomes } = route();
  await call('a', 'b');
  (await grant()).process.receive(RECALL);
  await settled();
  assert.deepEqual(outcomes(), { b: 'forward' });
});

test('a gateway forwards a call that its process ended without reading', async () => {
  const { call, grant, outcomes } = route();
  await call('a');
  const { process, pipes } = await grant();
  pipes.unread = 1;
  process.receive({ type: 'ended', loan: 7, end: { end: EXITED, fault: null } });
  await settled();
  assert.deepEqual(outcomes(), { a: 'forward' });
});
