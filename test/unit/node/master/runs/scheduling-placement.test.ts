import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { nodeReason } from '../../../../../node/master/scheduler/explanation-text.ts';
import type { CapacityNotice } from '../../../../../protocols/schema/capacity.ts';
import type { RunSpec } from '../../../../../protocols/schema/run.ts';
import { memberOf, peerId, profileOf, resultOf } from '../../../../support/builders/entities.ts';
import { settled } from '../../../../support/fake-clock.ts';
import { finish, spec, TASK } from '../../cluster/state/fixtures.ts';
import { NODE_A, NODE_B, notice, setUp } from './scheduling-fixture.ts';

test('a run waits for a node with the labels that it requires, and other runs overtake it', async () => {
  const { scheduler, stateStore, reportAll, clock } = setUp({
    nodes: [notice(NODE_A), { ...notice(NODE_B), labels: ['ssd', 'gpu=a100'] }],
  });
  const placed = async (id: string, requires?: readonly string[]) => {
    await scheduler.admit(spec(id, { ways: 9, createdAtMs: clock.nowMs(), ...(requires && { requires }) }));
    return stateStore.run(id)?.assignment?.node;
  };
  assert.equal(await placed('r1', ['gpu=a100', 'ssd']), NODE_B);
  assert.equal(await placed('r2', ['gpu=a100']), undefined);
  assert.equal(await placed('r3', ['gpu=h100']), undefined);
  assert.equal(await placed('r4'), NODE_A);
  const why = (id: string) => scheduler.waitOf(stateStore.run(id) ?? assert.fail())?.why ?? '';
  assert.match(why('r2'), /needs 9 ways .* has 7 ways/);
  assert.match(why('r3'), /^no node .*gpu=h100/);
  reportAll();
});

describe('memory and CPUs that a run needs', () => {
  const GIB = 1024 ** 3;
  const nodeWithMemory = (node: string, more: Partial<CapacityNotice> = {}): CapacityNotice => ({
    ...notice(node),
    memoryBytes: 10 * GIB,
    mostMemoryBytes: null,
    ...more,
  });
  const states = ({ stateStore }: ReturnType<typeof setUp>, ...ids: string[]) =>
    ids.map((id) => stateStore.run(id)?.assignment?.node ?? stateStore.run(id)?.state);

  test("a run's memory is reserved until it finishes, and other runs get the rest", async () => {
    const bench = setUp({ nodes: [nodeWithMemory(NODE_A)] });
    const { scheduler, apply, clock } = bench;
    const memory = (id: string, gib: number) =>
      spec(id, { ways: 1, needs: { memoryBytes: gib * GIB }, createdAtMs: clock.nowMs() });
    for (const run of [memory('r1', 5), memory('r2', 5), memory('r3', 4)]) await scheduler.admit(run);
    assert.deepEqual(states(bench, 'r1', 'r2', 'r3'), [NODE_A, 'queued', NODE_A]);
    const waits = scheduler.waitOf(bench.stateStore.run('r2') ?? assert.fail());
    assert.match(waits?.why ?? '', /\b5 GiB\b.*\b0 B\b/);
    apply(finish('r1'));
    await settled();
    scheduler.pump();
    assert.deepEqual(states(bench, 'r2'), [NODE_A]);
  });

  test('CPUs that one run reserves are also unavailable to runs that request no CPUs', async () => {
    const bench = setUp({ nodes: [nodeWithMemory(NODE_A)] });
    await bench.scheduler.admit(spec('r1', { ways: 1, needs: { cpus: 3 } }));
    for (const id of ['r2', 'r3']) await bench.scheduler.admit(spec(id, { ways: 1 }));
    assert.deepEqual(states(bench, 'r1', 'r2', 'r3'), [NODE_A, NODE_A, 'queued']);
  });

  test('a run is placed only on nodes whose per-run memory limit allows it', async () => {
    const bench = setUp({
      nodes: [nodeWithMemory(NODE_A, { mostMemoryBytes: 2 * GIB }), nodeWithMemory(NODE_B)],
    });
    for (const id of ['r1', 'r2', 'r3'])
      await bench.scheduler.admit(spec(id, { ways: 1, needs: { memoryBytes: 4 * GIB } }));
    assert.deepEqual(states(bench, 'r1', 'r2', 'r3'), [NODE_B, NODE_B, 'queued']);
    await bench.scheduler.admit(spec('r4', { needs: { memoryBytes: 20 * GIB } }));
    const waits = bench.scheduler.waitOf(bench.stateStore.run('r4') ?? assert.fail());
    assert.match(waits?.why ?? '', /no node .*\b20 GiB\b/);
  });

  test('a large run eventually starts although small runs keep arriving', async () => {
    const bench = setUp({ nodes: [nodeWithMemory(NODE_A)], queueLimit: 100 });
    const { scheduler, apply, clock, reportAll } = bench;
    for (const id of ['s1', 's2', 's3', 's4']) await scheduler.admit(spec(id, { ways: 1 }));
    await scheduler.admit(spec('large', { ways: 1, needs: { cpus: 4 }, createdAtMs: clock.nowMs() }));
    for (let i = 5; i < 40 && bench.stateStore.run('large')?.state === 'queued'; i++) {
      await scheduler.admit(spec(`s${i}`, { ways: 1, createdAtMs: clock.nowMs() }));
      clock.advance(1_000);
      reportAll();
      apply(finish(`s${i - 4}`));
      await settled();
      scheduler.pump(true);
    }
    assert.deepEqual(states(bench, 'large'), [NODE_A]);
  });
});

