/** When cache classes take the resctrl lock, and what they report, with a mount that only counts. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CacheClasses } from '../../../../node/llc/classes/cache-classes.ts';
import { ClassGroups } from '../../../../node/llc/classes/class-groups.ts';
import { DomainCalls } from '../../../../node/llc/classes/domain-calls.ts';
import { isSameCache, Member } from '../../../../node/llc/classes/member.ts';
import { findStrays, moveFamilies } from '../../../../node/llc/classes/placement.ts';
import { IDLE_MS } from '../../../../node/llc/classes/plan.ts';
import { ResctrlError } from '../../../../node/llc/resctrl/port.ts';
import { FakeClock, settled } from '../../../support/fake-clock.ts';
import { silentLogger as logger } from '../../../support/silent-logger.ts';
import { asking, guaranteed, SENSITIVE } from './classes-rig.ts';

const GROUP = { class: 'guaranteed', key: 'k', name: 'g', state: 'intact', masks: new Map() } as const;

function setUp({ exclusive = 0, room = 10, shared = 8, runOn = 9 } = {}) {
  const unowned = { exclusiveWays: () => exclusive, roomIn: () => room, sharedWays: () => shared };
  let locks = 0;
  const monitor = {
    mount: { unowned, leases: [{ domain: runOn }, { domain: 9 }] } as object | null,
    alone: async () => void locks++,
  };
  const topology = { domains: [{ id: 0, ways: 12 }] };
  const classes = new CacheClasses({ emulated: false }, {
    monitor: () => monitor,
    clock: new FakeClock(),
    topology,
  } as never);
  const locksOf = (act: () => unknown) => {
    locks = 0;
    act();
    return locks;
  };
  return { classes, monitor, locksOf };
}

test('a guaranteed call rewrites masks only if its class could get more, or has less than best effort', async () => {
  for (const [title, mount, tenants, need, expected] of [
    ['its need fits exactly', { exclusive: 4 }, 'ab', 4, 0],
    ['its claim grows', { exclusive: 5 }, 'a', 5, 1],
    ['its claim grows beyond the room', { exclusive: 5, room: 5 }, 'a', 5, 0],
    ['another class may have spare ways', {}, 'ab', 4, 1],
    ['no other class has ways', {}, 'a', 4, 0],
    ['it has fewer ways than are shared', { exclusive: 2 }, 'a', 4, 1],
    ['it has as many as are shared', { exclusive: 2, shared: 2 }, 'a', 4, 0],
  ] as const) {
    const { classes, locksOf } = setUp(mount);
    const call = (tenant: string, ways: number) => {
      const occupant = { mostWays: 99 };
      const { claim } = classes.claim(new Member(guaranteed(ways, tenant), classes), occupant);
      claim.start(occupant);
      claim.end(occupant);
    };
    for (const tenant of tenants) call(tenant, 4);
    await settled();
    assert.equal(
      locksOf(() => call('a', need)),
      expected,
      title,
    );
  }
});

test('a claim that equals the need waits for no write if it is met, and asks other classes for ways if not', async () => {
  for (const [exclusive, expected] of [
    [4, false],
    [0, true],
  ] as const) {
    const { classes } = setUp({ exclusive });
    const occupant = { mostWays: 4 };
    const claim = (tenant: string) => classes.claim(new Member(guaranteed(4, tenant), classes), occupant);
    claim('a');
    await settled();
    const { written: ofOther } = claim('b');
    const { written } = claim('a');
    assert.deepEqual([written !== null, written === ofOther], [expected, false]);
  }
});

test('the first call after a pause takes the lock only beside a run, or for a guarantee without a group', () => {
  for (const [request, home, runOn, expected] of [
    [asking(), null, 9, [0, 0]],
    [asking(), null, 0, [1, 0]],
    [guaranteed(2), GROUP, 9, [0, 0]],
    [guaranteed(2), { ...GROUP, state: 'removed' }, 9, [1, 1]],
    [guaranteed(2), { ...GROUP, class: 'sensitive' }, 9, [1, 1]],
  ] as const) {
    const { classes, locksOf } = setUp({ runOn });
    const wake = () => locksOf(() => classes.wake(Object.assign(new Member(request, classes), { home })));
    assert.deepEqual([wake(), wake()], expected);
  }
});

test('only an update that changes the class takes the lock', () => {
  const { classes, locksOf } = setUp();
  const member = new Member(asking(), classes);
  const updates = [
    asking(),
    asking({ curve: SENSITIVE }),
    guaranteed(2),
    guaranteed(3),
    guaranteed(3, 'other'),
  ];
  assert.deepEqual(
    updates.map((each) => locksOf(() => member.update(each))),
    [0, 1, 1, 0, 1],
  );
});

test('without a mount, a guaranteed call starts at once as unenforced, and its function idles after it', async () => {
  const { classes, monitor } = setUp();
  monitor.mount = null;
  const member = new Member(guaranteed(2), classes);
  const span = member.beginCall();
  assert.ok(!(span instanceof Promise));
  const isActiveAt = (periods: number) => {
    member.age(periods * IDLE_MS);
    return member.isActive;
  };
  assert.deepEqual([1, 2].map(isActiveAt), [true, true]);
  assert.deepEqual([span.end().enforcement, member.room, isActiveAt(3)], ['unenforced', null, true]);
  (await member.beginCall()).end();
  assert.deepEqual([4, 4.9, 5].map(isActiveAt), [true, true, false]);
});

test('two allocations are the same only if every field is', () => {
  const cache = { class: 'shared', ways: 2, mask: 3, enforcement: 'shared', sharers: 1 } as const;
  assert.ok(isSameCache(cache, { ...cache }));
  for (const key of Object.keys(cache)) assert.ok(!isSameCache(cache, { ...cache, [key]: 0 }), key);
});

test('calls wait for the latest write, and a claim outlasts its call by two rounds', async () => {
  const [calls, later, occupant] = [new DomainCalls(), Promise.withResolvers<void>(), { mostWays: 9 }];
  const [first, second] = [calls.waitFor(Promise.resolve()), calls.waitFor(later.promise)];
  await first;
  assert.equal(calls.written, second);
  later.resolve();
  await second;
  assert.equal(calls.written, null);
  calls.claimOf('a').arrive(occupant, 2);
  calls.claimOf('a').end(occupant);
  const hasCallsLater = () => {
    calls.age(0);
    return calls.hasCalls;
  };
  assert.deepEqual([hasCallsLater(), hasCallsLater()], [true, false]);
  calls.claimOf('limited').arrive({ mostWays: 0 }, 2);
  assert.deepEqual([hasCallsLater(), hasCallsLater()], [true, true]);
});

test('after a shortage of CLOSIDs, only guaranteed groups are created for 30 rounds', async () => {
  const tried: string[] = [];
  const mkdir = async (name: string) => {
    tried.push(name);
    throw new ResctrlError('ENOSPC', 'mkdir', null);
  };
  const groups = new ClassGroups({
    fs: { mkdir },
    logger,
    names: { ofClass: String, ofGuarantee: String },
  } as never);
  await groups.create('sensitive');
  await groups.create('guaranteed', 'red');
  for (let round = 0; round < 29; round++) await groups.verify();
  await groups.create('sensitive');
  await groups.verify();
  await groups.create('streaming');
  assert.deepEqual(
    [tried, groups.all, await groups.releaseOne([])],
    [['sensitive', 'red', 'streaming'], [], false],
  );
});

test('a child outside the group counts as a stray only once its parent has been there for a round', async () => {
  const inside = new Set([1, 3]);
  const parts = {
    fs: {
      read: async () => [...inside].map((pid) => `${pid}\n`).join(''),
      write: async (_path: string, text: string) => void inside.add(Number(text)),
    },
    threadsOf: async (pid: number) => (pid === 4 ? [] : [pid]),
    listFamilies: async () => (pid: number) => (pid === 1 ? [1, 2] : [pid]),
  };
  const monitor = { alone: (work: (mount: object) => unknown) => work({ forget: () => {} }) };
  const classes = new CacheClasses({ emulated: false }, { ...parts, monitor: () => monitor } as never);
  const memberOf = (...pids: number[]) =>
    Object.assign(new Member(asking(), classes), { home: GROUP, pids: new Set(pids) });
  const [parent, other] = [memberOf(), memberOf(3, 4)];
  const strays = async () => {
    await findStrays([parent, other], parts as never);
    return [parent.hasStrays, other.hasStrays];
  };
  await parent.enter(1);
  assert.deepEqual([await strays(), [...other.pids]], [[false, false], [3]]);
  parent.leave(99);
  assert.deepEqual(await strays(), [true, false]);
  assert.deepEqual([await moveFamilies(parent, parts as never), inside.has(2)], [true, true]);
});

test('only the curves of best-effort functions divide the shared ways', () => {
  const calls = new DomainCalls();
  for (const request of [asking(), asking({ curve: SENSITIVE }), { ...guaranteed(2), curve: SENSITIVE }])
    calls.active.add(new Member(request, setUp().classes));
  assert.deepEqual(calls.curves, [SENSITIVE]);
});

test('a call loses its guarantee if its function changes class, and reports its weakest isolation', async () => {
  const own = { class: 'guaranteed', ways: 2, mask: 3, enforcement: 'enforced' };
  let cache = own;
  const claim = { start() {}, end() {} };
  const host = {
    ...{ wake: () => null, claim: () => ({ claim, written: null }), onStart() {}, apply() {} },
    cacheOf: () => cache,
  };
  const member = new Member(guaranteed(2), host as never);
  const unclaimed = { ...own, class: 'shared', enforcement: 'shared' };
  const claimed = await member.beginCall();
  await member.update(asking());
  assert.deepEqual([claimed.end(), member.current], [unclaimed, unclaimed]);
  const later = await member.beginCall();
  cache = { ...unclaimed, enforcement: 'unenforced' };
  member.refresh();
  assert.deepEqual(later.end(), cache);
});
