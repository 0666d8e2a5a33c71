import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import fc from 'fast-check';
import { allocate, openWays, release } from '../../../node/llc/allocation/allocator.ts';
import { openDomain, unreservedWays } from '../../../node/llc/allocation/domain.ts';
import type { WayRequest, WayState } from '../../../node/llc/allocation/types.ts';
import { hasYielded } from '../../../node/llc/allocation/yielding.ts';
import type { Lease, PartitionRequest } from '../../../node/llc/partitions/types.ts';
import { UnenforcedPartitions } from '../../../node/llc/partitions/unenforced.ts';
import { cases } from '../../support/thorough.ts';
import { checkState, checkSteps } from './allocation-model.ts';
import { freeWaysOf, Rig, take } from './partitions-rig.ts';

const WAYS = 12;
const RESERVED = 2;
/** A slowdown curve on which each cache way except the last three lowers the slowdown by 0.1. */
const gains = Array.from({ length: WAYS }, (_, i) => 1 + 0.1 * Math.max(0, WAYS - 3 - i));
const yields = (wanted: number): Pick<PartitionRequest, 'ways' | 'slowdowns' | 'yields'> => ({
  ways: wanted,
  slowdowns: gains,
  yields: { wanted, waiting: 0 },
});

const opened = (minBits = 1): WayState => {
  const shape = {
    id: 0,
    ways: WAYS,
    minBits,
    ioMask: 0,
    foreignMask: 0,
    rootMask: 0xfff,
    reserveWays: RESERVED,
  };
  return openWays(15, [openDomain(shape)]);
};

describe('a best-effort run', () => {
  const step = fc.record({
    ways: fc.integer({ min: 1, max: 10 }),
    yields: fc.boolean(),
    gives: fc.boolean(),
  });

  test('a best-effort run gives up cache ways, so guaranteed runs always get all their ways', () => {
    fc.assert(
      fc.property(fc.array(step, { maxLength: 30 }), fc.constantFrom(1, 2), (steps, minBits) => {
        let state = opened(minBits);
        const asked = new Map<string, WayRequest>();
        for (const [index, { ways, yields: does, gives }] of steps.entries()) {
          const [oldest] = asked.keys();
          if (gives && oldest !== undefined) {
            const plan = release(state, oldest);
            asked.delete(oldest);
            checkSteps(state, plan.state, plan.steps);
            ({ state } = plan);
          }
          const id = `r${index}`;
          const request = { id, domain: 0, ways, sensitive: true, ...(does && { wanted: ways }) };
          const kept = [...asked.values()].map(({ wanted, ways: own }) =>
            wanted === undefined ? Math.max(own, minBits) : minBits,
          );
          const least = does ? minBits : Math.max(ways, minBits);
          const fits = kept.reduce((sum, each) => sum + each, least) <= WAYS - RESERVED;
          const lent = allocate(state, request);
          assert.equal(lent.ok, fits, 'it is refused only for what others keep');
          if (!lent.ok) continue;
          checkSteps(state, lent.value.state, lent.value.steps);
          ({ state } = lent.value);
          asked.set(id, request);
          const held = new Map(
            state.domains.flatMap(({ partitions }) =>
              partitions.map(({ id: holder, span, wanted }) => {
                const own = asked.get(holder)?.ways ?? 0;
                return [holder, { domain: 0, ways: wanted === undefined ? own : span.count }] as const;
              }),
            ),
          );
          checkState(state, held);
        }
      }),
    );
  });

  test('a best-effort run keeps all of its cache ways while there are enough ways for every run', () => {
    fc.assert(
      fc.property(fc.array(step, { maxLength: 8 }), (steps) => {
        let state = opened();
        for (const [index, { ways, yields: does }] of steps.entries()) {
          const [domain] = state.domains;
          if (domain === undefined || unreservedWays(domain, state.limits) < ways) return;
          const request = { id: `r${index}`, domain: 0, ways, sensitive: true };
          const lent = allocate(state, does ? { ...request, wanted: ways } : request);
          assert.ok(lent.ok);
          const plain = allocate(state, request);
          assert.ok(plain.ok);
          assert.deepEqual(lent.value.steps, plain.value.steps);
          ({ state } = lent.value);
          assert.ok(!state.domains.some(({ partitions }) => partitions.some(hasYielded)));
        }
      }),
    );
  });
});

