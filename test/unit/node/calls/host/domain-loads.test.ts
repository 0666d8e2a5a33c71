import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DomainLoads } from '../../../../../node/calls/host/domain-loads.ts';
import { anInstance } from '../../../../support/builders/workloads.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

const CALL = { cpus: 1, pressure: 0, sensitivity: 0, callMs: 10 };
const setUp = () => new DomainLoads({ clock: new FakeClock(), runTraffic: () => new Map() });

test('a domain is shared exactly while it has a call without guaranteed ways', () => {
  const loads = setUp();
  const leaveGuaranteed = loads.enter(0, CALL, true);
  assert.equal(loads.isShared(0), false);
  loads.enter(0, CALL)();
  assert.equal(loads.isShared(0), false);
  const leave = loads.enter(0, CALL);
  assert.deepEqual([loads.isShared(0), loads.isShared(1)], [true, false]);
  leaveGuaranteed();
  assert.equal(loads.isShared(0), true);
  leave();
  assert.equal(loads.isShared(0), false);
});

test('a site that the last division of the CPUs did not include gets an equal share', () => {
  const loads = setUp();
  const first = {};
  const second = {};
  loads.busySites.set(first, anInstance());
  assert.deepEqual([loads.shareOf(first), loads.shareOf(second)], [1, 1 / 2]);
  loads.busySites.set(second, anInstance());
  assert.equal(loads.shareOf(second), 1 / 2);
});

test('a domain is not saturated unless a traffic limit says so', () => {
  assert.equal(setUp().isSaturated(0), false);
});
