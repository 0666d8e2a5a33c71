import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import * as fc from 'fast-check';
import { allocate, openWays, release } from '../../../../node/llc/allocation/allocator.ts';
import { openDomain, unreservedWays } from '../../../../node/llc/allocation/domain.ts';
import { rebase } from '../../../../node/llc/allocation/rebase.ts';
import type { WayRequest, WayState } from '../../../../node/llc/allocation/types.ts';
import { sharedSpans } from '../../../../node/llc/allocation/yielding.ts';
import type { PartitionLease, PartitionRequest } from '../../../../node/llc/partitions/types.ts';
import { UnenforcedPartitions } from '../../../../node/llc/partitions/unenforced.ts';
import { cases } from '../../../support/thorough.ts';
import { checkState, checkSteps } from './allocation-model.ts';
import { guaranteed, host, maskOf } from './classes-rig.ts';
import { freeWaysOf, inGroupOf, Rig, take } from './partitions-rig.ts';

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
  return openWays(40, [openDomain(shape)]);
};

describe('a best-effort run', () => {
  const step = fc.record({
    ways: fc.integer({ min: 1, max: 10 }),
    yields: fc.boolean(),
    gives: fc.boolean(),
    isPooled: fc.constantFrom(false, false, true),
  });

  test('only other guaranteed runs can keep a guaranteed run from its ways', async () => {
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 30 }), fc.constantFrom(1, 2), (steps, minBits) => {
        let state = opened(minBits);
        const asked = new Map<string, WayRequest>();
        for (const [index, { ways, yields: does, gives, isPooled }] of steps.entries()) {
          const [oldest] = asked.keys();
          if (gives && oldest !== undefined) {
            const plan = release(state, oldest);
            asked.delete(oldest);
            checkSteps(state, plan.state, plan.steps);
            ({ state } = plan);
          }
          const id = `r${index}`;
          const request = { id, domain: 0, ways, sensitive: !isPooled, ...(does && { wanted: ways }) };
          const owned = [...asked.values(), request].map(({ wanted, sensitive, ways: own }) =>
            wanted === undefined && sensitive ? Math.max(own, minBits) : 0,
          );
          const lent = allocate(state, request);
          assert.equal(lent.ok, owned.reduce((sum, each) => sum + each) <= WAYS - RESERVED);
          if (!lent.ok) continue;
          checkSteps(state, lent.value.state, lent.value.steps);
          ({ state } = lent.value);
          asked.set(id, request);
          checkState(state, asked);
        }
      }),
    );
  });

  test('a best-effort run keeps all of its cache ways while there are enough ways for every run', async () => {
    await fc.assert(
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
          assert.ok(!state.domains.some(({ yielded }) => yielded.length > 0));
        }
      }),
    );
  });

  test('a new pool without ways still gets a mask, because the kernel gives a new group unused ways', () => {
    const full = allocate(opened(), { id: 'guaranteed', domain: 0, ways: 10, sensitive: true });
    assert.ok(full.ok);
    const pooled = allocate(full.value.state, { id: 'pooled', domain: 0, ways: 1, sensitive: false });
    assert.deepEqual(pooled.ok && pooled.value.steps, [{ domain: 0, holder: null, from: null, to: null }]);
  });

  test("beside a guaranteed run, the pool shares the reserve except for another program's ways", () => {
    let state = opened();
    for (const request of [
      { id: 'guaranteed', ways: 10, sensitive: true },
      { id: 'pooled', ways: 1, sensitive: false },
    ]) {
      const lent = allocate(state, { domain: 0, ...request });
      assert.ok(lent.ok);
      ({ state } = lent.value);
    }
    const domain = state.domains[0] ?? assert.fail();
    assert.deepEqual(
      [0, 0x800].map(
        (foreignMask) => sharedSpans({ ...domain, foreignMask }, state.limits, new Map())[0]?.span,
      ),
      [
        { start: 10, count: 2 },
        { start: 10, count: 1 },
      ],
    );
  });

  test('when another program takes ways, best-effort runs yield before any run loses its partition', () => {
    let state = opened();
    for (const request of [{ id: 'guaranteed' }, { id: 'other', wanted: 5 }]) {
      const lent = allocate(state, { domain: 0, ways: 5, sensitive: true, ...request });
      assert.ok(lent.ok);
      ({ state } = lent.value);
    }
    const plan = rebase(state, {
      ...state,
      domains: state.domains.map((each) => ({ ...each, foreignMask: 0xf })),
    });
    checkSteps(state, plan.state, plan.steps);
    assert.deepEqual([plan.lost, plan.state.domains[0]?.yielded], [[], [{ id: 'other', wanted: 5 }]]);
  });
});

