/** Runs a sample of seeds. `npm run simulate -- --seeds N` runs more, and `npm run simulate -- bugs` plants bugs. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { cases } from '../../support/thorough.ts';
import { Violation } from './checker.ts';
import { HOSTILITIES } from './hostile.ts';
import type { DiskBug } from './sim-node.ts';
import { type SimulationResult, simulate } from './simulation.ts';

const SEEDS = cases(100);
/** The number of seeds for each kind of hostile member. */
const HOSTILE_SEEDS = cases(30);
/** A faulty disk must be detected within this many seeds. */
const HUNT_SEEDS = 1000;

function hunt(diskBug: DiskBug): SimulationResult | undefined {
  for (let seed = 1; seed <= HUNT_SEEDS; seed++) {
    const result = simulate({ seed, diskBug });
    if (result.failure !== null) return result;
  }
  return undefined;
}

test(`${SEEDS} seeds of random faults preserve Raft's safety properties and every acknowledged proposal`, () => {
  let acknowledged = 0;
  for (let seed = 1; seed <= SEEDS; seed++) {
    const result = simulate({ seed });
    acknowledged += result.acknowledged;
    assert.equal(
      result.failure,
      null,
      `${result.failure?.message}; repeat it with: npm run simulate -- --seed ${seed}`,
    );
  }
  assert.ok(
    acknowledged > SEEDS * 20,
    `only ${acknowledged} proposals were acknowledged: nothing was tested`,
  );
});

for (const hostility of HOSTILITIES) {
  test(`consensus keeps its guarantees for ${HOSTILE_SEEDS} seeds with a hostile member (${hostility})`, () => {
    let acknowledged = 0;
    let broken = 0;
    for (let seed = 1; seed <= HOSTILE_SEEDS; seed++) {
      const result = simulate({ seed, hostility });
      acknowledged += result.acknowledged;
      if (result.broken) broken++;
      assert.equal(
        result.failure,
        null,
        `${result.failure?.message}; repeat it with: npm run simulate -- --seed ${seed} --hostile '${hostility}'`,
      );
    }
    assert.ok(acknowledged > HOSTILE_SEEDS * 20, `only ${acknowledged} proposals were acknowledged`);
    if (hostility !== 'lying voter') assert.equal(broken, 0);
    assert.ok(
      broken < HOSTILE_SEEDS * 0.8,
      `${broken} seeds left nothing to be checked after the liar was stopped`,
    );
  });
}

test('a simulation with the same seed replays exactly', () => {
  const run = (): string[] => {
    const lines: string[] = [];
    simulate({ seed: 7, trace: (line) => lines.push(line) });
    simulate({ seed: 7, hostility: 'lying voter', trace: (line) => lines.push(line) });
    return lines;
  };
  const first = run();
  assert.ok(first.length > 20);
  assert.deepEqual(run(), first);
});

test('the simulator detects a disk that acknowledges a write before syncing it', () => {
  assert.notEqual(hunt('says synced before it is'), undefined);
});

test('the simulator detects a vote that is forgotten on restart', () => {
  const failure = hunt('forgets the vote')?.failure;
  assert.ok(failure instanceof Violation);
  assert.ok(['one vote a term', 'election safety'].includes(failure.property), failure.message);
});

test('the simulator detects a disk that loses the last entry', () => {
  assert.notEqual(hunt('loses the last entry'), undefined);
});
