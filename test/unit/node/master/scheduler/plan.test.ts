import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import * as fc from 'fast-check';
import { AllocatedWays, type Holder, holderOf } from '../../../../../node/cluster/state/allocated-ways.ts';
import { createRun } from '../../../../../node/cluster/state/run-lifecycle.ts';
import { StateStore } from '../../../../../node/cluster/state/state-store.ts';
import {
  ClusterCapacity,
  freeWaysOf,
  typicalDomain,
} from '../../../../../node/master/scheduler/capacity/cluster-capacity.ts';
import { Offers } from '../../../../../node/master/scheduler/capacity/offer-index.ts';
import { type DomainOffer, offersOf } from '../../../../../node/master/scheduler/capacity/offers.ts';
import type { WayDemand } from '../../../../../node/master/scheduler/demand.ts';
import { NodeHealth } from '../../../../../node/master/scheduler/node-health.ts';
import type { Queue } from '../../../../../node/master/scheduler/plan.ts';
import { FairShare } from '../../../../../node/master/scheduler/queue/fair-share.ts';
import { RunQueue } from '../../../../../node/master/scheduler/queue/run-queue.ts';
import { Scheduler } from '../../../../../node/master/scheduler/scheduler.ts';
import { spread } from '../../../../../node/master/scheduler/scores/basic.ts';
import { select } from '../../../../../node/master/scheduler/select.ts';
import type { ClusterView, Cost } from '../../../../../node/master/scheduler/types.ts';
import type { Run } from '../../../../../protocols/schema/run.ts';
import { domainOf, noticeOf, shareOf, specOf } from '../../../../support/builders/entities.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';
import { spec } from '../../cluster/state/fixtures.ts';

function domain(node: string, freeWays: number, changes: Partial<DomainOffer> = {}): DomainOffer {
  return { node, domain: 0, ways: 16, wayBytes: 1, freeWays, cpus: 4, freeCpus: 4, ...changes };
}
const place = (demand: WayDemand, domains: readonly DomainOffer[]) => new Offers(domains).place(demand);
function planQueue(
  queue: Queue<Run>,
  domains: readonly DomainOffer[],
  options: Partial<ClusterView> & { nowMs: number; starvationMs: number },
) {
  const steps: { run: Run; placement: Holder }[] = [];
  const offers = new Offers(domains);
  const credit = (node: string): number =>
    (options.credit?.(node) ?? 1000) - steps.filter(({ placement }) => placement.node === node).length;
  const cluster = { ...options, credit, offers: () => offers, clock: { nowMs: () => options.nowMs } };
  for (const { run, placement } of new Scheduler(options, cluster).plan(queue))
    steps.push({ run, placement });
  return steps;
}
const cheapest = (domains: readonly DomainOffer[], cost: Cost) =>
  select(specOf({ ways: 1 }), new Offers(domains), () => true, [{ plugin: spread, test: cost }])?.node;
function withoutRuby(node: string): NodeHealth {
  const health = new NodeHealth(['ruby'], {
    stateStore: new StateStore(),
    suitableNodes: () => [],
    clock: new FakeClock(),
    logger: silentLogger,
  });
  health.heard(noticeOf(node, { missingInterpreters: ['ruby'] }));
  return health;
}
const anywhere = (ways: number) => specOf({ ways });
const queuedRun = (id: string, ways: number, createdAtMs = 0): ReturnType<typeof createRun> =>
  createRun(spec(id, { ways, createdAtMs }), null);

