import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Neighbour, PauseChoice } from '../../../../../node/worker/isolation/priority/pause-choice.ts';

test('a paused process resumes when it stops being a neighbour', () => {
  const pauses: boolean[] = [];
  const neighbour: Neighbour = {
    policy: {},
    busyCpus: 1,
    isStuckLow: false,
    setPaused: (_, isPaused) => void pauses.push(isPaused),
  };
  const choice = new PauseChoice(true);
  choice.set(neighbour);
  choice.fit({ pressure: 0, cpus: 1 }, 8);
  choice.delete(neighbour);
  assert.deepEqual([pauses, choice.hasPauses], [[true, false], false]);
});
