/** How a site follows the master's dispatch and budget, with fake processes. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { REPLACE_MINIMUM_MS } from '../../../../../node/calls/host/function-site.ts';
import { EVICTED } from '../../../../../node/worker/process/faults.ts';
import { instanceWorkload } from '../../../../../node/worker/workload.ts';
import { DEFAULT_SCALING } from '../../../../../protocols/schema/function.ts';
import { BUDGET, createSite, ORDER } from './site-fixture.ts';

/** A site with two loaded processes. */
async function setUp() {
  const rig = createSite();
  rig.site.setBudget(BUDGET);
  assert.equal(await rig.after(rig.site.setWorkload(instanceWorkload(ORDER))), 'idle idle');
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
    site.setWorkload(instanceWorkload({ ...ORDER, ...order }));
    site.setBudget({ ...BUDGET, ...budget });
    assert.deepEqual([seen.recalled, site.workload], [expected, instanceWorkload({ ...ORDER, ...order })]);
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
  const { site, seen, launched, after } = await setUp();
  assert.deepEqual(
    [site.stopProcess('unknown'), site.stopProcess(site.processes()[0]?.id ?? '')],
    [false, true],
  );
  assert.deepEqual([await after(site.review()), launched.length], ['idle idle', 3]);
  await after([site.close(), site.close()]);
  site.setBudget(BUDGET);
  assert.deepEqual(
    [await after(site.setWorkload(instanceWorkload(ORDER))), launched.length, seen.closed],
    ['', 3, 1],
  );
});

test('a site does nothing until it has a dispatch, and then covers all its domains', async () => {
  const { site, launched, after } = createSite([0, 2]);
  site.setBudget(BUDGET);
  assert.deepEqual([await after(site.review()), launched.length, site.takeSamples()], ['', 0, []]);
  assert.deepEqual([site.hasDomain(0), site.usefulProcesses(), site.workload], [false, 1, null]);
  await after(site.setWorkload(instanceWorkload(ORDER)));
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

test('an evicted process comes back after a minute, but only if it belongs to a minimum', async () => {
  for (const [minInstances, expected] of [
    [2, 'idle idle'],
    [0, 'idle'],
  ] as const) {
    const { site, pool, clock, after } = createSite();
    const workload = instanceWorkload({ ...ORDER, scaling: { ...DEFAULT_SCALING, minInstances } });
    site.setBudget(BUDGET);
    await after(site.setWorkload(workload));
    await after(pool.find(workload, () => true)?.stop(EVICTED));
    clock.advance(REPLACE_MINIMUM_MS - 1000);
    assert.equal(await after(site.review()), 'idle');
    clock.advance(1000);
    assert.equal(await after(site.review()), expected);
  }
});
