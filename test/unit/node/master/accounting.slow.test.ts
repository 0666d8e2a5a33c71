/** The master and a node count allocated cache ways alike, so the master neither overbooks nor wastes ways. */

import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import * as fc from 'fast-check';
import { AllocatedWays, type Holder, holderOf } from '../../../../node/cluster/state/allocated-ways.ts';
import type { PartitionLease, Partitions } from '../../../../node/llc/partitions/types.ts';
import { UnenforcedPartitions } from '../../../../node/llc/partitions/unenforced.ts';
import { Offers } from '../../../../node/master/scheduler/capacity/offer-index.ts';
import { type DomainOffer, offersOf } from '../../../../node/master/scheduler/capacity/offers.ts';
import { isBestEffort, type WayDemand } from '../../../../node/master/scheduler/demand.ts';
import { canTake } from '../../../../node/master/scheduler/overcommit.ts';
import { describeCapacity } from '../../../../node/worker/capacity.ts';
import { specOf } from '../../../support/builders/entities.ts';
import { freeWaysOf, Rig, take, watched } from '../llc/partitions-rig.ts';

const place = (demand: WayDemand, domains: readonly DomainOffer[]) => new Offers(domains).place(demand);

interface Held {
  readonly lease: PartitionLease;
  readonly holder: Holder;
}

type Step =
  { readonly ways: number; readonly sensitive?: boolean; readonly yields?: true } | { readonly end: number };
const step: fc.Arbitrary<Step> = fc.oneof(
  { weight: 3, arbitrary: fc.record({ ways: fc.integer({ min: 1, max: 6 }) }) },
  {
    weight: 2,
    arbitrary: fc.record({ ways: fc.integer({ min: 1, max: 6 }), yields: fc.constant(true as const) }),
  },
  { weight: 3, arbitrary: fc.constant({ ways: 1, sensitive: false }) },
  { weight: 3, arbitrary: fc.record({ end: fc.nat(20) }) },
);

/** Enough CPUs that only cache ways limit placement. */
const CPUS = Array.from({ length: 100 }, (_, cpu) => cpu);

/** No two free cache ways are adjacent, but the shared pool can grow by one way on either side for a waiting run. */
const WAITS_BETWEEN_PARTITIONS: [Step[], number, 1 | 2] = [
  [
    { ways: 1, sensitive: false },
    { ways: 5 },
    { end: 0 },
    { ways: 1 },
    { ways: 1 },
    { end: 0 },
    { ways: 1, sensitive: false },
    { ways: 1 },
    { ways: 1 },
  ],
  5,
  2,
];

/** A best-effort run yields while it waits for a CLOSID, and must not take its ways back when one is free. */
const YIELDS_WHILE_WAITING: [Step[], number, 1 | 2] = [
  [{ ways: 1 }, { ways: 6, yields: true }, { ways: 5 }, { end: 0 }, { ways: 1 }],
  3,
  1,
];

const NODES: readonly [string, (rig: Rig) => Promise<Partitions>][] = [
  ['on resctrl', (rig) => rig.node()],
  [
    'without resctrl',
    async (rig) => {
      rig.fs.unmount();
      return rig.node();
    },
  ],
  [
    'that only counts',
    async (rig) =>
      new UnenforcedPartitions({ reason: 'no CAT here', reserveWays: 2 }, { topology: rig.topology }),
  ],
];

