/** How a site follows the master's dispatch and budget, with fake processes. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { UnenforcedPartitions } from '../../../node/llc/partitions/unenforced.ts';
import { CoRunnerTracker } from '../../../node/worker/co-runners.ts';
import type { Executor } from '../../../node/worker/exec/executor.ts';
import { DomainLoads } from '../../../node/worker/functions/domain-loads.ts';
import { FunctionSite } from '../../../node/worker/functions/function-site.ts';
import { ProcessPool } from '../../../node/worker/handlers/process-pool.ts';
import { succeed } from '../../../protocols/schema/outcome.ts';
import { dispatchOf } from '../../builders/entities.ts';
import { FakeClock } from '../../support/fake-clock.ts';
import { FakeResident } from '../../support/fake-resident.ts';
import { FakeExecutor } from '../worker/fakes.ts';

const ORDER = dispatchOf({ domain: 0, timeLimitMs: 600_000 });
const BUDGET = { processes: 2, busy: 2, loaded: 2, concurrency: 1, mostWays: 9 };
const ignore = () => {};

/** A site that has no dispatch yet. */
function create(domainIds?: readonly number[]) {
  const clock = new FakeClock();
  const topology = { domains: [0, 2].map((id) => ({ id, cpus: [id, id + 1], ways: 12, wayBytes: 1 })) };
  const seen = { launched: 0, shrunk: 0, closed: 0, recalled: 0 };
  const finishers: (() => void)[] = [];
  const launchResident: Executor['launchResident'] = async (...request) => {
    const process = new FakeResident(...request);
    process.onCall = (id) => void finishers.push(() => process.write(id, 'value', '1'));
    process.write('-', 'ready');
    seen.launched++;
    return succeed(process);
  };
  let ids = 0;
  const random = { next: () => 0, id: () => `${++ids}` };
  const site = new FunctionSite(
    { onLog: ignore, onUnfit: ignore, onShrunk: () => void seen.shrunk++, sizeOf: () => null },
    domainIds,
    {
      ...{ clock, topology, coRunners: new CoRunnerTracker(clock), onClosed: () => void seen.closed++ },
      pool: new ProcessPool({
        executor: Object.assign(new FakeExecutor(), { launchResident }),
        clock,
        random,
      }),
      partitions: new UnenforcedPartitions({ reason: 'a test' }, { topology }),
      loads: new DomainLoads({ clock, runTraffic: () => new Map() }),
    },
  );
  const after = async (_started: unknown) => {
    await clock.pass(50);
    return site
      .processes()
      .map(({ state }) => state)
      .sort()
      .join(' ');
  };
  const call = () => site.call({ requestId: random.id(), event: Buffer.from('1') });
  const lend = () =>
    site.lend({
      kind: 'pipes',
      onCache: ignore,
      onSampleDue: ignore,
      onEnd: ignore,
      onRecall: () => void seen.recalled++,
    });
  return { site, clock, seen, after, call, lend, finish: () => finishers.shift()?.() };
}

/** A site with two loaded processes. */
async function setUp() {
  const rig = create();
  rig.site.setBudget(BUDGET);
  assert.equal(await rig.after(rig.site.setOrder(ORDER)), 'idle idle');
  return rig;
}

test('a loan is recalled exactly when its terms change or it exceeds the budget', async () => {
  for (const [order, budget, expected] of [
    [{}, { busy: 1 }, 0],
    [{ timeLimitMs: 5 }, {}, 1],
    [{ guaranteedWays: 2 }, {}, 1],
    [{ slowdowns: [1] }, {}, 1],
    [{}, { concurrency: 2 }, 1],
    [{}, { mostWays: 1 }, 1],
    [{}, { busy: 0 }, 1],
  ] as const) {
    const { site, seen, lend } = await setUp();
    assert.ok(await lend());
    site.setOrder({ ...ORDER, ...order });
    site.setBudget({ ...BUDGET, ...budget });
    assert.deepEqual([seen.recalled, site.order], [expected, { ...ORDER, ...order }]);
  }
});

test('lent slots reduce the capacity, but not below one process', async () => {
  const { site, lend } = await setUp();
  assert.deepEqual(
    [site.usefulProcesses(), site.capacity, site.hasDomain(0), site.hasDomain(1)],
    [2, 2, true, false],
  );
  for (let loans = 0; loans < 2; loans++) assert.equal((await lend()) && site.capacity, 1);
});

test('a process beyond a smaller budget finishes its call, and the site reports when it has shrunk', async () => {
  const { site, seen, after, call, finish, clock } = await setUp();
  assert.equal(site.processesInUse, 0);
  assert.equal(await after([call(), call(), call()]), 'active active');
  assert.deepEqual([site.calls, site.processesInUse], [3, 2]);
  await after(finish());
  assert.equal(
    await after(site.setBudget({ ...BUDGET, processes: 1, busy: 1, loaded: 0 })),
    'active draining',
  );
  assert.deepEqual([site.excess, seen.shrunk], [{ processes: 1, busy: 1 }, 0]);
  assert.equal(await after([finish(), finish()]), 'idle');
  assert.deepEqual(
    [site.excess, seen.shrunk > 0, site.processesInUse],
    [{ processes: 0, busy: -1 }, true, 1],
  );
  clock.advance(10_001);
  assert.equal(site.processesInUse, 0);
});

test('a stopped process of the minimum is replaced, and a closed site starts none', async () => {
  const { site, seen, after } = await setUp();
  assert.deepEqual(
    [site.stopProcess('unknown'), site.stopProcess(site.processes()[0]?.id ?? '')],
    [false, true],
  );
  assert.deepEqual([await after(site.review()), seen.launched], ['idle idle', 3]);
  await after([site.close(), site.close()]);
  site.setBudget(BUDGET);
  assert.deepEqual([await after(site.setOrder(ORDER)), seen.launched, seen.closed], ['', 3, 1]);
});

test('a site does nothing until it has a dispatch, and then covers all its domains', async () => {
  const { site, seen, after } = create([0, 2]);
  site.setBudget(BUDGET);
  assert.deepEqual([await after(site.review()), seen.launched, site.takeSamples()], ['', 0, []]);
  assert.deepEqual([site.hasDomain(0), site.usefulProcesses(), site.order], [false, 1, null]);
  await after(site.setOrder(ORDER));
  assert.deepEqual(
    [0, 1, 2].map((id) => site.hasDomain(id)),
    [true, false, true],
  );
});

test('the end of a call is reported only while either part of the budget is exceeded', async () => {
  for (const [budget, expected] of [
    [{}, false],
    [{ processes: 1, loaded: 1 }, true],
    [{ busy: 1 }, true],
  ] as const) {
    const { site, seen, after, call, finish } = await setUp();
    await after([call(), call()]);
    site.setBudget({ ...BUDGET, ...budget });
    await after(finish());
    assert.equal(seen.shrunk > 0, expected, JSON.stringify(budget));
  }
});

test('a site that closes while it shrinks reports only that, once its processes are gone', async () => {
  const { site, seen, after, call } = await setUp();
  await after([call(), call()]);
  site.setBudget({ ...BUDGET, busy: 1 });
  const left = site.close().then(() => site.excess.processes);
  await after(left);
  assert.deepEqual([await left, seen.shrunk, seen.closed], [0, 0, 1]);
});