describe('place', () => {
  test('best fit chooses the domain that has the fewest free cache ways after the placement', () => {
    assert.equal(place(anywhere(4), [domain('a', 16), domain('b', 5), domain('c', 3)])?.node, 'b');
  });
  test('a run is placed only on a domain with enough cache ways and a free CPU', () => {
    assert.equal(place(anywhere(4), [domain('a', 3)]), null);
    assert.equal(place(anywhere(4), [domain('a', 16, { freeCpus: 0 })]), null);
  });
  test('a run that requests more cache ways than any domain has gets a whole domain', () => {
    assert.deepEqual(place(anywhere(40), [domain('a', 16)]), { node: 'a', domain: 0, ways: 16 });
  });
  test('a pinned run goes only to its domain', () => {
    const pinnedTo = { node: 'b', domain: 1 };
    const domains = [domain('a', 16), domain('b', 16), domain('b', 2, { domain: 1 })];
    assert.equal(place(specOf({ ways: 4, pinnedTo }), domains), null);
    assert.equal(place(specOf({ ways: 2, pinnedTo }), domains)?.domain, 1);
  });
  test('placement ties go to the domain with more free CPUs', () => {
    assert.equal(place(anywhere(1), [domain('b', 8, { freeCpus: 9 }), domain('a', 8)])?.node, 'b');
  });
});

describe('a node that misreports its cache', () => {
  const liar = Array.from({ length: 1024 }, (_, id) =>
    domain('liar', 64, { domain: id, ways: 64, wayBytes: 2 ** 40, cpus: 8192, freeCpus: 8192 }),
  );
  const honest = ['a', 'b', 'c'].map((node) => domain(node, 16));

  test("a node that misreports its cache can inflate the cluster's free cache ways only up to a cap", () => {
    assert.equal(freeWaysOf(honest, 'a'), 48);
    assert.ok(freeWaysOf([...honest, ...liar], 'a') <= 48 + 4 * 16);
    assert.ok(
      freeWaysOf([...honest.slice(0, 1), ...liar], 'a') <= 16 + 4 * 16,
      'one honest node is as good as three',
    );
  });

  test("a node that reports almost no cache ways cannot reduce the free ways counted for the master's node", () => {
    assert.equal(freeWaysOf([...honest.slice(0, 1), domain('liar', 1, { ways: 1 })], 'a'), 17);
  });

  test("a node that misreports its cache does not determine the cluster's typical cache", () => {
    assert.equal(typicalDomain([...liar, ...honest], 'a')?.node, 'a');
    assert.equal(
      typicalDomain([...liar, ...honest.slice(0, 1)], 'a')?.node,
      'a',
      'of two the master is believed',
    );
    assert.equal(typicalDomain([], 'a'), undefined);
  });

  test("if two cache geometries are equally common and neither is the master's, the larger counts as typical", () => {
    const unequal = [domain('b', 8, { ways: 8 }), domain('c', 20, { ways: 20 })];
    assert.equal(typicalDomain(unequal, 'a')?.ways, 20);
  });

  test("processing a node's capacity report takes time linear in the size of the report", () => {
    const domains = Array.from({ length: 1024 }, (_, id) => domainOf({ id }));
    let looked = 0;
    const runs = Array.from({ length: 8192 }, (_, index) => {
      const share = shareOf({ runId: `r${index}` });
      return Object.defineProperty({ ...share }, 'domain', {
        get: () => {
          looked += 1;
          return index % 1024;
        },
      });
    });
    assert.equal(offersOf([noticeOf('liar', { domains, runs })], []).length, 1024);
    assert.ok(looked <= 4 * 8192, `looked ${looked} times at 8192 runs`);
  });
});