for (const [name, make] of NODES) {
  describe(`a node ${name}`, () => {
    test('a node accepts exactly the runs that the master places on it', async () => {
      const property = fc.property(
        fc.array(step, { maxLength: 40, size: 'max' }),
        fc.constantFrom(3, 5, 16),
        fc.constantFrom(1, 2),
        async (steps, closids, minCbmBits) => {
          await using rig = new Rig({ machine: { closids, minCbmBits } });
          await using partitions = await make(rig);
          const held: Held[] = [];
          for (const [index, todo] of steps.entries()) {
            if ('end' in todo) {
              const [over] = held.splice(todo.end % Math.max(1, held.length), 1);
              if (over !== undefined) await partitions.release(over.lease);
              continue;
            }
            const capacity = describeCapacity(rig.topology, partitions);
            const [domain] = capacity.domains;
            assert.ok(domain);
            const notice = { ...capacity, node: 'n', domains: [{ ...domain, cpus: CPUS }], takesRuns: true };
            const allocated = [new AllocatedWays(held.map(({ holder }) => holder))];
            const [view] = offersOf([notice], allocated);
            // A node does not report a remainder that is shorter than its minimal mask.
            assert.ok(view && view.ways <= 10 && view.ways > 10 - domain.minWays, 'the total of its ways');
            assert.ok(view.freeWays <= freeWaysOf(partitions, 0), 'the node has the free ways');
            const demand = specOf(todo);
            const { sensitive } = demand;
            const ways = Math.max(todo.ways, domain.minWays);
            const yields = demand.yields && { wanted: ways, waiting: 0 };
            const request = { runId: `r${index}`, attempt: 1, domain: 0, ways, sensitive, yields };
            const answer = await rig.drive(partitions.acquire(request));
            const told = `${JSON.stringify(request)} with ${JSON.stringify(view)}`;
            const isPlaced = isBestEffort(demand) || canTake(view, demand);
            assert.ok(answer.ok || !isPlaced, `overbooked: ${told}`);
            assert.ok(isPlaced || !answer.ok || view.ways < 10, `wasted: ${told}`);
            const holder = holderOf(demand, { node: 'n', domain: 0, ways });
            if (answer.ok) held.push({ lease: answer.value, holder });
          }
          for (const { lease } of held) await partitions.release(lease);
          assert.equal(freeWaysOf(partitions, 0), 10);
        },
      );
      await fc.assert(property, { numRuns: 40, examples: [WAITS_BETWEEN_PARTITIONS, YIELDS_WHILE_WAITING] });
    });
  });
}

test('the master and the node agree that sixteen cache-insensitive runs share four cache ways', async () => {
  await using rig = new Rig();
  const node = await rig.node();
  const held: Holder[] = [];
  const look = () => {
    const { domains, runs } = describeCapacity(rig.topology, node);
    const notice = {
      node: 'n',
      domains: domains.slice(0, 1).map((domain) => ({ ...domain, cpus: CPUS })),
      runs,
      takesRuns: true,
    };
    return offersOf([notice], [new AllocatedWays(held)]);
  };
  const demand = specOf({ ways: 1, sensitive: false });
  for (let run = 0; run < 16; run++) {
    const placed = place(demand, look());
    assert.ok(placed, `run ${run}`);
    const request = { runId: `r${run}`, attempt: 1, domain: 0, ways: placed.ways, sensitive: false };
    assert.ok((await node.acquire(request)).ok);
    held.push({ ...placed, sensitive: false });
    assert.equal(look()[0]?.freeWays, 10 - Math.ceil((run + 1) / 4));
  }
  assert.equal(place(demand, look()), null, 'the pool is full');
  assert.ok((await node.acquire({ ways: 1, sensitive: false, runId: 'x', attempt: 1, domain: 0 })).ok);
  assert.equal(place(specOf({ ways: 6 }), look())?.ways, 6, 'the other ways can still be allocated');
});

test('a node reports a constant total of cache ways while ways are being allocated or released', async () => {
  await using rig = new Rig({ machine: { minCbmBits: 2 } });
  const told = new Set<number | undefined>();
  const look = () => {
    const { domains, runs } = describeCapacity(rig.topology, node);
    told.add(offersOf([{ node: 'n', domains, runs, takesRuns: true }], [])[0]?.ways);
  };
  const fs = watched(rig);
  const looking = new Proxy(fs, {
    get: (target, name, receiver) => {
      const method = Reflect.get(target, name, receiver);
      if (!['read', 'write', 'mkdir', 'rmdir', 'list'].includes(String(name))) return method;
      return async (...args: unknown[]) => {
        if (isReady) look();
        const answer = await method.apply(target, args);
        if (isReady) look();
        return answer;
      };
    },
  });
  let isReady = false;
  const node = await rig.node('node-a', looking);
  isReady = true;
  for (const request of [{ ways: 10 }, { ways: 1 }, { ways: 1, sensitive: false }]) {
    const lease = await take(rig, node, request);
    await rig.drive(node.release(lease));
  }
  isReady = false;
  assert.deepEqual([...told], [10]);
});