describe('choosing among nodes with capacity', () => {
  function twoNodes() {
    const bench = setUp({
      nodes: [
        { ...notice(NODE_A), labels: ['a'] },
        { ...notice(NODE_B), labels: ['b', 'ssd'] },
      ],
    });
    let made = 0;
    /** @returns the letter of each run's node, or a dash for a queued run */
    const place = async (count: number, options: Partial<RunSpec>): Promise<string> => {
      let letters = '';
      while (letters.length < count) {
        await bench.scheduler.admit(spec(`r${++made}`, { ways: 1, ...options }));
        const node = bench.stateStore.run(`r${made}`)?.assignment?.node;
        letters += node === undefined ? '-' : node === NODE_A ? 'a' : 'b';
      }
      return letters;
    };
    /** Executes runs with these durations one after another, preferring the first node. */
    const take = async (...times: number[]): Promise<string> => {
      const llc = { ways: 16, wayBytes: 1, cpuModel: 'any' };
      let letters = '';
      for (const seconds of times) {
        letters += await place(1, { prefers: ['a'] });
        bench.apply({ ...finish(`r${made}`), result: resultOf({ llc, executionTimeNs: seconds * 1e9 }) });
      }
      return letters;
    };
    return { ...bench, place, take };
  }

  test('a run goes to the node with most of its preferred labels, but does not wait for such a node', async () => {
    assert.equal(await twoNodes().place(5, { prefers: ['a'], spread: true }), 'aaaab');
    assert.equal(await twoNodes().place(9, { prefers: ['a', 'b', 'ssd'] }), 'bbbbaaaa-');
  });

  test('runs marked as spread go to the node with the fewest such runs, but other runs fill one node', async () => {
    assert.match(await twoNodes().place(4, {}), /aaaa|bbbb/);
    assert.match(await twoNodes().place(6, { spread: true }), /^(ab|ba){3}$/);
    const { place, apply } = twoNodes();
    await place(3, { spread: true, prefers: ['a'] });
    await place(2, { spread: true, prefers: ['b'] });
    for (const id of ['r1', 'r2', 'r3']) apply(finish(id));
    assert.equal(await place(2, { spread: true }), 'aa', 'finished runs do not count');
  });

  test('a node that has slowed down is chosen last for runs, and is tried again after five minutes', async () => {
    const { take, place, clock, reportAll } = twoNodes();
    await take(...Array<number>(16).fill(1));
    assert.equal(await take(5, 5, 1, 5, 5, 5, 5, 1), 'aaaaaaab');
    clock.advance(301_000);
    reportAll();
    assert.equal(await take(5, 1), 'ab');
    assert.equal(await place(5, {}), 'bbbba');
  });

  test('a slowdown of a few milliseconds does not mark a node as slow', async () => {
    const times = [...Array<number>(16).fill(0.002), ...Array<number>(6).fill(0.05)];
    assert.doesNotMatch(await twoNodes().take(...times), /b/);
  });
});

/** Nodes named a, b and so on. */
function named(...changes: readonly Partial<CapacityNotice>[]) {
  const nodes = changes.map((each, at) => {
    const name = String.fromCharCode(97 + at);
    return { ...notice(peerId(name)), name, labels: [name], memoryBytes: 2 ** 30, ...each };
  });
  const bench = setUp({ nodes });
  for (const { node, name } of nodes)
    bench.apply({ type: 'member-put', member: { ...memberOf(node), name } });
  let made = 0;
  /** @returns the placement reason, or why the run is queued */
  const place = async (options: Partial<RunSpec> = {}): Promise<string> => {
    const answer = await bench.scheduler.admit(spec(`r${++made}`, { ways: 1, ...options }));
    assert.ok(answer.ok);
    return nodeReason(answer.value) ?? bench.scheduler.waitOf(answer.value)?.why ?? '';
  };
  return { ...bench, nodes, place };
}

