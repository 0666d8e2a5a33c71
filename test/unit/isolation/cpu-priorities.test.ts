/** The decisions about CPU priority, with a fake clock and a model of the kernel that shares CPUs by thread. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { CpuPriorities } from '../../../node/worker/isolation/priority/cpu-priorities.ts';
import { divideCpus } from '../../../node/worker/isolation/priority/cpu-shares.ts';
import type { Work } from '../../../node/worker/isolation/priority/types.ts';
import { FakeClock, settled } from '../../support/fake-clock.ts';

const STEP_MS = 50;

interface Program {
  /** The CPUs that the program would use without competition. */
  demand: number;
  cpuMs: number;
  isLow: boolean;
  isPaused: boolean;
  changes: number;
}

function modelNode({ cpuCount = 2, canRaise = true } = {}) {
  const clock = new FakeClock();
  const priorities = new CpuPriorities({ canRaise }, { clock });
  const cpus = Array.from({ length: cpuCount }, (_, cpu) => cpu);
  const programs: Program[] = [];
  const addProgram = (demand: number): Program => {
    const program = { demand, cpuMs: 0, isLow: false, isPaused: false, changes: 0 };
    programs.push(program);
    return program;
  };
  function start(work: Work | null, demand: number, name = 'default', weights = [1]) {
    const program = addProgram(demand);
    const process = priorities.add(
      { cpus, tenant: { name, weights }, forCalls: work === 'call' },
      {
        sample: async () => ({ cpuMs: program.cpuMs, runnable: program.isPaused ? 0 : program.demand }),
        async setLow(isLow) {
          if (isLow === program.isLow || !(isLow || canRaise)) return true;
          program.isLow = isLow;
          program.changes++;
          return false;
        },
        setPaused(isPaused) {
          program.isPaused = isPaused;
          program.changes++;
        },
      },
    );
    return Object.assign(program, { process, end: work === null ? () => undefined : process.begin(work) });
  }
  async function pass(ms: number): Promise<void> {
    for (let left = ms; left > 0; left -= STEP_MS) {
      let free = cpuCount;
      for (const isLow of [false, true]) {
        const ready = programs.filter((each) => each.isLow === isLow && !each.isPaused);
        const demand = ready.reduce((sum, each) => sum + each.demand, 0);
        for (const each of ready) each.cpuMs += STEP_MS * each.demand * Math.min(1, free / (demand || 1));
        free = Math.max(0, free - demand);
      }
      clock.advance(STEP_MS);
      await settled();
    }
  }
  /** Returns the CPUs that each group of programs uses once the priorities have settled. */
  async function cpusOf(...groups: readonly Program[][]): Promise<number[]> {
    const total = (group: Program[]): number => group.reduce((sum, { cpuMs }) => sum + cpuMs, 0);
    await pass(3000);
    const before = groups.map(total);
    await pass(20_000);
    return groups.map((group, index) => (total(group) - (before[index] ?? 0)) / 20_000);
  }
  const many = (count: number, ...rest: Parameters<typeof start>) =>
    Array.from({ length: count }, () => start(...rest));
  return { clock, priorities, addProgram, start, many, pass, cpusOf };
}

function assertNear(actual: number | undefined, expected: number): void {
  assert.ok(
    Math.abs((actual ?? Number.NaN) - expected) <= 0.06 * expected,
    `${actual} is not near ${expected}`,
  );
}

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
    claims.map((each) => shares.get(each)),
    [3, 6, 3, 1],
  );
});

describe('a best-effort run', () => {
  test('a best-effort run has low priority until 30 s after the last call, and then no timer remains', async () => {
    const { start, pass, clock } = modelNode();
    const [run, reserved] = [start('best-effort', 1), start('reserved', 0)];
    await pass(1000);
    assert.deepEqual([run.isLow, clock.pending()], [false, []]);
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
    assert.deepEqual([run.isLow, later.isLow, clock.pending()], [false, false, []]);
  });

  test('a best-effort run keeps its low priority during moderate call traffic and short bursts', async () => {
    const { start, pass, addProgram, many } = modelNode();
    const runs = many(2, 'best-effort', 1);
    const call = start('call', 0.6);
    addProgram(0.4);
    for (let burst = 0; burst < 5; burst++) {
      await pass(3000);
      call.demand = 8;
      await pass(400);
      call.demand = 0.6;
    }
    assert.deepEqual(
      [...runs, call].map(({ changes }) => changes),
      [1, 1, 0],
    );
  });

  test('a best-effort run that raises its own priority is lowered again', async () => {
    const { start, pass } = modelNode();
    start('call', 0);
    const run = start('best-effort', 1);
    await pass(1000);
    run.isLow = false;
    await pass(250);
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
    const [call, run] = [start('call', 0), start('best-effort', 0)];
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
        const { many, cpusOf } = modelNode({ cpuCount: 4, canRaise });
        const calls = many(20, 'call', 1, 'a', [weights[0]]);
        const [ofRuns, ofCalls] = await cpusOf(many(4, 'best-effort', 1, 'b', [weights[1]]), calls);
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
      const { start, many, cpusOf } = modelNode({ cpuCount: 16, canRaise });
      const [greedy, modest] = [many(40, 'call', 1, 'a'), start('call', 1, 'c')];
      const [ofRun = 0, ofCalls = 0] = await cpusOf([start('best-effort', 1, 'b')], [...greedy, modest]);
      assertNear(ofRun, 0.8);
      assertNear(ofRun + ofCalls, 16);
      assert.equal(modest.changes, 0);
    });

    test('calls that were throttled for best-effort runs get normal priority when those runs end', async () => {
      const { start, pass, priorities } = modelNode({ cpuCount: 1, canRaise });
      const [call, run] = [start('call', 9, 'a'), start('best-effort', 1, 'b')];
      await pass(5000);
      assert.ok(call.changes > 0);
      priorities.remove(run.process);
      await pass(500);
      assert.deepEqual([call.isLow, call.isPaused], [false, false]);
    });

    test('a killed low-priority process gets enough CPU time to exit', async () => {
      const { start, pass } = modelNode({ cpuCount: 1, canRaise });
      start('call', 1);
      const run = start('best-effort', 0);
      run.end();
      await pass(1000);
      run.demand = 1;
      run.process.markStopping();
      await pass(1500);
      assert.ok(run.cpuMs >= 100);
    });
  });
}

test('other programs on the host do not starve runs, and calls are not held back because of them', async () => {
  const { start, many, addProgram, cpusOf } = modelNode();
  addProgram(2);
  const call = start('call', 0.1);
  assertNear((await cpusOf(many(2, 'best-effort', 1)))[0], 0.8);
  assert.equal(call.changes, 0);
});
