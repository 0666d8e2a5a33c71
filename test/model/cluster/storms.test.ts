/** Fault simulations of whole nodes. `npm run simulate -- storms --seeds N` runs more seeds. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { play } from './storms/scenarios.ts';

test('every accepted run succeeds exactly once under random node faults, and the seed replays exactly', async () => {
  const replay = async (): Promise<string> => {
    const lines: string[] = [];
    const { accepted, faults, digest } = await play('storm', 21, (line) => lines.push(line));
    assert.ok(accepted > 20, `only ${accepted} runs were accepted`);
    assert.ok(Object.keys(faults).length > 3);
    return [...lines, digest].join('\n');
  };
  assert.equal(await replay(), await replay());
});

test('a run that crashes its nodes is abandoned without losing any other run', async () => {
  for (const seed of [13, 23]) {
    const { faults } = await play('outbreak', seed);
    assert.ok((faults.poison ?? 0) <= 3, JSON.stringify(faults));
  }
});

test('random faults break no budget, quota or cache reservation, orphan no process and repeat no call', async () => {
  const { invoked, moves, pipelined } = await play('stormWithInstances', 22);
  assert.ok(invoked > 20, `only ${invoked} calls returned`);
  assert.ok(pipelined > 0);
  assert.ok(moves > 0, 'this seed no longer moves a budget: choose one that does');
});

test('an accepted event ends somewhere under deploys, deletions, alias moves and failovers', async () => {
  const { events } = await play('stormWithEvents', 9);
  for (const ending of ['succeeded', 'failed', 'timed_out', 'cancelled', 'replays'])
    assert.ok(events[ending], `this seed no longer has ${ending}: choose one that does`);
});

test('without a quorum, the remaining nodes serve every function that has no limit, and hand over to a new master', async () => {
  const { invoked, faults } = await play('lostQuorum', 15);
  assert.ok(invoked > 200, `only ${invoked} calls returned`);
  assert.ok((faults.crash ?? 0) >= 2);
});

test('calls leave a node on which they fail, and go around a cut link', async () => {
  const { invoked } = await play('sickNodes', 2);
  assert.ok(invoked > 200, `only ${invoked} calls returned`);
});
