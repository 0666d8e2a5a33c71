import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import * as fc from 'fast-check';
import { allocate, openWays } from '../../../../node/llc/allocation/allocator.ts';
import { openDomain } from '../../../../node/llc/allocation/domain.ts';
import { mayKeepSpare, spareSpans } from '../../../../node/llc/allocation/spare.ts';
import type { DomainState } from '../../../../node/llc/allocation/types.ts';
import type { PartitionLease } from '../../../../node/llc/partitions/types.ts';
import { ResctrlError } from '../../../../node/llc/resctrl/port.ts';
import { cases } from '../../../support/thorough.ts';
import { freeWaysOf, Rig, redetect, take } from './partitions-rig.ts';

/** Returns a slowdown curve on which each cache way up to `ways` lowers the slowdown by the amount `by`. */
const falling = (ways: number, by: number): number[] =>
  Array.from({ length: 12 }, (_, i) => 1 + by * Math.max(0, ways - i - 1));

/** A domain of 12 ways, with the highest two reserved. */
function domainWith(...partitions: readonly number[]): DomainState {
  const shape = { id: 0, ways: 12, minBits: 1, ioMask: 0, foreignMask: 0, rootMask: 0xfff, reserveWays: 2 };
  let state = openWays(15, [openDomain(shape)]);
  for (const [index, ways] of partitions.entries()) {
    const lent = allocate(state, { id: `r${index}`, domain: 0, ways, sensitive: true });
    assert.ok(lent.ok);
    state = lent.value.state;
  }
  const [domain] = state.domains;
  assert.ok(domain);
  return domain;
}

describe('spare ways', () => {
  const without = (domain: DomainState, id: string): DomainState => {
    return { ...domain, partitions: domain.partitions.filter((each) => each.id !== id) };
  };

  test("free cache ways between two partitions are divided to minimize the partitions' total slowdown", () => {
    const domain = without(domainWith(2, 6, 2), 'r1');
    const curves = { r0: falling(4, 0.1), r2: falling(12, 0.05) };
    const spans = spareSpans(domain, new Map(Object.entries(curves)));
    assert.deepEqual(spans.get('r0'), { start: 0, count: 4 }, 'as far as it gains');
    assert.deepEqual(spans.get('r2'), { start: 4, count: 6 }, 'what is left');
  });

  test('free cache ways go only to an adjacent partition that is predicted to gain from more ways', () => {
    const domain = domainWith(2, 2);
    assert.equal(spareSpans(domain, new Map([['r1', falling(2, 0.1)]])).size, 0);
    assert.equal(spareSpans(domain, new Map([['r0', falling(9, 0.1)]])).size, 0, 'it has no gap beside it');
  });

  test('a partition borrows enough free cache ways to pass a flat part of its slowdown curve', () => {
    const cliff = Array.from({ length: 12 }, (_, i) => (i < 7 ? 1.8 : 1));
    assert.deepEqual(spareSpans(domainWith(3), new Map([['r0', cliff]])).get('r0'), { start: 0, count: 8 });
  });
});

test('a partition returns borrowed cache ways if another partition needs them briefly during a move', () => {
  const domain = domainWith(2);
  const wide = { start: 0, count: 6 };
  const move = (holder: string, start: number) => ({
    domain: 0,
    holder,
    from: null,
    to: { start, count: 2 },
  });
  assert.ok(mayKeepSpare('r0', wide, domain, []));
  assert.ok(mayKeepSpare('r0', wide, domain, [move('r1', 6), { ...move('r1', 4), domain: 8 }]));
  assert.ok(!mayKeepSpare('r0', wide, domain, [move('r1', 4), move('r1', 6)]), 'another passes by');
  assert.ok(!mayKeepSpare('r0', wide, domain, [move('r0', 0)]), 'its own mask is written anew');
});

