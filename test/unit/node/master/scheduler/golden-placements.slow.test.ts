import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FAULTS } from '../../../../model/simulation/at-scale/day.ts';
import { digestPlacements } from '../../../../model/simulation/at-scale/placements.ts';

// Update the digest only with a change that is meant to alter placements.
test('a simulation with a fixed seed gives the recorded placements', async () => {
  const day = { nodes: 12, hours: 0.02, seed: 2, load: 0.8, queueLimit: 100, faults: FAULTS };
  assert.equal(await digestPlacements(day), '1505 runs 902e82b40ab401cc');
});
