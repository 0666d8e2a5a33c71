/** Checks the offer index against a linear scan of all offers. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import type { WayPlacement } from '../../../../../node/cluster/state/allocated-ways.ts';
import { Offers } from '../../../../../node/master/scheduler/capacity/offer-index.ts';
import {
  afterAllocation,
  costOn,
  type DomainOffer,
  fitsNow,
  waysOn,
} from '../../../../../node/master/scheduler/capacity/offers.ts';
import type { WayDemand } from '../../../../../node/master/scheduler/demand.ts';

const NODES = ['a', 'b', 'c', 'd'];
const offer: fc.Arbitrary<DomainOffer> = fc
  .record({
    node: fc.constantFrom(...NODES),
    domain: fc.constantFrom(0, 1),
    ways: fc.constantFrom(8, 12),
    minWays: fc.constantFrom(1, 2),
    taken: fc.nat(12),
    freeCpus: fc.nat(3),
    sharing: fc.nat(16),
    isBusy: fc.boolean(),
  })
  .map(({ taken, ...rest }) => ({ ...rest, freeWays: Math.max(0, rest.ways - taken), wayBytes: 1, cpus: 4 }));
const demand: fc.Arbitrary<WayDemand> = fc.record({
  ways: fc.integer({ min: 1, max: 14 }),
  sensitive: fc.boolean(),
  pinnedTo: fc.option(fc.record({ node: fc.constantFrom(...NODES), domain: fc.constantFrom(0, 1) }), {
    freq: 4,
  }),
  measure: fc.constantFrom(null, null, { profiler: 'resctrl' as const, ways: 1, wayBytes: 1 }),
});

/** Returns all best fits: the offers left with the fewest ways, and among those the offers with the most free CPUs. */
function best(wanted: WayDemand, offers: readonly DomainOffer[]): DomainOffer[] {
  const { pinnedTo } = wanted;
  const isThere = (each: DomainOffer): boolean =>
    pinnedTo === null || (pinnedTo.node === each.node && pinnedTo.domain === each.domain);
  const left = (each: DomainOffer): number => each.freeWays - costOn(each, wanted);
  const fits = offers.filter((each) => isThere(each) && fitsNow(each, wanted));
  const least = Math.min(...fits.map(left));
  const most = Math.max(...fits.filter((each) => left(each) === least).map(({ freeCpus }) => freeCpus));
  return fits.filter((each) => left(each) === least && each.freeCpus === most);
}

const unique = (offers: readonly DomainOffer[]): DomainOffer[] => [
  ...new Map(offers.map((each) => [`${each.node} ${each.domain}`, each])).values(),
];

test('the offer index finds the same best fit as a linear scan, also after allocations, changes and removals', async () => {
  const changes = fc.array(fc.tuple(fc.constantFrom(...NODES), fc.array(offer, { maxLength: 2 })));
  await fc.assert(
    fc.property(fc.array(offer), fc.array(demand), changes, (first, demands, later) => {
      let all = unique(first);
      const index = new Offers(all);
      const check = (wanted: WayDemand): void => {
        const fits = best(wanted, all);
        const placement = index.place(wanted);
        const found = fits.find((each) => each.node === placement?.node && each.domain === placement.domain);
        assert.equal(found === undefined, fits.length === 0);
        assert.equal(index.size, all.length);
        if (found === undefined || placement === null) return;
        assert.equal(placement.ways, waysOn(found, wanted.ways));
        index.allocate(wanted, placement);
        all = all.map((each) => (each === found ? afterAllocation(each, wanted) : each));
      };
      demands.forEach(check);
      for (const [node, others] of later) {
        const put = unique(others.map((each) => ({ ...each, node })));
        all = [...all.filter((each) => each.node !== node), ...put];
        index.put(node, put);
        demands.forEach(check);
      }
      const byName = (one: DomainOffer, other: DomainOffer): number =>
        one.node.localeCompare(other.node) || one.domain - other.domain;
      assert.deepEqual([...index.all].sort(byName), all.sort(byName));
    }),
  );
});

test("releasing all runs, in any order, restores a domain's original free capacity", async () => {
  const quiet: DomainOffer = {
    node: 'a',
    domain: 0,
    ways: 12,
    wayBytes: 1,
    freeWays: 12,
    cpus: 64,
    freeCpus: 64,
    minWays: 2,
    sharing: 0,
    yielding: 0,
    dedicated: 0,
    excessWays: 0,
    openWays: 12,
    isBusy: false,
  };
  await fc.assert(
    fc.property(fc.array(fc.tuple(demand, fc.nat(5)), { maxLength: 30, size: 'max' }), (runs) => {
      const index = new Offers([quiet]);
      const there: { readonly wanted: WayDemand; readonly placement: WayPlacement }[] = [];
      for (const [any, ending] of runs) {
        const wanted = {
          ...any,
          pinnedTo: null,
          ...(any.sensitive && ending % 2 === 0 && { yields: true as const }),
        };
        const placement = index.place(wanted);
        if (placement !== null) {
          index.allocate(wanted, placement);
          there.push({ wanted, placement });
        }
        for (const gone of there.splice(ending, 1)) index.release(gone.wanted, gone.placement);
      }
      for (const { wanted, placement } of there) index.release(wanted, placement);
      assert.deepEqual(index.all, [quiet]);
    }),
  );
});

test('if no domain has all the cache ways a run wants, the run takes the free ways that meet its minimum', () => {
  const offerOf = (node: string, freeWays: number): DomainOffer => ({
    node,
    domain: 0,
    ways: 12,
    wayBytes: 1,
    freeWays,
    cpus: 4,
    freeCpus: 4,
    minWays: 1,
    sharing: 0,
    isBusy: true,
  });
  const choice = { needed: 4, ways: 8, expectedSlowdown: 1, atMost: 1.05, maxSlowdown: 1.05 };
  const wanted: WayDemand = {
    ways: 8,
    sensitive: true,
    pinnedTo: null,
    measure: null,
    choice: { ...choice, model: 'm', modelVersion: null },
  };
  const index = new Offers([offerOf('a', 3), offerOf('b', 6), offerOf('c', 5)]);
  const placed = index.place(wanted);
  assert.deepEqual(placed, { node: 'c', domain: 0, ways: 5 });
  index.allocate(wanted, placed ?? assert.fail());
  assert.equal(index.on('c')[0]?.freeWays, 0);
  assert.deepEqual(index.place(wanted), { node: 'b', domain: 0, ways: 6 });
  assert.equal(index.place({ ...wanted, choice: null }), null, 'whose need is not known waits for all');
  assert.equal(new Offers([offerOf('a', 9)]).place(wanted)?.ways, 8);
});
