/** Tests how many processes a node starts for a function, and when the node starts them. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { processesToStart, type Situation } from '../../../../../node/calls/host/local-scaling.ts';
import { RestartPolicy } from '../../../../../node/calls/host/restart-policy.ts';
import { SiteScaler } from '../../../../../node/calls/host/site-scaler.ts';
import { NO_BUDGET } from '../../../../../node/calls/host/types.ts';
import { aSiteDomain } from '../../../../support/builders/calls-host.ts';
import { anInstance } from '../../../../support/builders/workloads.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

const WAITING = { cpuShare: 0.01, callMs: 100, startMs: 100, startShare: 1, memoryBytes: null };
const ORDER = anInstance();
const DOMAIN = aSiteDomain();

test('the scaler limits new processes by queue length, process budget, CPU count and startup cost', () => {
  const base: Situation = {
    queued: 100,
    waitedMs: 0,
    ready: 2,
    loading: 0,
    budget: 99,
    concurrency: 1,
    cpus: 2,
    estimate: WAITING,
  };
  for (const [changes, estimate, expected] of [
    [{}, {}, 4],
    [{ loading: 1 }, {}, 3],
    [{ loading: 5 }, {}, 0],
    [{ ready: 0 }, {}, 1],
    [{ ready: 0, queued: 0 }, {}, 0],
    [{ ready: 0, loading: 1 }, {}, 0],
    [{ cpus: null, queued: 7, concurrency: 2, loading: 1 }, {}, 3],
    [{ cpus: null, budget: 9, loading: 1 }, {}, 6],
    [{ queued: 4, concurrency: 2 }, {}, 2],
    [{ queued: 3, concurrency: 2, waitedMs: 99 }, {}, 0],
    [{ queued: 3, concurrency: 2, waitedMs: 100 }, {}, 2],
    [{ loading: 1 }, { cpuShare: 0.4 }, 2],
    [{ ready: 1 }, { cpuShare: 3 }, 1],
    [{}, { cpuShare: 1 }, 0],
    [{}, { cpuShare: 1, isBrief: true }, 4],
    [{ cpusLeft: 1 }, { cpuShare: 1, isBrief: true }, 1],
    [{ cpus: 8, ready: 8 }, { cpuShare: 1, isBrief: true }, 0],
    [{ ready: 20 }, { startShare: 0.3 }, 13],
    [{ ready: 20 }, { startShare: 0 }, 20],
  ] as const)
    assert.equal(
      processesToStart({ ...base, ...changes, estimate: { ...WAITING, ...estimate } }),
      expected,
      JSON.stringify(changes),
    );
});

function setUp(changes = {}, domains = {}) {
  const clock = new FakeClock();
  const site = {
    ready: 1,
    loading: 0,
    spare: 0,
    room: 99,
    delayMs: 0,
    samples: 0,
    isShort: false,
    ...changes,
  };
  const estimate = { ...WAITING, cpuShare: 0.25 as number | null, callMs: 0 };
  const meter = { estimate, uncontended: estimate, sample: () => site.samples++ };
  const restarts = new RestartPolicy();
  restarts.delayMs = () => site.delayMs;
  const scaler = new SiteScaler({
    domains: {
      cpus: 2,
      cpusLeft: 2,
      all: [DOMAIN],
      latest: DOMAIN,
      forStart: () => DOMAIN,
      measured: () => {},
      ...domains,
    },
    clock,
    pool: { isShort: site.isShort, meterOf: () => meter, makeRoom: () => site.room-- > 0 },
    processes: {
      count: () => ({ ready: site.ready, loading: site.loading }),
      adopt() {
        if (site.spare === 0) return false;
        site.spare -= 1;
        site.ready += 1;
        return true;
      },
      start: () => site.loading++,
      restarts,
    },
  });
  /** Lets the scaler add processes, and returns the numbers of ready and loading processes. */
  const grow = (queued: number, oldestMs = 100, budget = {}, order = ORDER) => {
    scaler.grow(order, { ...NO_BUDGET, busy: 20, ...budget }, queued, oldestMs);
    return [site.ready, site.loading];
  };
  return { clock, site, estimate, meter, scaler, grow };
}