describe('planQueue', () => {
  const options = { nowMs: 20_000, starvationMs: 10_000 };
  test('the planner limits the new runs for a node to the number of dispatches that the node may be sent', () => {
    const runs = Array.from({ length: 6 }, (_, index) => queuedRun(`r${index}`, 1));
    const credit = (node: string): number => ({ a: 2, b: 0 })[node] ?? 9;
    const domains = ['a', 'b', 'c'].map((node) => domain(node, node === 'c' ? 16 : 8));
    const plan = planQueue(runs, domains, { ...options, credit });
    assert.deepEqual(plan.map(({ placement }) => placement.node).sort(), ['a', 'a', 'c', 'c', 'c', 'c']);
  });
  test('a small run overtakes a large one that has waited only briefly', () => {
    const plan = planQueue(
      [queuedRun('large', 16, 15_000), queuedRun('small', 2, 16_000)],
      [domain('a', 8)],
      options,
    );
    assert.deepEqual(
      plan.map((step) => step.run.spec.id),
      ['small'],
    );
  });
  test('a small run does not overtake a large run that has waited past the starvation threshold', () => {
    const plan = planQueue(
      [queuedRun('large', 16, 1_000), queuedRun('small', 2, 16_000)],
      [domain('a', 8)],
      options,
    );
    assert.deepEqual(plan, []);
  });
  test('the queue is not read once the cluster is full', () => {
    function* endless() {
      for (let index = 0; ; index += 1) yield queuedRun(`r${index}`, 1, 15_000);
    }
    const full = { ...domain('a', 8), freeCpus: 0 };
    assert.deepEqual(planQueue(endless(), [full], options), []);
    assert.equal(planQueue(endless(), [full, { ...domain('b', 8), freeCpus: 3 }], options).length, 3);
  });
  test('a long-waiting run that is pinned to a domain reserves only that domain', () => {
    const tied = createRun(
      spec('tied', { ways: 16, pinnedTo: { node: 'a', domain: 0 }, createdAtMs: 0 }),
      null,
    );
    const plan = planQueue([tied, queuedRun('small', 2, 16_000)], [domain('a', 8), domain('b', 8)], options);
    assert.deepEqual(
      plan.map((step) => step.placement.node),
      ['b'],
    );
  });
});

describe('a run that is measured in a partition', () => {
  const options = { nowMs: 20_000, starvationMs: 10_000 };
  const measured = (createdAtMs: number) =>
    createRun(
      spec('measured', {
        ways: 3,
        pinnedTo: { node: 'a', domain: 0 },
        measure: { profiler: 'resctrl', ways: 3, wayBytes: 1 },
        purpose: 'benchmark',
        createdAtMs,
      }),
      null,
    );
  const geometry = [0, 1].map((id) => domainOf({ id, ways: 12, freeWays: 12, wayBytes: 1, cpus: [0, 1, 2] }));
  const view = (held: readonly Holder[], runs: Parameters<typeof offersOf>[0][0]['runs'] = []) =>
    offersOf([{ node: 'a', domains: geometry, runs, takesRuns: true }], [new AllocatedWays(held)]);
  const plan = (queue: Parameters<typeof planQueue>[0], domains: readonly DomainOffer[]) =>
    planQueue(queue, domains, options).map(({ run, placement }) => `${run.spec.id}@${placement.domain}`);

  test('a cache-profiling run gets an LLC domain to itself, and the number of cache ways that it measures', () => {
    const [placed] = planQueue([measured(19_000)], view([]), options);
    assert.deepEqual(placed?.placement, { node: 'a', domain: 0, ways: 3 });
    const queue = [measured(19_000), queuedRun('small', 1, 19_500)];
    assert.deepEqual(plan(queue, view([])), ['measured@0', 'small@1']);
    const shares = createRun(spec('shares', { ways: 1, sensitive: false }), null);
    const held = [holderOf(measured(0).spec, { node: 'a', domain: 0, ways: 3 })];
    assert.deepEqual(plan([queuedRun('small', 1), shares], view(held).slice(0, 1)), []);
  });
  test('a cache-profiling run waits while the cluster state or the node reports another run on its domain', () => {
    const held = [{ node: 'a', domain: 0, ways: 1 }];
    assert.deepEqual(plan([measured(19_000)], view(held)), []);
    const dying = [shareOf({ runId: 'dying' })];
    assert.deepEqual(plan([measured(19_000)], view([], dying)), []);
    assert.deepEqual(plan([measured(19_000)], view([{ node: 'a', domain: 1, ways: 1 }])), ['measured@0']);
  });
  test('later runs overtake a cache-profiling run until it has waited too long, and then they must wait', () => {
    const domains = view([{ node: 'a', domain: 0, ways: 1 }]).slice(0, 1);
    assert.deepEqual(plan([measured(19_000), queuedRun('small', 1, 19_500)], domains), ['small@0']);
    assert.deepEqual(plan([measured(1_000), queuedRun('small', 1, 19_500)], domains), []);
  });
  test('a cache-profiling run does not overtake an ordinary run that has waited longer', () => {
    assert.deepEqual(plan([queuedRun('small', 1, 18_000), measured(19_000)], view([]).slice(0, 1)), [
      'small@0',
    ]);
  });
  test('a cache-profiling run can share its domain if the cache is simulated', () => {
    const { spec: base } = measured(19_000);
    const simulated = createRun(
      { ...base, ways: 1, measure: { profiler: 'cachegrind', ways: 3, wayBytes: 1 } },
      null,
    );
    const domains = view([{ node: 'a', domain: 0, ways: 1 }]).slice(0, 1);
    assert.deepEqual(plan([simulated, queuedRun('small', 1, 19_500)], domains), ['measured@0', 'small@0']);
  });
});