describe('a partition', () => {
  const slowdowns = falling(12, 0.1);

  test('a partition uses adjacent free cache ways until those ways are allocated', async () => {
    await using rig = new Rig();
    const node = await rig.node();
    const first = await take(rig, node, { ways: 2, slowdowns });
    await node.enter(first, rig.processes.fork());
    assert.equal(first.mask, 0x3, 'short runs cost no rewriting');
    assert.equal((await redetect(node, first)).enforcement, 'enforced');
    assert.equal(await rig.mask(first.group ?? ''), 0x3ff);
    assert.deepEqual([first.mask, first.ways, freeWaysOf(node, 0)], [0x3ff, 2, 8], 'they are still free');

    const second = await take(rig, node, { ways: 8 });
    await node.enter(second, rig.processes.fork());
    assert.deepEqual([first.mask, second.mask], [0x3, 0x3fc]);
    assert.equal(await rig.mask(first.group ?? ''), 0x3);
    await node.release(second);
    assert.equal((await redetect(node, first)).enforcement, 'enforced');
    assert.equal(first.mask, 0x3ff);
    await node.release(first);
    assert.equal(await rig.mask(''), 0xfff);
  });

  test('a partition stops using borrowed cache ways when another program takes those ways', async () => {
    await using rig = new Rig();
    const node = await rig.node();
    const lease = await take(rig, node, { ways: 2, slowdowns });
    await node.maintain();
    await rig.fs.mkdir('theirs');
    await rig.fs.write('theirs/schemata', 'L3:0=0f0;8=00f\n');
    assert.equal((await redetect(node, lease)).enforcement, 'enforced');
    assert.equal(lease.mask, 0xf);
  });

  test("an outside change to a partition's mask is detected even while it borrows free cache ways", async () => {
    await using rig = new Rig();
    const node = await rig.node();
    const lease = await take(rig, node, { ways: 2, slowdowns });
    await node.enter(lease, rig.processes.fork());
    await node.maintain();
    await rig.fs.write(`${lease.group}/schemata`, 'L3:0=003\n');
    assert.match((await redetect(node, lease)).reason ?? '', /has mask 3, not 3ff/);
  });

  test('a partition keeps its mask and does not retry when the kernel rejects a wider mask', async () => {
    await using rig = new Rig();
    const node = await rig.node();
    const lease = await take(rig, node, { ways: 2, slowdowns });
    const write = rig.fs.write.bind(rig.fs);
    let refused = 0;
    rig.fs.write = async (path, text) => {
      if (!text.includes('0=3ff')) return write(path, text);
      refused += 1;
      throw new ResctrlError('EINVAL', `write ${path}`, null);
    };
    for (let round = 0; round < 3; round++)
      assert.equal((await redetect(node, lease)).enforcement, 'enforced');
    assert.deepEqual([refused, lease.mask, await rig.mask(lease.group ?? '')], [1, 0x3, 0x3]);
  });

  test('a partition reports the number of cache ways that it had for nearly all of its lifetime', async () => {
    await using rig = new Rig();
    const node = await rig.node();
    const lease = await take(rig, node, { ways: 2, slowdowns });
    assert.equal(lease.usualWays, null);
    await node.maintain();
    await node.maintain();
    assert.equal(lease.usualWays, 0, 'half of it 2, half of it 10');
    for (let round = 0; round < 8; round++) await node.maintain();
    assert.equal(lease.usualWays, 10);
  });

  test('partitions that borrow free cache ways never overlap, however runs arrive and depart', async () => {
    const step = fc.record({
      ways: fc.integer({ min: 1, max: 6 }),
      sensitive: fc.boolean(),
      gives: fc.boolean(),
      foreign: fc.constantFrom(null, null, null, '0f0', '003', '300'),
    });
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 25 }), async (steps) => {
        // The rig checks all masks after each write, and again when the rig is disposed of.
        await using rig = new Rig();
        const node = await rig.node();
        const leases: PartitionLease[] = [];
        for (const { ways, sensitive, gives, foreign } of steps) {
          const [oldest] = leases;
          if (gives && oldest !== undefined) await node.release(leases.shift() ?? oldest);
          if (foreign !== null) {
            await rig.fs.mkdir('theirs').catch(() => {});
            await rig.fs.write('theirs/schemata', `L3:0=${foreign}\n`);
          }
          const request = { runId: `p${leases.length}`, attempt: 1, domain: 0, ways, sensitive, slowdowns };
          const lent = await rig.drive(node.acquire(request));
          if (lent.ok) {
            leases.push(lent.value);
            await node.enter(lent.value, rig.processes.fork());
          }
          await node.maintain();
          for (const { group, mask, hold } of leases)
            if (hold === 'partition') assert.equal(await rig.mask(group ?? ''), mask);
        }
      }),
      { numRuns: cases(60) },
    );
  });
});
