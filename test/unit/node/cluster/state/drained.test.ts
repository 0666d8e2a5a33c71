import assert from 'node:assert/strict';
import { test } from 'node:test';
import { memberOf, peerId } from '../../../../support/builders/entities.ts';
import { stateWithTask } from './fixtures.ts';

test('a member stays drained until it is undrained or removed', () => {
  const { stateStore, apply } = stateWithTask();
  const id = peerId('a');
  const drain = (drained: boolean) => apply({ type: 'member-drain', id, drained, atMs: 1 });
  assert.deepEqual(drain(true), { ok: false, code: 'NOT_FOUND' });
  apply({ type: 'member-put', member: memberOf(id) });
  assert.deepEqual([drain(true), stateStore.isDrained(id)], [{ ok: true }, true]);
  // An address update does not change the drain state.
  apply({ type: 'member-put', member: memberOf(id, { addresses: ['/ip4/10.0.0.9/tcp/1'] }) });
  assert.equal(stateStore.isDrained(id), true);
  assert.deepEqual([drain(false), stateStore.isDrained(id)], [{ ok: true }, false]);
  drain(true);
  apply({ type: 'member-remove', id, atMs: 2 });
  assert.equal(stateStore.isDrained(id), false);
});