describe('best-effort runs with too few ways', () => {
  const start = async (rig: Rig, node: Parameters<typeof take>[1], request: Partial<PartitionRequest>) => {
    const lease = await take(rig, node, request);
    if (request.yields !== undefined || request.sensitive === false) rig.yielding.add(lease.group ?? '');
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
    assert.equal(freeWaysOf(node, 0), 10);

    const promised = await start(rig, node, { ways: 6 });
    assert.equal(promised.enforcement, 'enforced');
    for (const lease of [first, second, third])
      assert.equal((lease.mask ?? 0) & (promised.mask ?? 0), 0, 'its ways are its own');

    await node.release(second);
    await node.release(third);
    assert.deepEqual([first.mask, first.reason], [0xfc0, 'ways are scarce: it uses 6 that no run owns']);
    assert.equal(first.usualWays, null);
  });

  test('beside a guaranteed run with every way, all other runs share the reserve, and no thread moves', async () => {
    await using rig = new Rig();
    const node = await rig.node();
    const pooled = { ways: 1, sensitive: false };
    const others: PartitionLease[] = [];
    for (const request of [yields(3), yields(3), yields(3), pooled])
      others.push(await start(rig, node, request));
    const threads = () => Promise.all(others.map((lease) => inGroupOf(rig, lease)));
    const before = await threads();

    const own = await start(rig, node, { ways: 10, exclusive: true });
    assert.deepEqual(await threads(), before);
    others.push(await start(rig, node, pooled));
    await node.maintain();
    assert.deepEqual([await rig.mask(own.group ?? ''), own.recorded.enforcement], [0x3ff, 'enforced']);
    for (const { group, mask, recorded } of others) {
      assert.deepEqual([await rig.mask(group ?? ''), recorded.enforcement], [mask, 'shared']);
      assert.equal((mask ?? 1) & 0x3ff, 0);
    }

    await node.release(own);
    assert.deepEqual(
      others.map(({ mask }) => mask),
      [0x3fe, 0x3fe, 0x3fe, 0x1, 0x1],
      'they get the ways back at once, and leave the reserve',
    );
    for (const lease of others) await node.release(lease);
    const later = await start(rig, node, yields(4));
    assert.deepEqual([later.mask, later.enforcement], [0xf, 'enforced']);
  });

  test('runs that have yielded also leave the ways of guaranteed calls', async () => {
    await using rig = new Rig();
    const node = await rig.node();
    const others = [await start(rig, node, yields(6)), await start(rig, node, { ways: 1, sensitive: false })];
    const own = await start(rig, node, { ways: 4, exclusive: true });
    const { member, pid } = await host(rig, node, guaranteed(3));
    const call = await member.beginCall();
    const taken = (await maskOf(rig, pid)) | (own.mask ?? 0);
    for (const { group, mask } of others)
      assert.deepEqual([await rig.mask(group ?? ''), (mask ?? 0) & taken], [mask, 0]);
    await node.maintain();
    assert.equal(call.end().enforcement, 'enforced');
    assert.deepEqual(
      [own, ...others].map(({ recorded }) => recorded.enforcement),
      ['enforced', 'shared', 'shared'],
    );
  });

  test('a pool that is created while guaranteed runs own every way stays out of their ways', async () => {
    await using rig = new Rig();
    const node = await rig.node();
    await start(rig, node, { ways: 10 });
    const { group } = await start(rig, node, { ways: 1, sensitive: false });
    assert.deepEqual([await rig.mask(group ?? '', 0), await rig.mask(group ?? '', 8)], [0xc00, 0xc00]);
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
      fc.property(fc.array(step, { maxLength: 20 }), async (steps) => {
        // The rig checks all masks after each write, and again when the rig is disposed of.
        await using rig = new Rig();
        const node = await rig.node();
        const leases: PartitionLease[] = [];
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
            if (does || !sensitive) rig.yielding.add(lent.value.group ?? '');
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
    assert.deepEqual([first.value.ways, freeWaysOf(node, 0)], [1, 10]);
    assert.equal((await ask({ ways: 10 }, 'c')).ok, true);
    assert.equal((await ask(yields(1), 'd')).ok, true, 'best-effort runs are never refused');
    assert.equal((await ask({ ways: 1 }, 'e')).ok, false);
  });
});