test('the scaler reuses idle processes before starting new ones, and takes no more than it needs and may use', () => {
  assert.deepEqual(setUp({ spare: 20, loading: 1 }).grow(5, 100, { concurrency: 2 }), [3, 1]);
  assert.deepEqual(setUp({ spare: 20, loading: 1 }).grow(50, 100, { busy: 5 }), [4, 1]);
  assert.deepEqual(setUp({ spare: 20 }).grow(50), [8, 0]);
  assert.deepEqual(setUp({ spare: 1 }).grow(50), [2, 4]);
  assert.deepEqual(setUp({ spare: 10 }).grow(50, 0, {}, anInstance({ cpuLimit: 1 })), [11, 9]);
  assert.deepEqual(setUp({ delayMs: 1 }).grow(50), [1, 0]);
});

test('past queue waits help to trigger a new process, but their weight decays and can be reset', () => {
  for (const [afterMs, forgets, started] of [
    [0, false, 1],
    [1800, false, 1],
    [1900, false, 0],
    [0, true, 0],
  ] as const) {
    const { scaler, clock, grow } = setUp();
    for (const ms of [30, 30]) scaler.noteWait(ms);
    clock.advance(afterMs);
    if (forgets) scaler.forgetWaits();
    assert.deepEqual(grow(1, 50), [1, started]);
  }
});

test('while it may add processes, the scaler samples CPU use every 10 ms, or 100 ms once it has an estimate', () => {
  for (const [cpuShare, periodMs] of [
    [null, 10],
    [0.25, 100],
  ] as const) {
    const { clock, site, estimate, grow } = setUp();
    estimate.cpuShare = cpuShare;
    grow(0);
    grow(5, 0, { busy: 1 });
    const counts = [site.samples];
    for (const ms of [0, periodMs - 1, 1]) {
      clock.advance(ms);
      grow(1, 0);
      counts.push(site.samples);
    }
    assert.deepEqual(counts, [0, 1, 1, 2]);
  }
});

test('for a second after a memory shortage, the scaler reports that more processes would not help', () => {
  const { scaler, clock, grow, site } = setUp({ room: 2 });
  assert.deepEqual([scaler.useful, grow(50), scaler.useful], [2, [1, 2], 3]);
  clock.advance(999);
  site.spare = 2;
  assert.deepEqual([scaler.isShortOfMemory, grow(4)], [true, [3, 2]]);
  clock.advance(1);
  scaler.review(ORDER);
  assert.deepEqual([scaler.isShortOfMemory, scaler.useful], [false, 8]);
});

test('a preload starts processes up to the requested number, and reports whether it must be repeated', () => {
  for (const [changes, expected] of [
    [{ spare: 9 }, [true, 4, 1]],
    [{ spare: 1 }, [true, 2, 3]],
    [{ room: 1 }, [false, 1, 2]],
    [{ delayMs: 1 }, [false, 1, 1]],
  ] as const) {
    const { scaler, site } = setUp({ loading: 1, ...changes });
    assert.deepEqual([scaler.preload(5), site.ready, site.loading], expected);
  }
});

test('a function spreads to another domain one process at a time, within its budget and free memory', () => {
  for (const [changes, busy, expected] of [
    [{}, 2, [1, 1]],
    [{ spare: 1 }, 2, [2, 0]],
    [{}, 1, [1, 0]],
    [{ loading: 1 }, 9, [1, 1]],
    [{ room: 0 }, 9, [1, 0]],
    [{ isShort: true }, 9, [1, 0]],
  ] as const) {
    const { scaler, site } = setUp(changes);
    scaler.spread(DOMAIN, { ...NO_BUDGET, busy });
    assert.deepEqual([site.ready, site.loading], expected);
  }
});

test('an estimate outlasts a missing measurement only while the function has processes', () => {
  const { scaler, site, meter } = setUp();
  const usefulWith = (cpuShare: number | null, ready: number, loading = 0) => {
    Object.assign(site, { ready, loading });
    meter.uncontended = { ...WAITING, cpuShare };
    scaler.review(ORDER);
    return scaler.useful;
  };
  assert.deepEqual(
    [usefulWith(0.25, 1), usefulWith(null, 1, 1), usefulWith(0.5, 1), usefulWith(null, 0)],
    [8, 8, 4, 2],
  );
});

test('a function that only other functions hold back is sampled less often', () => {
  for (const [ready, expected] of [
    [3, 3],
    [4, 1],
    [8, 3],
  ] as const) {
    const { scaler, clock, site, grow } = setUp({ ready }, { cpusLeft: 1 });
    scaler.review(ORDER);
    for (const _ of [1, 2, 3]) {
      grow(1, 0);
      clock.advance(100);
    }
    assert.equal(site.samples, expected);
  }
});
