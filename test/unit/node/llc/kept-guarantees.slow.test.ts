/** Interleaves the calls of several tenants on two domains with the mask writes that they cause. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import * as fc from 'fast-check';
import type { CallSpan } from '../../../../node/llc/classes/types.ts';
import { cases } from '../../../support/thorough.ts';
import { guaranteed, type Hosted, host, observed } from './classes-rig.ts';
import { Rig } from './partitions-rig.ts';

const step = fc.record({
  action: fc.constantFrom('call', 'call', 'call', 'round', 'trim'),
  which: fc.nat(7),
  /** How many writes reach the kernel before the next step. */
  writes: fc.constantFrom(0, 1, 2, 3, 5, 30),
});

test('while all needs fit, no tenant costs the call of another its guarantee', async () => {
  const property = fc.property(fc.array(step, { size: 'max', maxLength: 40 }), async (steps) => {
    await using rig = new Rig();
    const node = await rig.node(
      'node-a',
      observed(rig, () => setImmediate()),
    );
    const functions: Hosted[] = [];
    for (const domain of [0, 8])
      for (const [tenant, ways] of [1, 1, 2, 4].entries())
        functions.push(await host(rig, node, { ...guaranteed(ways, `t${tenant}`), domain }));
    const calls = new Map<number, CallSpan | Promise<CallSpan>>();
    const end = async (which: number): Promise<void> => {
      assert.equal((await calls.get(which))?.end().class, 'guaranteed', `function ${which}`);
      calls.delete(which);
    };
    for (const { action, which, writes } of steps) {
      const { member } = functions[which] ?? assert.fail();
      if (action === 'round') void node.maintain();
      else if (action === 'trim') member.trim();
      else if (calls.has(which)) await end(which);
      else calls.set(which, member.beginCall());
      for (let i = 0; i < writes; i++) await setImmediate();
    }
    await node.maintain();
    for (const which of calls.keys()) await end(which);
  });
  await fc.assert(property, { seed: 1, numRuns: cases(600) });
});
