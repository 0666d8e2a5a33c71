import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Borrower, BUSY } from '../../../../../node/calls/gateway/loans/borrower.ts';
import {
  BORROW_BACKOFF_MS,
  LocalRoute,
  mayQueue,
  WAIT_MS,
} from '../../../../../node/calls/gateway/loans/local-route.ts';
import { NO_PORTS } from '../../../../support/builders/calls-gateway.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { borrow, callOf, EXITED, RECALL } from './borrowed-fixture.ts';

test('a gateway borrows only for a version that is called often', async () => {
  const [clock, asked] = [new FakeClock(), [] as string[]];
  const borrower: Borrower = new Borrower({
    clock,
    ports: NO_PORTS,
    unsentBatches: () => 0,
    send(message) {
      if (message.type === 'borrow') asked.push(message.taskId);
      borrower.receive({ type: 'lent', loan: message.loan, terms: null });
    },
  });
  const call = async (id: string, count: number) => {
    for (let each = 0; each < count; each++) assert.equal(await borrower.invoke({ id }, callOf('r')), null);
  };
  await call('a', BUSY.calls - 1);
  await call('b', 1);
  assert.deepEqual(asked, []);
  await call('a', 1);
  clock.advance(BORROW_BACKOFF_MS + 2 * BUSY.periodMs);
  await call('a', 1);
  assert.deepEqual(asked, ['a']);
});

function route() {
  const clock = new FakeClock();
  const requests: ((isGranted: boolean) => ReturnType<typeof borrow> | null)[] = [];
  const [state, outcomes] = [{ isUnused: false }, new Map<string, string>()];
  const local = new LocalRoute({
    clock,
    onUnused: () => Object.assign(state, { isUnused: true }),
    borrow: (onChange) =>
      new Promise((resolve) => {
        requests.push((isGranted) => {
          const lent = isGranted ? borrow({ clock, onChange }) : null;
          resolve(lent?.process ?? null);
          return lent;
        });
      }),
  });
  const call = async (...ids: string[]) => {
    for (const id of ids)
      void local.invoke(callOf(id)).then((result) => outcomes.set(id, result?.type ?? 'forward'));
    await settled();
  };
  const grant = async () => {
    const lent = requests.shift()?.(true) ?? assert.fail();
    await settled();
    return lent;
  };
  return { clock, requests, state, call, grant, outcomes: () => Object.fromEntries(outcomes) };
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
  const { clock, call, requests, outcomes, state } = route();
  await call('a');
  requests.shift()?.(false);
  await settled();
  await call('b');
  assert.deepEqual([outcomes(), requests.length], [{ a: 'forward', b: 'forward' }, 0]);
  clock.advance(BORROW_BACKOFF_MS + WAIT_MS.longest);
  assert.equal(state.isUnused, true);
});

test('a gateway forwards a call that waits behind a stuck call, so the daemon can start a process', async () => {
  const { clock, call, grant, outcomes, state } = route();
  await call('stuck', 'nested');
  await grant();
  await clock.pass(2 * WAIT_MS.longest);
  assert.deepEqual([outcomes(), state.isUnused], [{ nested: 'forward' }, false]);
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

test('short calls may queue in a gateway for longer than calls that another process or node would serve sooner', () => {
  assert.deepEqual([mayQueue(50, 2, 2), mayQueue(51, 2, 2)], [true, false]);
  assert.deepEqual([mayQueue(4, 2.5, 2), mayQueue(5, 2.5, 2)], [true, false]);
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
