import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { divideCpus } from '../../../../../node/worker/isolation/priority/cpu-shares.ts';
import { daemonPriorityFor } from '../../../../../node/worker/isolation/priority/daemon-priority.ts';
import { idleMsOf } from '../../../../../node/worker/isolation/priority/process-tree.ts';
import { assertNear, modelNode, tenant } from './model-kernel.ts';

const TARGET = { maxSlowdown: 1.1 };

test('CPUs are divided by weight at each tenant level, and CPUs that one tenant does not need go to the rest', () => {
  const claim = (wantedCpus: number, levels: Record<string, number>) => ({
    wantedCpus,
    path: Object.entries(levels).map(([name, weight]) => ({ name, weight })),
  });
  const claims = [
    claim(99, { a: 3, x: 1 }),
    claim(99, { a: 3, y: 2 }),
    claim(99, { b: 1 }),
    claim(1, { c: 5 }),
  ];
  const shares = divideCpus(13, claims);
  assert.deepEqual(
    claims.map((each) => Math.min(each.wantedCpus, shares.get(each) ?? 0)),
    [3, 6, 3, 1],
  );
});

test('priorities are reviewed less often only while that is slow more than once', async () => {
  const { clock, node, start, pass } = modelNode();
  // A lone process is reviewed only once a second anyway.
  start('best-effort', 1);
  start('best-effort', 1);
  const waitAfterTick = async (tickMs: number) => {
    node.tickMs = tickMs;
    for (const { changes } = node; node.changes === changes;) await pass(10);
    return clock.pending();
  };
  const waits = [];
  for (const tickMs of [0, 60, 0, 60, 60, 15, 0]) waits.push(...(await waitAfterTick(tickMs)));
  assert.deepEqual(waits, [250, 250, 250, 250, 1000, 500, 250]);
});

describe('a best-effort run', () => {
  test('a best-effort run has low priority until 30 s after the last call', async () => {
    const { start, pass } = modelNode();
    const run = start('best-effort', 1);
    const reserved = start('reserved', 0);
    await pass(1000);
    assert.deepEqual([run.isLow, run.samples], [false, 0]);
    const call = start('call', 0);
    const later = start('best-effort', 1);
    assert.deepEqual(
      [run, later, reserved, call].map(({ isLow }) => isLow),
      [true, true, false, false],
    );
    await pass(40_000);
    call.end();
    await pass(29_000);
    assert.equal(run.isLow, true);
    await pass(2000);
    assert.deepEqual([run.isLow, later.isLow], [false, false]);
  });

  test('a best-effort run hardly competes with moderate call traffic and short bursts', async () => {
    const { start, pass, addProgram, many } = modelNode();
    const runs = many(2, 'best-effort', 1);
    const call = start('call', 0.6);
    addProgram(0.4);
    for (let burst = 0; burst < 5; burst++) {
      await pass(5000);
      assert.ok(runs.every(({ isLow }) => isLow));
      const beforeMs = call.cpuMs;
      call.demand = 8;
      await pass(400);
      call.demand = 0.6;
      assert.ok(call.cpuMs - beforeMs >= 1.6 * 400);
    }
  });

  test('a best-effort run that was raised to its share is low again once it mostly sleeps', async () => {
    const { start, pass } = modelNode();
    start('call', 2);
    const run = start('best-effort', 1);
    await pass(2000);
    assert.equal(run.isLow, false);
    run.demand = 0.1;
    await pass(500);
    assert.equal(run.isLow, true);
  });

  test('a best-effort run that raises its own priority is lowered again', async () => {
    const { start, pass } = modelNode();
    start('call', 0);
    const run = start('best-effort', 1);
    await pass(1000);
    run.isLow = false;
    await pass(1000);
    assert.equal(run.isLow, true);
  });

  test('a best-effort run gets normal priority permanently when it is told to stop', async () => {
    const { start, pass } = modelNode();
    start('call', 0);
    const run = start('best-effort', 1);
    run.process.markStopping();
    await pass(1000);
    assert.deepEqual([run.isLow, run.changes], [false, 2]);
  });

  test('a low-priority process gets normal priority once it starts a call or a run with reserved CPUs', async () => {
    const { start, pass } = modelNode();
    start('call', 0);
    const shared = start('best-effort', 1);
    for (const work of ['call', 'reserved'] as const) {
      await pass(500);
      assert.equal(shared.isLow, true);
      const end = shared.process.begin(work);
      assert.equal(shared.isLow, false);
      end();
      end();
    }
    assert.equal(shared.process.isStuckLow, false);
  });

  test('a process that serves calls keeps its normal priority if lowering it would be permanent', async () => {
    const { start, pass } = modelNode({ canRaise: false });
    const call = start('call', 0);
    const run = start('best-effort', 0);
    call.end();
    call.process.begin('best-effort');
    await pass(1000);
    assert.deepEqual([call.changes, call.process.mayLower, call.process.isStuckLow], [0, false, false]);
    assert.equal(run.process.isStuckLow, true);
  });
});

