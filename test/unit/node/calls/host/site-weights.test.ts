/** What the calls of a site add to the loads of LLC domains, and ask of their cache classes. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DomainLoads } from '../../../../../node/calls/host/domain-loads.ts';
import { SiteDomains } from '../../../../../node/calls/host/site-domains.ts';
import type { ClassRequest, GuaranteeRoom } from '../../../../../node/llc/classes/types.ts';
import { SHARED_CACHE } from '../../../../support/builders/calls.ts';
import { aClassMember } from '../../../../support/builders/calls-host.ts';
import { anInstance } from '../../../../support/builders/workloads.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

const DOMAINS = [0, 1, 2].map((id) => ({ id, cpus: [0, 1, 2, 3], ways: 12, wayBytes: 1 }));
const ROOM: GuaranteeRoom = { freeWays: 12, isReady: true };
const HALF = { cpuShare: 0.5, callMs: 100, startMs: 0 };

function setUp(room: GuaranteeRoom | null = null) {
  const clock = new FakeClock();
  const traffic = new Map<number, number>();
  const loads = new DomainLoads({ clock, runTraffic: () => traffic });
  const classes = new Map<number, ClassRequest>();
  const allowed: (number | undefined)[] = [];
  const joinClass = (request: ClassRequest) => {
    classes.set(request.domain, request);
    return aClassMember({
      room,
      update: async (next) => void classes.set(next.domain, next),
      beginCall(occupant) {
        allowed.push(occupant?.mostWays);
        return { end: () => SHARED_CACHE };
      },
      close: async () => void classes.delete(request.domain),
    });
  };
  const partitions = { joinClass, sharedWays: (id: number) => (id === 2 ? 3 : null) };
  const open = (order = {}) =>
    new SiteDomains(anInstance({ domain: 0, ...order }), DOMAINS, { partitions, loads, clock });
  return { clock, traffic, loads, classes, allowed, open };
}

test("a call's pressure and sensitivity follow from its curve, its traffic and its guarantee", () => {
  for (const [order, room, expected] of [
    [{}, null, [0.25, 0]],
    [{ pressure: 0.5, sensitivity: 2, maxSlowdown: 1.1, bandwidthBytesPerSecond: 1e9 }, null, [0.5, 30]],
    [{ slowdowns: [0.9] }, null, [0, 0]],
    [{ slowdowns: [4, 1] }, null, [0.75, 3]],
    [{ slowdowns: [2, 1], yields: { wanted: 1, waiting: 0.5 } }, null, [0.75, 1]],
    [{ bandwidthBytesPerSecond: 1e9 }, null, [0.25, 0]],
    [{ bandwidthBytesPerSecond: 9e9 }, null, [1, 0]],
    [{ slowdowns: [4, 1], guaranteedWays: 2 }, null, [0.75, 90]],
    [{ slowdowns: [4, 1], guaranteedWays: 2 }, ROOM, [0.75, 0]],
  ] as const) {
    const { open, loads } = setUp(room);
    const site = open(order);
    site.enter(site.at(0), {});
    assert.deepEqual([loads.of(0).pressure, loads.of(0).sensitivity], expected, JSON.stringify(order));
  }
});

test('a new prediction keeps the measured CPU share, and reaches only the classes that the site has joined', async () => {
  const { open, loads, classes } = setUp();
  const site = open();
  site.measured(HALF);
  site.enter(site.at(1), {}).leave();
  assert.deepEqual([site.at(0).room, classes.size, classes.get(1)?.guarantee], [null, 1, null]);
  site.update(
    anInstance({
      taskId: 'f',
      ways: 3,
      slowdowns: [2, 1],
      guaranteedWays: 2,
      tenant: { name: 't', weights: [1] },
    }),
  );
  assert.deepEqual([...classes.values()], [{ taskId: 'f', domain: 1, guarantee: { tenant: 't', ways: 2 } }]);
  site.enter(site.at(1), {});
  assert.deepEqual([loads.of(1).cpus, loads.of(1).pressure], [0.5, 0.25]);
  await site.close();
  assert.equal(classes.size, 0);
});

test('a process that loads takes a whole CPU, and is not the latest call', () => {
  const { open, loads } = setUp();
  const site = open();
  site.measured(HALF);
  site.enter(site.at(1), {});
  site.enter(site.at(2), {}, true);
  assert.deepEqual([site.latest.id, loads.of(1).cpus, loads.of(2).cpus], [1, 0.5, 1]);
});

test("a site's CPUs shrink by the calls of other sites, and not by its own", () => {
  const { open, loads, clock } = setUp();
  const own = open();
  const other = open();
  const calls = (site: SiteDomains, length: number) =>
    Array.from({ length }, (_, at) => site.enter(site.at(at % 3), {}));
  const mine = calls(own, 3);
  assert.equal(own.cpusLeft, 12);
  clock.advance(100);
  const theirs = calls(other, 2);
  mine.pop()?.leave();
  assert.deepEqual([own.cpusLeft, loads.busySites.size], [10, 2]);
  theirs.push(...calls(other, 10));
  assert.equal(own.cpusLeft, 6);
  for (const { leave } of [...mine, ...theirs]) leave();
  assert.deepEqual([own.cpusLeft, loads.busySites.size], [12, 0]);
});

test("a process holds its part of the tenant's ways until its last call ends", () => {
  const { open, allowed, loads } = setUp(ROOM);
  const site = open({ guaranteedWays: 4 });
  const enter = (process = {}) => site.enter(site.at(0), process);
  const process = {};
  const first = enter(process);
  const second = enter(process);
  site.mostWays = 6;
  first.leave();
  enter().leave();
  site.mostWays = 3;
  enter().leave();
  second.leave();
  site.mostWays = 6;
  enter().leave();
  assert.deepEqual([allowed, loads.of(0).calls], [[Infinity, Infinity, 2, 0, 4], 0]);
});

test('a sensitive site begins at its home domain, and avoids few shared ways and runs that have begun to stream', () => {
  const { open, traffic, clock } = setUp();
  const orderFrom = (domain: number) => open({ domain }).all.map(({ id }) => id);
  assert.deepEqual([1, 9].map(orderFrom), [
    [1, 2, 0],
    [0, 1, 2],
  ]);
  const site = open({ domain: 2, slowdowns: [2, 1] });
  assert.deepEqual([site.at(9).id, site.forStart().id], [2, 0]);
  traffic.set(0, 4e7);
  clock.advance(100);
  assert.equal(site.forStart().id, 1);
  traffic.set(1, 8e7);
  clock.advance(100);
  assert.equal(site.choose(new Set([0, 1])).domain.id, 0);
});

test("on full CPUs, a site may fill its part of its tenant's share, and most of it with a target", () => {
  const { open } = setUp();
  const a = { name: 'a', weights: [3] };
  const b = { name: 'b', weights: [1] };
  const sites = [
    { tenant: a, maxSlowdown: 1.1 },
    { tenant: a },
    { tenant: b },
    { tenant: b },
    { tenant: b },
  ].map(open);
  for (const site of sites) for (let calls = 0; calls < 4; calls++) site.enter(site.at(0), {});
  assert.deepEqual(
    [...sites, open()].map(({ cpusLeft }) => Math.round(cpusLeft)),
    [8, 1, 1, 1, 1, 2],
  );
});

test('a site reports the ways of all its domains only if its calls get exclusive ones', () => {
  const waysOf = (room: GuaranteeRoom | null, order = {}) => setUp(room).open(order).ways;
  assert.deepEqual(waysOf({ ...ROOM, freeWays: -1 }, { guaranteedWays: 2 }), { need: 2, used: 39, all: 36 });
  assert.equal(waysOf(null, { guaranteedWays: 2 }), undefined);
  assert.equal(waysOf(ROOM), undefined);
});