test('the cache ways that a node reserves for the system are never allocated to runs', () => {
  const domains = [domainOf({ ways: 16, freeWays: 10 })];
  const runs = [shareOf({ ways: 4 })];
  const [view] = offersOf(
    [{ node: 'a', domains, runs, takesRuns: true }],
    [new AllocatedWays([{ node: 'a', domain: 0, ways: 4 }])],
  );
  assert.deepEqual([view?.ways, view?.freeWays], [14, 10]);
});

test('a node that accepts no runs is skipped, but its cache geometry is still known', () => {
  const domains = [domainOf({ ways: 16, freeWays: 16 })];
  const offers = ['a', 'b'].map((node) => ({ node, domains, runs: [], takesRuns: node === 'b' }));
  for (const sensitive of [true, false]) {
    const demand = { ways: 1, pinnedTo: null, measure: null, sensitive };
    assert.equal(place(demand, offersOf(offers, []))?.node, 'b');
    assert.equal(place(demand, offersOf(offers.slice(0, 1), [])), null);
  }
  assert.equal(offersOf(offers, [])[0]?.ways, 16);
});

test('the plan is the same whether or not the queue skips runs that are known not to fit', async () => {
  const demand = fc.record({
    ways: fc.integer({ min: 1, max: 9 }),
    sensitive: fc.boolean(),
    pinnedTo: fc.constantFrom(null, null, { node: 'a', domain: 0 }, { node: 'b', domain: 1 }),
    measure: fc.constantFrom(null, null, null, { profiler: 'resctrl' as const, ways: 2, wayBytes: 1 }),
  });
  const domains = ['a', 'b'].flatMap((node) =>
    [0, 1].map((id) => domain(node, 8, { domain: id, ways: 12, freeCpus: 3, cpus: 3 })),
  );
  let left = 0;
  await fc.assert(
    fc.property(fc.array(demand, { maxLength: 40, size: 'max' }), fc.nat(40), (demands, starving) => {
      const runs = demands.map((changes, i) =>
        createRun(spec(`r${i}`, { ...changes, createdAtMs: i < starving ? i : 100 + i }), null),
      );
      const tenants = { get: () => undefined, wayMsOn: () => 0 };
      const waiting = new RunQueue(new FairShare({ tenants, clock: new FakeClock() }));
      for (const run of runs) waiting.put(run);
      const options = { nowMs: 150, starvationMs: 100 };
      const plan = planQueue(runs, domains, options);
      assert.deepEqual(planQueue(waiting.queue(), domains, options), plan);
      left = Math.max(left, runs.length - plan.length);
    }),
  );
  assert.ok(left > 10, `at most ${left} runs found no place`);
});

