import assert from 'node:assert/strict';
import { test } from 'node:test';
import { STALL_MS } from '../../../../../node/cluster/membership/stall.ts';
import { settled } from '../../../../support/fake-clock.ts';
import { spec } from '../../cluster/state/fixtures.ts';
import { NODE_A, notice, setUp } from './scheduling-fixture.ts';

test('a stalled node loses its runs without blame on them, and gets work again when it progresses', async () => {
  const { scheduler, reconciler, stateStore, statusCache, clock, answers, calls, dispatched } = setUp();
  await scheduler.admit(spec('r1'));
  const attempts = [{ runId: 'r1', attempt: 1, term: 1, domain: 0, ways: 1, phase: 'running' } as const];
  answers.set(NODE_A, ({ type }) => (type === 'held' ? { type, attempts } : { type: 'ok' }));
  reconciler.start();
  let sequence = 1;
  const report = async (forMs: number, index: number) => {
    for (let leftMs = forMs; leftMs > 0; leftMs -= 1000) {
      statusCache.receive({ ...notice(NODE_A), sequence: ++sequence, logProgress: { index, chunks: 0 } });
      clock.advance(1000);
      await settled();
    }
  };
  await report(STALL_MS, 0);
  assert.equal(stateStore.run('r1')?.state, 'assigned');
  await report(3000, 0);
  assert.deepEqual(scheduler.domains(), []);
  assert.deepEqual([stateStore.run('r1')?.state, stateStore.run('r1')?.deaths], ['queued', undefined]);
  assert.ok(calls.some(({ request }) => request.type === 'cancel'));
  await report(1000, 1);
  assert.equal(dispatched().length, 2);
});
