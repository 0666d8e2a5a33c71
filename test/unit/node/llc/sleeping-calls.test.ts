/** Guaranteed calls that sleep, from a site's domains down to the masks of the emulated kernel. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DomainLoads } from '../../../../node/calls/host/domain-loads.ts';
import { SiteDomains } from '../../../../node/calls/host/site-domains.ts';
import { PROBATION_CALLS, SLEEP_POLL_MS } from '../../../../node/llc/classes/sleeping-calls.ts';
import { popCount } from '../../../../node/llc/masks.ts';
import type { Dispatch } from '../../../../protocols/schema/attempt.ts';
import { anInstance } from '../../../support/builders/workloads.ts';
import { settled } from '../../../support/fake-clock.ts';
import { SENSITIVE } from './classes-rig.ts';
import { Rig, take } from './partitions-rig.ts';

/** The ways of the root group. */
const KEPT = 3;
const RETURNED = 12;

async function setUp(rig: Rig, order: Partial<Dispatch> = {}, isSaturated = () => false) {
  const { clock, topology } = rig;
  const partitions = await rig.node();
  const loads = new DomainLoads({ clock, isSaturated, runTraffic: () => partitions.runTraffic() });
  const open = (own: Partial<Dispatch>) =>
    new SiteDomains(anInstance({ domain: 0, ...own }), topology.domains, { partitions, loads, clock });
  const site = open({ guaranteedWays: 8, ...order });
  const other = open({});
  const neighbour = other.enter(other.at(0), {});
  const usage = { isComputing: true, cpuMs: 0 };
  const resident = { priority: { isComputing: () => usage.isComputing }, sample: () => usage };
  /** Returns the root group's ways after each phase, and what the call reports. */
  const call = async (phases: readonly ('compute' | 'sleep')[], lastCpuMs = 0.1) => {
    const stay = site.enterCall(site.at(0), { resident });
    const span = await stay.span;
    const ways: number[] = [];
    for (const phase of phases) {
      usage.isComputing = phase === 'compute';
      if (usage.isComputing) usage.cpuMs += 2 * SLEEP_POLL_MS;
      clock.advance(2 * SLEEP_POLL_MS);
      await settled();
      ways.push(popCount(await rig.fs.locked(() => rig.mask(''))));
    }
    usage.cpuMs += lastCpuMs;
    const { enforcement } = span.end();
    stay.leave();
    clock.advance(SLEEP_POLL_MS);
    return [...ways, enforcement];
  };
  return { partitions, site, other, neighbour, call };
}

test('a sleeping call returns its ways once its function has only responded after a wait', async () => {
  await using rig = new Rig();
  const { call } = await setUp(rig);
  assert.deepEqual(await call(['compute', 'sleep']), [KEPT, KEPT, 'enforced']);
  for (const _ of [1, 2]) assert.deepEqual(await call(['compute', 'sleep']), [KEPT, RETURNED, 'enforced']);
});

test('a handler that waits before it computes keeps its ways, even if no poll sees it compute', async () => {
  await using rig = new Rig();
  const { call } = await setUp(rig);
  for (const _ of [1, 2]) assert.deepEqual(await call(['sleep'], 2), [KEPT, 'enforced']);
  assert.deepEqual(await call(['sleep', 'compute']), [KEPT, KEPT, 'enforced']);
});

test('a call that wakes gets its ways back and reports shared, and later calls keep theirs', async () => {
  await using rig = new Rig();
  const { call } = await setUp(rig);
  await call(['sleep']);
  assert.deepEqual(await call(['sleep', 'compute', 'sleep']), [RETURNED, KEPT, KEPT, 'shared']);
  for (let count = 0; count < PROBATION_CALLS; count++)
    assert.deepEqual(await call(['sleep']), [KEPT, 'enforced']);
  assert.deepEqual(await call(['sleep']), [RETURNED, 'shared']);
});

test('a call that computes between two polls without its ways reports shared', async () => {
  await using rig = new Rig();
  const { call } = await setUp(rig);
  await call(['compute', 'sleep']);
  for (const cpuMs of [0.5, Number.NaN])
    assert.deepEqual(await call(['compute', 'sleep'], cpuMs), [KEPT, RETURNED, 'shared']);
});

test('a call that is polled after its response neither counts as a sleeper nor loses its guarantee', async () => {
  await using rig = new Rig();
  const { call } = await setUp(rig);
  await call(['compute', 'sleep'], 0);
  assert.deepEqual(await call(['sleep']), [KEPT, 'enforced']);
  await call(['compute']);
  assert.deepEqual(await call(['compute', 'sleep'], 0), [KEPT, RETURNED, 'enforced']);
});

test('a sleeping call keeps ways that no call or run is short of', async () => {
  await using rig = new Rig();
  const { partitions, site, neighbour, call } = await setUp(rig);
  neighbour.leave();
  // Another guaranteed call is no neighbour.
  (await site.enter(site.at(0), {}).span).end();
  for (const _ of [1, 2]) assert.deepEqual(await call(['sleep']), [KEPT, 'enforced']);
  await take(rig, partitions, { sensitive: false });
  assert.deepEqual(await call(['sleep']), [RETURNED, 'shared']);

  await using roomy = new Rig();
  const modest = await setUp(roomy, { guaranteedWays: 5 });
  for (const _ of [1, 2]) assert.deepEqual(await modest.call(['sleep']), [6, 'enforced']);
});

test('a call gets extra ways and leaves them for the next; with saturated memory, it returns them, and gets none if observed', async () => {
  const order = { guaranteedWays: 2, maxSlowdown: 1.65, slowdowns: SENSITIVE.slowdowns };
  for (const [isSaturated, curve, during, after] of [
    [false, {}, 4, 4],
    [true, {}, 4, RETURNED],
    [true, { isCurveObserved: true }, 9, RETURNED],
  ] as const) {
    await using rig = new Rig();
    const { call } = await setUp(rig, { ...order, ...curve }, () => isSaturated);
    assert.deepEqual(await call(['compute']), [during, 'enforced']);
    assert.equal(popCount(await rig.fs.locked(() => rig.mask(''))), after);
  }
});

test('only a function with guaranteed ways and long waits counts as sleeping on them', async () => {
  await using rig = new Rig();
  const { site, other } = await setUp(rig);
  for (const callMs of [20, 100]) {
    for (const each of [site, other]) each.measured({ cpuShare: 0.25, callMs, startMs: 0 });
    assert.deepEqual([site.sleepsOnWays, other.sleepsOnWays], [callMs === 100, false]);
  }
});
