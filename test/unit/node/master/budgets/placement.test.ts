/**
 * Tests the master's pure decisions about a block (a budget of processes on one node): its node, its size, and when it
 * ends.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TICK_MS } from '../../../../../node/calls/routing/policy.ts';
import {
  bestCandidate,
  type Candidate,
  nextBlock,
} from '../../../../../node/master/budgets/block-placement.ts';
import { Candidates } from '../../../../../node/master/budgets/candidates.ts';
import { Loads } from '../../../../../node/master/budgets/loads.ts';
import { type Situation, scaleDown } from '../../../../../node/master/budgets/scale-down.ts';
import type { DomainOffer } from '../../../../../node/master/scheduler/capacity/offers.ts';
import type { BudgetBlock, FunctionUse } from '../../../../../protocols/schema/budget.ts';
import { blockOn, offerOf } from '../../../../support/builders/scheduling.ts';
import { assignment, spec, TASK } from '../../cluster/state/fixtures.ts';

const candidate = (changes: Partial<Candidate> = {}): Candidate => ({
  cpus: 4,
  held: 0,
  useful: 8,
  load: 0,
  sustainedLoad: 0,
  standingLoad: 0,
  isEntry: false,
  ...changes,
});
const use = (changes: Partial<FunctionUse>): FunctionUse => ({
  taskId: TASK.id,
  domain: 0,
  cpuShare: null,
  cpus: 0,
  memoryBytes: null,
  samples: [],
  ...changes,
});

test('placement prefers nodes that can start processes, are not clearly busier, have blocks and have least load', () => {
  const ranked = [
    { held: 1, load: 9, sustainedLoad: 0.7 },
    { load: 0.14, isEntry: true },
    { load: 0.1 },
    { load: 0.1, standingLoad: 0.06, isEntry: true },
    { load: 9 },
    { load: 0.3, standingLoad: 0.8 },
    { held: 1, load: 20, sustainedLoad: 20 },
    { held: 8, cpus: 16 },
    { held: 8 },
    { held: 12 },
  ].map(candidate);
  for (const [at, best] of ranked.entries())
    for (const rest of [ranked.slice(at), ranked.slice(at).reverse()])
      assert.equal(bestCandidate(rest), best);
  const twins = [candidate(), candidate()];
  assert.equal(bestCandidate(twins), twins[0]);
});

test('a new process budget is four times the need if the node can use that, or else a share of twice the need', () => {
  for (const [need, candidates, size] of [
    [{ processes: 1 }, [], undefined],
    [{ processes: 1 }, [{}], 4],
    [{ processes: 3 }, [{}], 8],
    [{ processes: 3 }, [{ held: 4, useful: 20 }], 8],
    [{ processes: 3 }, [{ held: 5 }], undefined],
    [{ processes: 2 }, [{ held: 3, useful: 2 }, {}], undefined],
    [{ processes: 3 }, [{ held: 5, useful: 2 }, { useful: 20 }], 10],
    [{ processes: 9 }, [{ held: 14 }], undefined],
    [{ processes: 20 }, [{ held: 8 }, { held: 9 }], 12],
    [{ processes: 8 }, [{ held: 7 }], 2],
    [{ processes: 8, isExact: true }, [{ held: 7 }], 1],
    [{ processes: 8, room: 3 }, [{}], 3],
    [{ processes: 8, room: -1 }, [{}], 0],
  ] as const)
    assert.equal(
      nextBlock({ room: 100, maximum: 100, isExact: false, ...need }, candidates.map(candidate))?.size,
      size,
    );
});

test('a process budget is removed, drained or released exactly when its time limit is reached', () => {
  const busy: Situation = {
    state: 'active',
    mustLeave: false,
    silentMs: 0,
    unusedMs: 0,
    activeMs: 0,
    idleTimeoutMs: 9000,
    isAllocated: false,
    isExcess: false,
    isContended: false,
  };
  for (const [changes, action] of [
    [{ silentMs: 4999, activeMs: 3000, unusedMs: 9000 }, null],
    [{ silentMs: 5000, state: 'draining' }, 'remove'],
    [{ mustLeave: true, state: 'draining' }, null],
    [{ mustLeave: true }, 'drain'],
    [{ unusedMs: 9001, state: 'idle' }, 'drain'],
    [{ isExcess: true, state: 'idle' }, null],
    [{ isExcess: true }, 'release'],
    [{ isAllocated: true, unusedMs: 5000 }, null],
    [{ isAllocated: true, unusedMs: 5001 }, 'release'],
    [{ isContended: true, activeMs: 2999 }, null],
    [{ isContended: true, activeMs: 3000 }, 'release'],
    [{ isContended: true, unusedMs: 1 }, 'release'],
  ] as const)
    assert.equal(scaleDown({ ...busy, ...changes }), action, JSON.stringify(changes));
});

test("the master sums the nodes' load reports, and each report lasts until replaced or for six ticks", () => {
  const loads = new Loads();
  const load = (concurrency: number, inputSize: number | null) => [{ taskId: 'f', concurrency, inputSize }];
  const seen = () => [
    loads.of('f').concurrency,
    loads.of('f').inputSize,
    loads.entersAt('f', 'a'),
    loads.cpusByTask('a').get(TASK.id),
  ];
  const uses = [use({ cpus: 1 }), use({ cpus: 2 }), use({ cpus: 4, domain: 1 })];
  loads.report('a', { loads: load(9, 99), uses }, 100);
  loads.report('a', { loads: load(2, 7) }, 100);
  loads.report('b', { loads: load(3, 5) }, 101);
  loads.expire(100 + 6 * TICK_MS);
  assert.deepEqual(seen(), [5, 7, true, 7]);
  loads.expire(101 + 6 * TICK_MS);
  assert.deepEqual(seen(), [3, 5, false, undefined]);
  loads.report('b', { loads: [] }, 0);
  assert.deepEqual(seen(), [0, null, false, undefined]);
});

test("a node's load is the mean of three reports plus expected work, and its sustained load their minimum", () => {
  const loads = new Loads();
  const seen = [{ work: 12 }, { work: 6 }, { work: 18 }, { work: 0 }].map((report) => {
    loads.report('a', { loads: [], uses: [use({ cpus: 6 })], ...report }, 100);
    const { load, sustainedLoad } = loads.on('a', 2);
    return `${load} ${sustainedLoad}`;
  });
  assert.deepEqual(seen, ['2 0', '3 0', '6 3', '4 0']);
  for (const atMs of [0, 100]) loads.expect('a', 1, atMs);
  assert.equal(loads.on('a', 2).load, 5);
  loads.expire(1 + 6 * TICK_MS);
  assert.equal(loads.on('a', 2).load, 4);
});

const on = (node: string, processes: number, domain = 0) =>
  blockOn(node, { assignment: assignment({ node, domain }), processes });

function candidatesOf(offers: Partial<DomainOffer>[], task = TASK, blocks: BudgetBlock[] = []) {
  const loads = new Loads();
  const candidates = new Candidates(task, {
    loads,
    domains: () => offers.map((each) => offerOf('a', each)),
    demands: { suitable: (_spec, domains) => domains },
    ledger: { blocksOn: ({ domain }: { domain: number }) => (domain === 0 ? 50 : 0), ofTask: () => blocks },
  });
  return { loads, candidates, list: () => candidates.list(spec('s'), blocks, new Set('d')) };
}

test('placement rates a node by all its LLC domains, its measurements and its runs', () => {
  const offers = ['a0', 'b0', 'c0', 'c1', 'd0'].map(([node = '', id]) => ({
    node,
    domain: Number(id),
    cpus: 4,
    freeCpus: 2,
  }));
  const blocks = [on('b', 9), on('b', 2), on('a', 20), on('a', 20)];
  const { loads, candidates, list } = candidatesOf(offers, TASK, blocks);
  loads.report('a', { loads: [{ taskId: TASK.id, concurrency: 1, inputSize: null }], uses: [], work: 6 }, 0);
  candidates.observe('b', use({ cpuShare: 0.5, processes: 9 }));
  candidates.observe('b', use({}));
  assert.deepEqual(
    list().map(({ held, useful, load, standingLoad, isEntry }) => [
      held,
      useful,
      load,
      standingLoad,
      isEntry,
    ]),
    [
      [40, 8, 0.5, 0.5, true],
      [11, 9, 0, 0.5, false],
      [0, 16, 0, 0.375, false],
    ],
  );
  assert.deepEqual([candidates.effective(blocks), candidates.surplus(blocks)], [49, blocks[1]]);
  assert.equal(candidates.surplus([on('b', 8), on('b', 2)]), undefined);
});

test("a block's home is the domain with the least of the function's processes, and then of all blocks", () => {
  const offers = [0, 1].map((domain) => ({ node: 'a', domain, cpus: 4, freeCpus: 4 }));
  const homes = [[], [on('a', 2, 1), on('b', 9, 0)]].map((blocks) => {
    const { candidates, list } = candidatesOf(offers, TASK, blocks);
    return candidates.homeOn(list()[0] ?? assert.fail()).domain;
  });
  assert.deepEqual(homes, [1, 0]);
});

test('a function with a slowdown target is placed on nodes that partition their cache, if there are any', () => {
  const offers = ['a', 'b'].map((node) => ({
    node,
    domain: 0,
    cpus: 4,
    freeCpus: 4,
    isPartitioned: node === 'b',
  }));
  const limited = { ...TASK, settings: { maxSlowdown: 1.1 } };
  const nodes = [
    candidatesOf(offers),
    candidatesOf(offers, limited),
    candidatesOf(offers.slice(0, 1), limited),
  ];
  assert.deepEqual(
    nodes.map(({ list }) =>
      list()
        .map(({ node }) => node)
        .join(''),
    ),
    ['ab', 'b', 'a'],
  );
});

test('the cache may keep a function on its busier node, unless that lacks CPUs', () => {
  const calm = candidate();
  const choiceBeside = (sustainedLoad: number) =>
    bestCandidate(
      [candidate({ held: 1, load: 2, sustainedLoad }), calm],
      (_, others) => others.at(-1) ?? calm,
    );
  assert.equal(choiceBeside(0.99)?.held, 1);
  assert.equal(choiceBeside(1), calm);
});
