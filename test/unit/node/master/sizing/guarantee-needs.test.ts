import assert from 'node:assert/strict';
import { test } from 'node:test';
import { missingForGuarantee } from '../../../../../node/master/sizing/guarantee-needs.ts';
import { BUSY, trialsOf } from '../../../../support/builders/interference.ts';

const TASK = { name: 'f', settings: { maxSlowdown: 1.05 } };
const READY = {
  profiles: [{ profiler: 'cachegrind' }],
  nodes: [{ enforcement: 'enforced' }],
  featureLevel: 7,
  neededWays: 4,
  wayLimit: 4,
} as const;

test('a deployment with a slowdown target warns of each thing that is missing for it', () => {
  assert.deepEqual(missingForGuarantee({ name: 'f' }, { ...READY, profiles: [], nodes: [] }), []);
  assert.deepEqual(missingForGuarantee(TASK, READY), []);
  assert.deepEqual(missingForGuarantee(TASK, { ...READY, neededWays: undefined }), []);
  for (const [facts, cause] of [
    [{ profiles: [{ profiler: 'wallclock' }] }, /fsched benchmark f/],
    [{ nodes: [{ enforcement: 'emulated' }] }, /resctrl/],
    [{ neededWays: null }, /1\.05 cannot be met/],
    [{ neededWays: 5 }, /needs 5 .* may have 4/],
  ] as const) {
    const warnings = missingForGuarantee(TASK, { ...READY, ...facts });
    assert.equal(warnings.length, 1);
    assert.match(warnings[0] ?? '', cause);
  }
});

test('without partitions, a slowdown target needs only a known sensitivity', () => {
  const facts = { ...READY, nodes: [{ enforcement: 'unenforced' }], neededWays: null } as const;
  const timed = (interference: typeof BUSY) =>
    missingForGuarantee(TASK, { ...facts, profiles: [{ profiler: 'wallclock', interference }] });
  assert.deepEqual([missingForGuarantee(TASK, facts), timed(trialsOf([1, 1, 1]))], [[], []]);
  assert.match(timed(BUSY).join(), /CPU priority.*fsched benchmark f/);
});

test('a target needs a benchmark only if the cluster cannot observe', () => {
  for (const enforcement of ['enforced', 'unenforced'] as const) {
    const facts = {
      ...READY,
      profiles: [],
      nodes: [{ enforcement }, { enforcement, observes: true }],
    } as const;
    assert.deepEqual(missingForGuarantee(TASK, facts), []);
    assert.match(
      missingForGuarantee(TASK, { ...facts, nodes: [{ enforcement }] }).join(),
      /fsched benchmark f/,
    );
  }
});