for (const canRaise of [true, false]) {
  describe(`the CPU floor of best-effort runs, when a process ${canRaise ? 'can' : 'cannot'} be raised`, () => {
    for (const [weights, share] of [
      [[1, 1], 2],
      [[1, 3], 3],
      [[3, 1], 1],
    ] as const) {
      test(`best-effort runs get their CPU share against 20 busy handlers, with weights ${weights}`, async () => {
        const { many, cpusOf } = modelNode({ cpus: 4, canRaise });
        const calls = many(20, 'call', 1, tenant('a', weights[0]));
        const [ofRuns, ofCalls] = await cpusOf(many(4, 'best-effort', 1, tenant('b', weights[1])), calls);
        assertNear(ofRuns, 0.8 * share);
        assertNear(ofCalls, 4 - 0.8 * share);
        assert.ok(calls.every(({ cpuMs }) => cpuMs > 500));
      });
    }

    test("a tenant's best-effort runs get half of its minimum CPU share while it has busy calls", async () => {
      const { many, cpusOf } = modelNode({ canRaise });
      many(2, 'call', 1);
      assertNear((await cpusOf(many(2, 'best-effort', 1)))[0], 0.8);
    });

    test('best-effort runs take only the CPU they can use, and only from a tenant above its share', async () => {
      const { start, many, cpusOf } = modelNode({ cpus: 16, canRaise });
      const greedy = many(40, 'call', 1, tenant('a'));
      const modest = start('call', 1, tenant('c'));
      const [ofRun = 0, ofCalls = 0] = await cpusOf(
        [start('best-effort', 1, tenant('b'))],
        [...greedy, modest],
      );
      assertNear(ofRun, 0.8);
      assertNear(ofRun + ofCalls, 16);
      assert.equal(modest.changes, 0);
    });

    test('calls that were throttled for best-effort runs get normal priority when those runs end', async () => {
      const { start, pass } = modelNode({ cpus: 1, canRaise });
      const call = start('call', 9, tenant('a'));
      const run = start('best-effort', 1, tenant('b'));
      await pass(5000);
      assert.ok(call.changes > 0);
      run.exit();
      await pass(500);
      assert.deepEqual([call.priority.nice, call.isPaused], [0, false]);
    });

    test('a killed low-priority process gets enough CPU time to exit', async () => {
      const { start, pass } = modelNode({ cpus: 1, canRaise });
      start('call', 1);
      const run = start('best-effort', 0);
      run.end();
      await pass(1000);
      run.demand = 1;
      run.process.markStopping();
      await pass(5000);
      assert.ok(run.cpuMs >= 100);
    });
  });
}

test('other programs on the host do not starve runs, and calls are not held back because of them', async () => {
  const { start, many, addProgram, cpusOf } = modelNode();
  addProgram(2);
  const call = start('call', 0.1);
  assert.ok(((await cpusOf(many(2, 'best-effort', 1)))[0] ?? 0) >= 0.8);
  assert.equal(call.changes, 0);
});

for (const canRaise of [true, false]) {
  describe(`tenants' shares, when a process ${canRaise ? 'can' : 'cannot'} be raised`, () => {
    for (const [title, count, work, threads, order, weight] of [
      ['many functions', 24, 'call', 1, {}, 1],
      ['many functions and a third of the weight', 12, 'call', 1, {}, 3],
      ['a target on every function', 24, 'call', 1, TARGET, 1],
      ['many builds', 24, 'reserved', 1, {}, 1],
      ['many threads', 1, 'call', 40, {}, 1],
    ] as const)
      test(`a tenant with ${title} gets only its share`, async () => {
        const { many, cpusOf } = modelNode({ cpus: 4, canRaise });
        const greedy = many(count, work, threads, { ...order, ...tenant('a') });
        const [ofGreedy, ofOther] = await cpusOf(greedy, many(4, 'call', 1, tenant('b', weight)));
        assertNear(ofGreedy, 4 / (1 + weight));
        assertNear(ofOther, (4 * weight) / (1 + weight));
        for (const { cpuMs } of greedy) assertNear(cpuMs, greedy[0]?.cpuMs ?? 0, 0.1 * cpuMs);
      });

    test("calls with a target get most of their tenant's share, and sub-tenants share their parent's", async () => {
      const { many, cpusOf } = modelNode({ cpus: 18, canRaise });
      const orders = [{ ...tenant('a'), ...TARGET }, tenant('a'), tenant('b.x', 1, 2), tenant('b.y', 1, 1)];
      const used = await cpusOf(...orders.map((order) => many(9, 'call', 1, order)));
      for (const [at, expected] of [8, 1, 6, 3].entries()) assertNear(used[at], expected);
    });

    test('a rare call with a target has a whole CPU beside a busy tenant, which keeps the rest', async () => {
      const { start, many, pass } = modelNode({ canRaise });
      const others = many(8, 'call', 1, tenant('b'));
      const call = start(null, 0, TARGET);
      for (let calls = 0; calls < 20; calls++) {
        await pass(270);
        const end = call.process.begin('call');
        call.demand = 1;
        await pass(30);
        call.demand = 0;
        end();
      }
      assertNear(call.cpuMs, 600, 1);
      assertNear(
        others.reduce((sum, { cpuMs }) => sum + cpuMs, 0),
        // The model resumes a process only with its next step of 10 ms.
        12_000 - 600 - (canRaise ? 0 : 19 * 10),
        10,
      );
    });

    test('runs that end before they are measured count against their tenant', async () => {
      const { start, many, pass } = modelNode({ canRaise });
      const call = start('call', 2, tenant('b'));
      for (let round = 0; round < 300; round++) {
        const runs = many(10, 'reserved', 1);
        await pass(40);
        for (const run of runs) run.exit();
      }
      assert.ok(call.cpuMs >= 9000, `${call.cpuMs}`);
    });
  });
}

