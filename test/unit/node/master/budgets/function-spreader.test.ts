/** One function's decisions to spread from the busy node `a` to the idle node `b`, with a fake budget. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { policyOf } from '../../../../../node/calls/routing/policy.ts';
import { FunctionSpreader, MOVE_MS } from '../../../../../node/master/budgets/function-spreader.ts';
import { specOf } from '../../../../support/builders/entities.ts';
import { handlerTask } from '../../../../support/builders/handler-task.ts';
import { blockOn } from '../../../../support/builders/scheduling.ts';
import { masterRig } from './master-rig.ts';

const at = (node: string, load: number) => ({ node, cpus: 1, load, sustainedLoad: load, standingLoad: 0 });

/** @param nodes the node of each block. A block has three processes. */
function setUp(nodes: string, processes: number, room = 99) {
  const task = handlerTask('f', { concurrency: 1 });
  const { stateStore, clock, scalerDependencies } = masterRig([task]);
  const blocks = [...nodes].map((node, id) => blockOn(node, { spec: specOf({ id: `${id}` }), processes: 3 }));
  const need = { processes, room, maximum: 99, isExact: false };
  const changes: string[] = [];
  const held = 3 * nodes.replaceAll('a', '').length;
  const budget = {
    task,
    policy: policyOf(stateStore, task),
    need: () => need,
    activeBlocks: () => blocks,
    places: () => [{ ...at('b', 0), held, useful: 9, isEntry: false, offers: [] }],
    blockOn: () => blockOn('b'),
    byCache: <T>(byLoad: T) => byLoad,
  };
  const commit = async (change: string) => {
    changes.push(change);
    return true;
  };
  const dependencies = scalerDependencies();
  dependencies.loads.expect('a', 6, 0);
  const spreader = new FunctionSpreader(budget, {
    ...dependencies,
    ledger: {
      ofTask: () => [],
      isChanging: () => false,
      create: (block) => commit(`add ${block.processes}`),
    },
    move: {
      current: [],
      preload: () => assert.fail('the function is at its maximum'),
      complete: () => assert.fail('the function is at its maximum'),
      drain: (drained) => changes.push(...drained.map(({ spec }) => `drain ${spec.id}`)),
    },
  });
  return { spreader, budget, blocks, need, changes, clock, relieve: () => spreader.relieve(at('a', 6), 6) };
}

test('a function gets budget on a calmer node until that covers its calls, or else moves its newest block', () => {
  for (const [nodes, processes, room, expected] of [
    ['a', 2, 99, [3, 'add 4']],
    ['ab', 3, 99, [undefined]],
    ['ab', 4, 99, [3, 'add 5']],
    ['ab', 8, 99, [3, 'add 6']],
    ['abbb', 20, 99, [undefined]],
    ['aaa', 9, 0, [2, 'drain 2']],
    ['a', 3, 0, [undefined]],
  ] as const) {
    const { relieve, changes } = setUp(nodes, processes, room);
    assert.deepEqual([relieve()?.work, ...changes], expected, `${nodes} ${processes}`);
  }
});

test('the destination of a move gets the freed budget once, and only for a while', () => {
  for (const [afterMs, expected] of [
    [MOVE_MS - 1, ['add 2', 'add 1']],
    [MOVE_MS, []],
  ] as const) {
    const { spreader, relieve, need, changes, clock } = setUp('aaa', 9, 0);
    relieve();
    assert.equal(spreader.completeMove(), false, 'the drained block still counts');
    clock.advance(afterMs);
    need.room = 2;
    const moves = [1, 2, 3].filter(() => spreader.completeMove());
    assert.deepEqual([changes.slice(1), moves.length], [expected, expected.length]);
  }
});

test('an extra node keeps only the blocks that the calls need, and is forgotten with its last block', () => {
  const { spreader, relieve, need, blocks } = setUp('abb', 0);
  const usedBy = (processes: number) => {
    need.processes = processes;
    return spreader.used().length;
  };
  assert.deepEqual([relieve(), usedBy(2)], [null, 0]);
  assert.deepEqual([relieve(), ...[0, 2, 3].map(usedBy)], [null, 0, 1, 2]);
  const extra = blocks.splice(1);
  assert.equal(usedBy(3), 0);
  blocks.push(...extra);
  assert.equal(usedBy(3), 0);
});

test('a move adds no block if its destination has left', () => {
  const { spreader, relieve, budget, need, changes } = setUp('aaa', 9, 0);
  relieve();
  need.room = 3;
  budget.places = () => [];
  assert.deepEqual([spreader.completeMove(), changes], [false, ['drain 2']]);
});

test('a function spreads to a node whose cache suits it less only once its own lacks CPUs', () => {
  const { spreader, budget, changes } = setUp('a', 2);
  Object.assign(budget, {
    byCache: (byLoad: object, others: { node: string }[]) =>
      others.find(({ node }) => node === 'a') ?? byLoad,
  });
  assert.equal(spreader.relieve(at('a', 0.99), 1), null);
  assert.deepEqual([spreader.relieve(at('a', 1), 1)?.node, changes], ['b', ['add 4']]);
});

test('a function spreads to the calmer node whose cache suits it', () => {
  const { relieve, budget } = setUp('a', 2);
  const places = budget.places().flatMap((place) => [place, { ...place, ...at('c', 0.1) }]);
  Object.assign(budget, {
    places: () => places,
    byCache: (byLoad: object, others: { node: string }[]) =>
      others.find(({ node }) => node === 'c') ?? byLoad,
  });
  assert.equal(relieve()?.node, 'c');
});
