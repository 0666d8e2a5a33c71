import assert from 'node:assert/strict';
import { test } from 'node:test';
import { missingForGuarantee } from '../../../../node/master/sizing/guarantee-needs.ts';

test('a deployment with a slowdown limit warns once if there is no curve, and once if no node has resctrl', () => {
  const task = { name: 'f', settings: { maxSlowdown: 1.05 } };
  const count = (...inputs: Parameters<typeof missingForGuarantee>) => missingForGuarantee(...inputs).length;
  assert.equal(count({ name: 'f' }, [], []), 0);
  assert.equal(count(task, [{ profiler: 'wallclock' }], [{ enforcement: 'emulated' }]), 2);
  assert.equal(count(task, [{ profiler: 'cachegrind' }], [{ enforcement: 'unenforced' }]), 1);
  assert.equal(count(task, [], [{ enforcement: 'enforced' }]), 1);
  assert.equal(count(task, [{ profiler: 'cachegrind' }], [{ enforcement: 'enforced' }]), 0);
});
