import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import * as fc from 'fast-check';
import { popCount } from '../../../../node/llc/masks.ts';
import type { PartitionLease } from '../../../../node/llc/partitions/types.ts';
import { freeWaysOf, inGroupOf, Rig, take } from './partitions-rig.ts';

const BEST_EFFORT = { ways: 1, yields: { wanted: 1, waiting: 0 } };
const POOLED = { ways: 1, sensitive: false };
const GUARANTEED = { runId: 'guaranteed', attempt: 1, domain: 0, ways: 2, sensitive: true, exclusive: true };

describe('CLOSIDs', () => {
  test('a guaranteed run is refused when no CLOSID is left, and accepted when a CLOSID is free', async () => {
    await using rig = new Rig({ machine: { closids: 3 } });
    const node = await rig.node();
    const first = await take(rig, node);
    const refused = await node.acquire(GUARANTEED);
    assert.equal(refused.ok || refused.error.code, 'FULL');
    assert.equal(node.view().domains[0]?.partitions, 1);
    await node.release(first);
    assert.equal((await take(rig, node, GUARANTEED)).enforcement, 'enforced');
  });

  test('one CLOSID serves a partition in each domain, and its group outlives the run that created it', async () => {
    await using rig = new Rig({ machine: { closids: 3 } });
    const node = await rig.node();
    const left = await take(rig, node, GUARANTEED);
    const right = await take(rig, node, { domain: 8, ways: 5, exclusive: true });
    const idle = rig.processes.fork();
    const busy = rig.processes.fork();
    await node.enter(left, idle);
    await node.enter(right, busy);
    const group = left.group ?? '';
    const masks = async () => [await rig.mask(group, 0), await rig.mask(group, 8)];
    assert.deepEqual([await rig.groups(), await masks()], [[group], [0x3, 0x1f]]);

    await node.release(left);
    await node.maintain();
    assert.deepEqual(await masks(), [0xc00, 0x1f]);
    assert.deepEqual(await inGroupOf(rig, right), [busy]);
    assert.equal(right.recorded.enforcement, 'enforced');
    await node.release(right);
    assert.deepEqual(await rig.groups(), []);
  });
});

describe('more best-effort runs than ways', () => {
  for (const [name, request] of Object.entries({ unprofiled: BEST_EFFORT, insensitive: POOLED })) {
    test(`40 ${name} runs share all allocatable ways, and make room for a guarantee`, async () => {
      await using rig = new Rig();
      const node = await rig.node();
      const leases: PartitionLease[] = [];
      for (let i = 0; i < 40; i++) leases.push(await take(rig, node, request));
      for (const { group, enforcement } of leases)
        assert.deepEqual([await rig.mask(group ?? ''), enforcement], [0x3ff, 'shared']);
      const own = await take(rig, node, { ...GUARANTEED, ways: 6 });
      assert.equal(popCount(own.mask ?? 0), 6);
      for (const { group } of leases) assert.equal((await rig.mask(group ?? '')) & (own.mask ?? 0), 0);
    });
  }

  test("no other process can fill a run's guaranteed cache ways, however runs arrive and depart", async () => {
    const step = fc.record({
      kind: fc.constantFrom<object>(BEST_EFFORT, BEST_EFFORT, POOLED, { exclusive: true }),
      ways: fc.integer({ min: 1, max: 10 }),
      domain: fc.constantFrom(0, 0, 8),
      ends: fc.option(fc.nat(), { freq: 2 }),
    });
    const steps = fc.array(step, { minLength: 15, maxLength: 30 });
    const property = fc.property(steps, fc.constantFrom(3, 4, 8), async (all, closids) => {
      await using rig = new Rig({ machine: { closids } });
      const node = await rig.node('node-a', rig.fs);
      const live: { lease: PartitionLease; isGuaranteed: boolean }[] = [];
      for (const [index, { kind, ways, domain, ends }] of all.entries()) {
        const [ended] = ends === null ? [] : live.splice(ends % (live.length + 1), 1);
        if (ended) await node.release(ended.lease);
        const lent = await node.acquire({
          runId: `r${index}`,
          attempt: 1,
          sensitive: true,
          domain,
          ways,
          ...kind,
        });
        const isGuaranteed = 'exclusive' in kind;
        assert.ok(lent.ok || isGuaranteed);
        if (lent.ok) {
          live.push({ lease: lent.value, isGuaranteed });
          await node.enter(lent.value, rig.processes.fork());
        }
        if (index % 4 === 0) await node.maintain();
        for (const { lease } of live)
          assert.notEqual(lease.recorded.enforcement, 'unenforced', lease.reason ?? '');
        for (const { lease: own } of live.filter((each) => each.isGuaranteed)) {
          assert.equal(own.recorded.enforcement, 'enforced');
          assert.equal(await rig.mask(own.group ?? '', own.domain), own.mask);
          for (const { lease } of live.filter(
            (each) => each.lease !== own && each.lease.domain === own.domain,
          ))
            assert.equal((await rig.mask(lease.group ?? '', own.domain)) & (own.mask ?? 0), 0);
        }
      }
      for (const { lease } of live) await node.release(lease);
      assert.deepEqual([await rig.groups(), freeWaysOf(node, 0), freeWaysOf(node, 8)], [[], 10, 10]);
    });
    await fc.assert(property, { numRuns: 20 });
  });
});