describe('best-effort runs with too few ways', () => {
  const start = async (rig: Rig, node: Parameters<typeof take>[1], request: Partial<PartitionRequest>) => {
    const lease = await take(rig, node, request);
    if (request.yields !== undefined) rig.yielding.add(lease.group ?? '');
    await node.enter(lease, rig.processes.fork());
    return lease;
  };

  test('best-effort runs share scarce cache ways, and give up ways to a guaranteed run', async () => {
    await using rig = new Rig();
    const node = await rig.node();
    const first = await start(rig, node, yields(5));
    const second = await start(rig, node, yields(5));
    assert.deepEqual([first.mask, second.mask, first.enforcement], [0x1f, 0x3e0, 'enforced']);

    const third = await start(rig, node, yields(8));
    for (const lease of [first, second, third]) {
      assert.equal(lease.mask, 0x3ff);
      assert.equal(await rig.mask(lease.group ?? ''), 0x3ff);
      assert.deepEqual([lease.enforcement, lease.ways], ['shared', 1]);
      assert.equal(lease.reason, 'ways are scarce: it shares 10 with 2 other runs');
    }
    assert.equal(freeWaysOf(node, 0), 7);

    const promised = await start(rig, node, { ways: 6 });
    assert.equal(promised.enforcement, 'enforced');
    for (const lease of [first, second, third])
      assert.equal((lease.mask ?? 0) & (promised.mask ?? 0), 0, 'its ways are its own');

    await node.release(second);
    await node.release(third);
    await node.maintain();
    assert.equal(first.enforcement, 'enforced');
    assert.equal(first.recorded.enforcement, 'shared', 'its time is not that of a run in ways of its own');
    assert.equal(first.usualWays, null);
  });

  test('when cache ways are scarce, streaming and cache-sensitive best-effort runs get separate masks', async () => {
    await using rig = new Rig();
    const node = await rig.node();
    const flat = Array.from({ length: WAYS }, () => 1);
    const cliff = Array.from({ length: WAYS }, (_, i) => (i < 4 ? 3 : 1));
    const stream = { slowdowns: flat, yields: { wanted: 6, waiting: 0.9 }, ways: 6 };
    const streams = [await start(rig, node, stream), await start(rig, node, stream)];
    const keeps = await start(rig, node, { ...yields(6), slowdowns: cliff });
    for (const each of streams) assert.equal((each.mask ?? 0) & (keeps.mask ?? 0), 0);
    assert.ok((keeps.mask ?? 0).toString(2).replaceAll('0', '').length >= 4);
  });

  test('best-effort runs never overlap a guaranteed run, in any order of arrivals and departures', async () => {
    const step = fc.record({
      ways: fc.integer({ min: 1, max: 8 }),
      does: fc.boolean(),
      sensitive: fc.constantFrom(true, true, false),
      gives: fc.boolean(),
      foreign: fc.constantFrom(null, null, null, null, '0f0', '003'),
    });
    await fc.assert(
      fc.asyncProperty(fc.array(step, { maxLength: 20 }), async (steps) => {
        // The rig checks all masks after each write, and again when the rig is disposed of.
        await using rig = new Rig();
        const node = await rig.node();
        const leases: Lease[] = [];
        for (const [index, { ways, does, sensitive, gives, foreign }] of steps.entries()) {
          const [oldest] = leases;
          if (gives && oldest !== undefined) await node.release(leases.shift() ?? oldest);
          if (foreign !== null) {
            await rig.fs.mkdir('theirs').catch(() => {});
            await rig.fs.write('theirs/schemata', `L3:0=${foreign}\n`);
          }
          const request = { runId: `p${index}`, attempt: 1, domain: 0, sensitive, slowdowns: gains, ways };
          const lent = await rig.drive(node.acquire(does ? { ...request, ...yields(ways) } : request));
          if (lent.ok) {
            leases.push(lent.value);
            if (does) rig.yielding.add(lent.value.group ?? '');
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

  test('without resctrl, best-effort runs still give up cache ways and are never refused', async () => {
    const topology = { domains: [{ id: 0, cpus: [0, 1, 2], ways: 10, wayBytes: 1 }] };
    await using node = new UnenforcedPartitions({ reason: 'a test' }, { topology });
    const ask = (request: Pick<PartitionRequest, 'ways'>, runId: string) =>
      node.acquire({ runId, attempt: 1, domain: 0, sensitive: true, ...request });
    const first = await ask(yields(8), 'a');
    assert.ok(first.ok);
    assert.equal((await ask(yields(8), 'b')).ok, true);
    assert.deepEqual([first.value.ways, freeWaysOf(node, 0)], [1, 8]);
    assert.equal((await ask({ ways: 8 }, 'c')).ok, true);
    assert.equal((await ask(yields(1), 'd')).ok, true, 'best-effort runs are never refused');
    assert.equal((await ask({ ways: 1 }, 'e')).ok, false);
  });
});