describe('placement reasons', () => {
  const having = (ways: number, cpus = 4) => ({ domains: notice(NODE_A, ways, cpus).domains });

  test('the placement reason says what each other node lacked', async () => {
    const { place } = named(having(8), {}, having(16, 1), { takesRuns: false }, { memoryBytes: 1 }, {});
    await place({ requires: ['b'], ways: 14 });
    assert.equal(
      await place({ requires: ['c'] }),
      'c had capacity for it; a, b, e, f lacked a label that it requires; d accepted no runs',
    );
    assert.deepEqual((await place({ ways: 4, needs: { memoryBytes: 2 ** 24 } })).split('; '), [
      'a had capacity for it',
      'b had too few ways free',
      'c had no CPU free',
      'd accepted no runs',
      'e had too little memory for it',
      'f had more ways free, which are left for larger runs',
    ]);
  });

  test('the placement reason says why other nodes with capacity were not chosen', async () => {
    const { place } = named({}, {});
    assert.match(await place(), /; . also had capacity$/);
    assert.match(await place({ prefers: ['a'], spread: true }), /; b lacked a label that it prefers$/);
    assert.match(await place({ spread: true }), /; a had more runs of its task$/);
  });

  test('the placement reason stays short in a large cluster', async () => {
    assert.match(await named(...Array(20).fill({})).place(), /; 13 other nodes not recorded$/);
  });
});

describe('a node that reports a missing interpreter', () => {
  const ruby = { command: 'ruby -w', ways: 16 };

  test('a node gets no runs that need a missing interpreter until it reports that interpreter', async () => {
    const { place, scheduler, apply, statusCache, nodes, stateStore } = named(
      {},
      { missingInterpreters: ['ruby'] },
    );
    assert.equal(await place(ruby), 'a had capacity for it; b could not start its program');
    assert.equal(scheduler.healthWarning, null);
    apply(finish('r1'));
    assert.match(scheduler.healthWarning ?? '', /^b can't start ruby, and others can: /);
    await place(ruby);
    assert.match(await place(ruby), /LLC domain 0 of a, has 0 ways/);
    assert.match(await place({ ways: 16 }), /^b had capacity/);
    apply(finish('r4'));
    statusCache.receive({ ...(nodes[1] ?? assert.fail()), sequence: 9, missingInterpreters: [] });
    scheduler.pump();
    assert.deepEqual([stateStore.run('r3')?.assignment?.node, scheduler.healthWarning], [peerId('b'), null]);
  });

  test('the warning about a missing interpreter ends when the node is removed', async () => {
    const { place, scheduler, apply } = named({}, { missingInterpreters: ['ruby'] });
    await place(ruby);
    apply(finish('r1'));
    assert.notEqual(scheduler.healthWarning, null);
    assert.ok(apply({ type: 'member-remove', id: peerId('b'), atMs: 1 }).ok);
    assert.equal(scheduler.healthWarning, null);
  });

  test("if no node has a run's interpreter, the run is still placed, so that it does not wait forever", async () => {
    const { place } = named({}, { missingInterpreters: ['ruby'] });
    assert.match(await place({ ...ruby, requires: ['b'] }), /^b had capacity/);
  });
});

test('runs with high memory traffic are spread, while other runs fill one node first', async () => {
  const { place, apply } = named({}, {});
  const points = [
    { ways: 1, seconds: [2], bandwidthBytesPerSecond: 8e9 },
    { ways: 4, seconds: [1], bandwidthBytesPerSecond: 1e8 },
  ];
  apply({ type: 'profile-put', profile: profileOf({ taskId: TASK.id, points }) });
  await place({ prefers: ['a'] });
  assert.match(await place({ ways: 4 }), /^a had capacity/);
  assert.equal(await place(), 'b had capacity for it; a had more memory traffic');
  await place({ prefers: ['a'] });
  for (const id of ['r1', 'r4']) apply(finish(id));
  assert.equal(await place(), 'a had capacity for it; b had more memory traffic');
});

test('a run that wants more cache ways than a domain has starts as soon as the domain is empty', async () => {
  const { scheduler, stateStore, apply } = setUp({ nodes: [notice(NODE_A, 8)] });
  for (const id of ['r1', 'r2']) await scheduler.admit(spec(id, { ways: 16 }));
  apply(finish('r1'));
  scheduler.pump();
  assert.equal(stateStore.run('r2')?.assignment?.ways, 8);
});

test('best-effort runs that share cache are limited by the CPUs, and their placement reason says so', async () => {
  const slowdown = Array.from({ length: 16 }, (_, i) => 1 + 0.01 * (15 - i));
  const { scheduler, stateStore, apply } = setUp({
    nodes: [{ ...notice(NODE_A, 16, 2) }],
    expected: () => ({ predictedCurve: { slowdown, quantiles: [] } }),
  });
  const ids = ['r1', 'r2', 'r3'];
  await scheduler.admit(spec('whole', { ways: 16 }));
  for (const id of ids) await scheduler.admit(spec(id, { ways: 16, yields: true }));
  apply(finish('whole'));
  scheduler.pump();
  assert.deepEqual(
    ids.map((id) => stateStore.run(id)?.state),
    ['assigned', 'assigned', 'queued'],
  );
  assert.match(nodeReason(stateStore.run('r2') ?? assert.fail()) ?? '', /best-effort runs share/);
});
