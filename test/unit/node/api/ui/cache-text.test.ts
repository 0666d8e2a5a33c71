import assert from 'node:assert/strict';
import { test } from 'node:test';
import { describeEnforcement, ENFORCEMENT, haveSameCache } from '../../../../../node/api/ui/cache-text.ts';

const node = (name: string, enforcement: keyof typeof ENFORCEMENT | null, alive = true) => ({
  name,
  enforcement,
  alive,
});

test('enforcement is stated once for the nodes that are up', () => {
  const nodes = [node('a', 'unenforced'), node('b', 'unenforced'), node('c', 'enforced', false)];
  assert.deepEqual(describeEnforcement(nodes), [`${ENFORCEMENT.unenforced}.`]);
});

test('nodes that differ in enforcement are named', () => {
  const nodes = [node('a', 'enforced'), node('b', 'emulated'), node('c', 'enforced'), node('d', null)];
  assert.deepEqual(describeEnforcement(nodes), [
    `${ENFORCEMENT.enforced} (a, c).`,
    `${ENFORCEMENT.emulated} (b).`,
    'Enforcement is not reported (d).',
  ]);
});

test('instances have the same cache only if all report it, with the same enforcement', () => {
  const cache = { class: 'shared', ways: 16, mask: null, enforcement: 'unenforced' } as const;
  assert.equal(haveSameCache([{ cache }, { cache: { ...cache } }]), true);
  assert.equal(haveSameCache([{ cache }, { cache: { ...cache, enforcement: 'enforced' } }]), false);
  assert.equal(haveSameCache([{ cache: null }]), false);
  assert.equal(haveSameCache([]), false);
});