test('no plan allocates a cache way or a CPU twice', async () => {
  const demands = fc.array(fc.integer({ min: 1, max: 20 }), { maxLength: 30 });
  const held = fc.array(
    fc.record({
      node: fc.constantFrom('a', 'b'),
      domain: fc.constantFrom(0, 1),
      ways: fc.integer({ min: 1, max: 6 }),
    }),
    { maxLength: 4 },
  );
  await fc.assert(
    fc.property(demands, held, (ways, lent) => {
      const geometry = [0, 1].map((id) =>
        domainOf({ id, ways: 12, freeWays: 12, wayBytes: 1, cpus: [0, 1, 2] }),
      );
      const domains = offersOf(
        [
          { node: 'a', domains: geometry, runs: [], takesRuns: true },
          { node: 'b', domains: geometry, runs: [], takesRuns: true },
        ],
        [new AllocatedWays(lent)],
      );
      const plan = planQueue(
        ways.map((count, i) => queuedRun(`r${i}`, count, i)),
        domains,
        { nowMs: 5, starvationMs: 10 },
      );
      for (const view of domains) {
        const here = plan.filter(
          ({ placement }) => placement.node === view.node && placement.domain === view.domain,
        );
        const taken = here.reduce((sum, step) => sum + step.placement.ways, 0);
        assert.ok(taken <= view.freeWays, `${taken} of ${view.freeWays} ways`);
        assert.ok(here.length <= view.freeCpus);
      }
    }),
  );
});

test('cluster capacity is cached briefly for many domains, and recomputed each time for few', () => {
  const clock = new FakeClock();
  for (const [count, looks] of [
    [64, 3],
    [65, 2],
  ] as const) {
    let looked = 0;
    const domains = () => {
      looked += 1;
      return Array.from({ length: count }, (_, index) => domain(`n${index}`, 8));
    };
    const capacity = new ClusterCapacity({ self: 'n0', domains, clock });
    for (const ms of [0, 0, 250]) {
      clock.advance(ms);
      assert.equal(capacity.view().freeWays, 8 * count);
    }
    assert.equal(looked, looks);
  }
});

describe('the work of a planning pass', () => {
  test('the planner examines only one of many identical runs that do not fit, and reaches the next run', () => {
    for (const demandOf of [{ command: 'ruby' }, { needs: { cpus: 9 } }]) {
      const tenants = { get: () => undefined, wayMsOn: () => 0 };
      const waiting = new RunQueue(new FairShare({ tenants, clock: new FakeClock() }));
      for (let run = 0; run < 100; run += 1)
        waiting.put(createRun(spec(`r${run}`, { ways: 1, ...demandOf }), null));
      waiting.put(queuedRun('last', 1));
      const seen: string[] = [];
      const excludedNodes = ({ id }: { id: string }) => {
        seen.push(id);
        return new Set<string>();
      };
      const rules = { nowMs: 0, starvationMs: 1, health: withoutRuby('idle'), poison: { excludedNodes } };
      const plan = () => planQueue(waiting.queue(), [domain('idle', 16), domain('full', 0)], rules);
      assert.deepEqual(
        plan().map(({ run }) => run.spec.id),
        ['last'],
      );
      seen.length = 0;
      plan();
      assert.deepEqual(seen, ['r0', 'last']);
    }
  });

  test('the planner scores only a few of many nodes, including the emptiest', () => {
    const domains = Array.from({ length: 1000 }, (_, at) => domain(`n${at}`, at === 500 ? 12 : 8));
    const seen = new Set<string>();
    assert.equal(
      cheapest(domains, ({ node }) => (seen.add(node) && node === 'n500' ? 1 : 2)),
      'n500',
    );
    assert.ok(seen.size < 20, `${seen.size}`);
  });
});

test("a node with many domains does not crowd better nodes out of the planner's sample", () => {
  const many = Array.from({ length: 24 }, (_, id) => domain('many', id === 0 ? 1 : 16, { domain: id }));
  assert.equal(
    cheapest([domain('one', 8), ...many], ({ node }) => Number(node === 'many')),
    'one',
  );
});

test('if soft filters reject every node, the higher-priority filter still applies', () => {
  const options = { nowMs: 0, starvationMs: 1, health: withoutRuby('lacks') };
  const run = { ...createRun(spec('r', { ways: 1, command: 'ruby' }), null), unfit: ['died'] };
  const [step] = planQueue([run], [domain('lacks', 1), domain('died', 16)], options);
  assert.equal(step?.placement.node, 'died');
});