test('bursts of calls with a target gain a tenant nothing over the same bursts without one', async () => {
  const cpuMsWith = async (order: object) => {
    const { start, many, pass } = modelNode();
    many(8, 'call', 1, tenant('b', 9));
    const call = start('call', 0, order);
    for (let burst = 0; burst < 120; burst++) {
      call.demand = burst % 3 === 0 ? 2 : 0;
      await pass(250);
    }
    return call.cpuMs;
  };
  const shareMs = 0.2 * 30_000;
  assert.ok((await cpuMsWith(TARGET)) <= 1.1 * Math.max(shareMs, await cpuMsWith({})));
});

test('a tenant that is alone is neither measured nor lowered, and an idle domain has no timer', async () => {
  const { many, pass, clock, domain } = modelNode();
  const calls = many(8, 'call', 1);
  await pass(1000);
  assert.deepEqual([domain.load, calls.some(({ samples, changes }) => samples + changes > 0)], [4, false]);
  for (const { end } of calls) end();
  await pass(2000);
  assert.deepEqual([domain.load, clock.pending()], [0, []]);
});

test('calls with a target that fill the CPUs lose their priority over the host, until they calm down', async () => {
  const { start, pass } = modelNode();
  const call = start('call', 2, TARGET);
  await pass(2000);
  assert.deepEqual(call.priority, { nice: 0, policy: 'normal' });
  call.demand = 0.2;
  await pass(1000);
  assert.deepEqual(call.priority, { nice: -20, policy: 'urgent' });
});

test('where the daemon cannot be raised, other work is lowered beside calls with a target, unless the host is busy', async () => {
  const { start, pass, node, domain, addProgram } = modelNode({ canRaiseDaemon: false });
  const other = start('call', 1);
  const call = start('call', 0, TARGET);
  assert.deepEqual([domain.hasTargets, node.changes], [true, 1]);
  const host = addProgram(0);
  for (const [demand, nices] of [
    [0, [10, -10]],
    [2, [0, -20]],
    [0, [10, -10]],
  ] as const) {
    host.demand = demand;
    await pass(500);
    assert.deepEqual([other.priority.nice, call.priority.nice], nices);
  }
  call.end();
  await pass(2000);
  assert.equal(other.priority.nice, 0);
  node.changes = 0;
  call.exit();
  assert.deepEqual([domain.hasTargets, node.changes], [false, 1]);
});

test("the daemon's priority follows the busiest domain, and is urgent beside calls with a target", () => {
  const idle = { hasTargets: false, load: 0 };
  const niceAt = (load: number) => daemonPriorityFor([idle, { ...idle, load }]).nice;
  assert.deepEqual([0, 1, 10, 1000].map(niceAt), [0, -3, -10, -20]);
  assert.deepEqual(daemonPriorityFor([idle, { ...idle, hasTargets: true }]), { nice: -20, policy: 'urgent' });
});

test('the idle time of a domain is that of its CPUs, including waits for I/O', () => {
  assert.equal(
    idleMsOf('cpu  9 9 9 99 99\ncpu0 1 1 1 5 2 0\ncpu1 1 1 1 50 0 0\ncpu10 1 1 1 3 0 0\n', [0, 10]),
    100,
  );
});

test('new calls of a tenant that is held to its share wait for a turn', async () => {
  const { start, many, pass } = modelNode({ canRaise: false });
  many(8, 'call', 1, tenant('greedy'));
  start('call', 1, tenant('modest'));
  await pass(10_000);
  const calls = ['greedy', 'modest'].map((name) => start('call', 1, tenant(name)));
  assert.deepEqual(
    calls.map(({ isPaused }) => isPaused),
    [true, false],
  );
});

test('without weights, a tenant is near its share after two seconds', async () => {
  const { many, pass } = modelNode({ canRaise: false });
  const modest = many(2, 'call', 1, tenant('modest'));
  many(8, 'call', 1, tenant('greedy'));
  const usedMs = () => modest.reduce((sum, { cpuMs }) => sum + cpuMs, 0);
  await pass(2000);
  const beforeMs = usedMs();
  await pass(1000);
  assert.ok(usedMs() - beforeMs > 850, `${usedMs() - beforeMs} of 1000 ms`);
});
