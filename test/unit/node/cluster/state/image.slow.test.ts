/** A restored snapshot equals the original state, and later commands have the same effect on both. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { decodeRows, encodeRows } from '../../../../../node/cluster/state/snapshot.ts';
import { StateStore } from '../../../../../node/cluster/state/state-store.ts';
import { prng } from '../../../../model/simulation/prng.ts';
import type { SimNode } from '../../../../model/simulation/sim-node.ts';
import { stateWorkload } from '../../../../model/simulation/workload.ts';
import { cases } from '../../../../support/thorough.ts';
import { restoredFrom, stateWithTask, TASK } from './fixtures.ts';

const NOBODY = {} as SimNode;

const restored = (stateStore: StateStore, options: ConstructorParameters<typeof StateStore>[0]) =>
  restoredFrom(stateStore.snapshot(), new StateStore(options));

test('a state restored from a snapshot equals the original, and stays equal under further commands', () => {
  for (let seed = 1; seed <= cases(12); seed += 1) {
    const options = { keptFinishedRuns: 20 };
    const workload = stateWorkload(prng(seed));
    const original = new StateStore(options);
    let copy = original;
    for (let index = 1; index <= 1_500; index += 1) {
      const command = workload.nextCommand(NOBODY);
      const result = original.apply(command, index);
      if (copy !== original)
        assert.deepEqual(copy.apply(command, index), result, `seed ${seed}, entry ${index}`);
      if (index % 100 !== 0) continue;
      assert.equal(copy.fingerprint(), original.fingerprint(), `seed ${seed}, entry ${index}`);
      copy = restored(original, options);
      assert.equal(copy.fingerprint(), original.fingerprint(), `seed ${seed}, snapshot after entry ${index}`);
    }
  }
});

test('a snapshot holds the state at the time it was taken, however late it is read', () => {
  const { stateStore, apply } = stateWithTask();
  const before = stateStore.fingerprint();
  const chunks = stateStore.snapshot();
  apply({ type: 'task-create', task: { ...TASK, id: 'later' } });
  assert.notEqual(stateStore.fingerprint(), before);
  const copy = new StateStore();
  const restoration = copy.restore();
  for (const chunk of chunks) restoration.take(chunk);
  assert.ok(copy.isEmpty, 'nothing changes before it is finished');
  restoration.finish();
  assert.equal(copy.fingerprint(), before);
});

test('a malformed or newer snapshot chunk is refused and changes nothing', () => {
  const { stateStore } = stateWithTask();
  const before = stateStore.fingerprint();
  const [chunk] = encodeRows([{ type: 'finished', ids: ['r'] }]);
  assert.ok(chunk);
  assert.deepEqual(decodeRows(chunk), [{ type: 'finished', ids: ['r'] }]);
  for (const bytes of [new Uint8Array(), Uint8Array.of(2, ...chunk.subarray(1)), chunk.subarray(0, -1)])
    assert.throws(() => stateStore.restore().take(bytes));
  assert.throws(() => decodeRows(Uint8Array.of(9)), /later version/);
  assert.equal(stateStore.fingerprint(), before);
});
