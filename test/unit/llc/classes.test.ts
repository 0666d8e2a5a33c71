import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { classOf, divideClasses, IDLE_MS } from '../../../node/llc/classes/plan.ts';
import { UnenforcedPartitions } from '../../../node/llc/partitions/unenforced.ts';
import { settled } from '../../support/fake-clock.ts';
import {
  asking,
  call,
  FLAT,
  groupWith,
  guaranteed,
  host,
  idle,
  maskOf,
  observed,
  SENSITIVE,
  STREAMING,
} from './classes-rig.ts';
import { freeWaysOf, Rig, take } from './partitions-rig.ts';

const ALL = { class: 'shared', ways: 12, mask: 0xfff, enforcement: 'shared' };
const UNENFORCED = { class: 'shared', ways: 12, mask: null, enforcement: 'unenforced' };
const OWN_FOUR = { class: 'guaranteed', ways: 4, mask: 0xf, enforcement: 'enforced' };
const bestEffort = (ways: number) => ({ ways, yields: { wanted: ways, waiting: 0 } });

describe('class decisions', () => {
  test("a function's cache class depends only on its own slowdown curve", () => {
    const curves = [null, FLAT, STREAMING, SENSITIVE, { ...SENSITIVE, waiting: 0.8 }];
    assert.deepEqual(curves.map(classOf), ['shared', 'shared', 'streaming', 'sensitive', 'sensitive']);
  });

  test('streaming functions get the cache ways farthest from the ways reserved for the system', () => {
    const all = { start: 0, count: 12 };
    const divide = (start: number, minBits = 1) =>
      divideClasses(all, { minBits, reserve: { start, count: 2 } }, [STREAMING, SENSITIVE]);
    assert.deepEqual(divide(10), {
      shared: all,
      streaming: { start: 0, count: 2 },
      sensitive: { start: 2, count: 10 },
    });
    assert.deepEqual(divide(0, 3), {
      shared: all,
      streaming: { start: 9, count: 3 },
      sensitive: { start: 0, count: 9 },
    });
  });
});

describe('best-effort classes', () => {
  for (const closids of [16, 4]) {
    test(`classes serve 60 functions with ${closids} CLOSIDs, with no allocated ways or I/O per call`, async () => {
      await using rig = new Rig({ machine: { closids } });
      const node = await rig.node('node-a', rig.fs);
      const before = node.view();
      const kinds = [
        { curve: null, cache: ALL },
        { curve: STREAMING, cache: { ...ALL, class: 'streaming', ways: 2, mask: 0x3 } },
        { curve: SENSITIVE, cache: { ...ALL, class: 'sensitive', ways: 10, mask: 0xffc } },
      ];
      const all = [];
      for (const { curve, cache } of Array.from({ length: 20 }, () => kinds).flat())
        all.push({ ...(await host(rig, node, asking({ curve }))), cache });
      for (const each of all) await call(each);
      await node.maintain();
      for (const { member, pid, cache } of all) {
        const span = member.beginCall();
        assert.ok(!(span instanceof Promise));
        assert.deepEqual(span.end(), cache);
        assert.equal(await maskOf(rig, pid), cache.mask);
      }
      assert.deepEqual(node.view(), before);
      for (const { member } of all) await member.close();
      assert.deepEqual(await rig.groups(), []);
    });
  }

  test('best-effort cache classes give their CLOSIDs to partitions, and get the CLOSIDs back later', async () => {
    await using rig = new Rig({ machine: { closids: 4 } });
    const node = await rig.node('node-a', rig.fs);
    const streaming = await host(rig, node, asking({ curve: STREAMING }));
    await host(rig, node, asking({ curve: SENSITIVE }));
    const exclusive = { exclusive: true };
    const leases = [
      await take(rig, node, exclusive),
      await take(rig, node, exclusive),
      await take(rig, node, { sensitive: false }),
    ];
    assert.deepEqual(
      leases.map(({ hold }) => hold),
      ['partition', 'partition', 'pool'],
    );
    assert.deepEqual(await call(streaming), { ...ALL, ways: 8, mask: 0xff0 });
    assert.equal(await maskOf(rig, streaming.pid), 0xff0);
    for (const lease of leases) await node.release(lease);
    await node.maintain();
    assert.equal(streaming.member.cache.class, 'shared', 'not at once');
    for (let round = 0; round < 30; round++) await node.maintain();
    assert.equal((await call(streaming)).class, 'streaming');
    assert.equal(await maskOf(rig, streaming.pid), 0x3);
  });

  test('a cache class shrinks for a run without moving threads, and a call reports its smallest size', async () => {
    await using rig = new Rig();
    const moves: string[] = [];
    const node = await rig.node(
      'node-a',
      observed(rig, (path) => void (path.endsWith('tasks') && moves.push(path))),
    );
    const sensitive = await host(rig, node, asking({ curve: SENSITIVE }));
    moves.length = 0;
    const span = await sensitive.member.beginCall();
    const lease = await take(rig, node, { ways: 7 });
    assert.equal(await maskOf(rig, sensitive.pid), 0xf80);
    await node.release(lease);
    assert.deepEqual(span.end(), { ...ALL, class: 'sensitive', ways: 5, mask: 0xf80 });
    assert.equal((await call(sensitive)).ways, 12);
    assert.deepEqual(moves, []);
  });

  test('best-effort functions share the cache ways of best-effort runs only while being called', async () => {
    await using rig = new Rig();
    const node = await rig.node('node-a', rig.fs);
    const shared = await host(rig, node);
    const batch = await take(rig, node, bestEffort(10));
    await node.enter(batch, rig.processes.fork());
    await node.maintain();
    assert.deepEqual([batch.recorded.enforcement, await rig.mask('')], ['enforced', 0xc00]);
    assert.deepEqual(await call(shared), ALL);
    assert.deepEqual([batch.enforcement, await maskOf(rig, shared.pid)], ['shared', 0xfff]);
    await idle(rig, node);
    assert.deepEqual(
      [batch.enforcement, batch.recorded.enforcement, await rig.mask('')],
      ['enforced', 'shared', 0xc00],
    );
  });

  test('simultaneous first calls to best-effort functions all wait until the cache masks are written', async () => {
    await using rig = new Rig();
    const node = await rig.node('node-a', rig.fs);
    const functions = [await host(rig, node), await host(rig, node)];
    await take(rig, node, bestEffort(10));
    assert.deepEqual(await Promise.all(functions.map(call)), [ALL, ALL]);
  });

  test('best-effort functions take the free cache ways that a run borrowed, but not its guaranteed ways', async () => {
    await using rig = new Rig();
    const node = await rig.node('node-a', rig.fs);
    const shared = await host(rig, node);
    const run = await take(rig, node, { ways: 2, slowdowns: SENSITIVE.slowdowns });
    await node.maintain();
    assert.deepEqual([run.mask, await rig.mask('')], [0xff, 0xf00]);
    assert.equal((await call(shared)).mask, 0xffc);
    assert.deepEqual([run.mask, run.enforcement], [0x3, 'enforced']);
  });

  test("partitions are moved if best-effort functions would get only the system's reserved cache ways", async () => {
    await using rig = new Rig();
    const node = await rig.node('node-a', rig.fs);
    const shared = await host(rig, node);
    const [first, second] = [await take(rig, node, { ways: 2 }), await take(rig, node, { ways: 8 })];
    assert.equal((await call(shared)).mask, 0xc00, 'all other ways are owned');
    await node.release(first);
    assert.deepEqual([second.mask, (await call(shared)).mask], [0xff, 0xf00]);
  });

  test('the shared cache class gets its own resctrl group if the operator has narrowed the root group', async () => {
    await using rig = new Rig();
    await rig.fs.write('schemata', 'L3:0=c00\n');
    const node = await rig.node('node-a', rig.fs);
    const shared = await host(rig, node);
    assert.deepEqual(await call(shared), ALL);
    assert.deepEqual([await maskOf(rig, shared.pid), await rig.mask('')], [0xfff, 0xc00]);
  });

  test('a second node on the machine does not narrow the cache classes while it has no partitions', async () => {
    await using rig = new Rig();
    const [a, b] = [await rig.node('node-a', rig.fs), await rig.node('node-b', rig.fs)];
    await take(rig, a, { ways: 2 });
    await take(rig, a, bestEffort(8));
    await call(await host(rig, a));
    await b.maintain();
    assert.equal(await rig.mask(''), 0xffc);
  });

  test('best-effort cache classes do not use the cache ways of another node on the same machine', async () => {
    await using rig = new Rig();
    const [a, b] = [await rig.node('node-a', rig.fs), await rig.node('node-b', rig.fs)];
    const sensitive = await host(rig, a, asking({ curve: SENSITIVE }));
    assert.equal((await take(rig, b, { ways: 4 })).mask, 0xf);
    await a.maintain();
    assert.deepEqual([(await call(sensitive)).mask, await maskOf(rig, sensitive.pid)], [0xff0, 0xff0]);
  });
});

describe('a guarantee', () => {
  const leasesOf = (node: Pick<UnenforcedPartitions, 'view'>) =>
    node.view().domains[0]?.leases.map(({ runId, ways, sensitive }) => [runId, ways, sensitive]);

  test('an idle function shares its guaranteed cache ways, and takes them back before its next call', async () => {
    await using rig = new Rig();
    const node = await rig.node('node-a', rig.fs);
    const [own, shared] = [await host(rig, node, guaranteed(4)), await host(rig, node)];
    const long = await own.member.beginCall();
    await idle(rig, node, 2 * IDLE_MS);
    assert.deepEqual(long.end(), OWN_FOUR, 'it is not idle during a call');
    await idle(rig, node, IDLE_MS - 1);
    assert.equal((await call(shared)).mask, 0xff0);
    await idle(rig, node, 1);
    assert.deepEqual(await call(shared), ALL);
    assert.deepEqual([leasesOf(node), freeWaysOf(node, 0)], [[['guarantee', 4, true]], 6]);
    const spans = [own.member.beginCall(), own.member.beginCall()];
    await spans[1];
    assert.deepEqual([await rig.mask(''), await maskOf(rig, own.pid)], [0xff0, 0xf]);
    for (const span of spans) assert.deepEqual((await span).end(), OWN_FOUR);
    assert.ok(!(own.member.beginCall() instanceof Promise));
    await own.member.close();
    assert.deepEqual([leasesOf(node), await rig.groups(), await rig.mask('')], [[], [], 0xfff]);
  });

  test('a call is reported as sharing the cache if its guaranteed ways cannot be taken back in time', async () => {
    await using rig = new Rig();
    const node = await rig.node('node-a', rig.fs);
    const own = await host(rig, node, guaranteed(4));
    const lock = Promise.withResolvers<void>();
    const held = rig.fs.locked(() => lock.promise);
    assert.deepEqual(await rig.drive(call(own)), { ...OWN_FOUR, class: 'shared', enforcement: 'shared' });
    lock.resolve();
    await held;
    await node.maintain();
    assert.deepEqual(await call(own), OWN_FOUR);
  });

  test("a function's guaranteed cache ways are resized beside another partition without moving threads", async () => {
    await using rig = new Rig();
    const moves: string[] = [];
    const node = await rig.node(
      'node-a',
      observed(rig, (path) => void (path.endsWith('tasks') && moves.push(path))),
    );
    const own = await host(rig, node, guaranteed(4));
    const run = await take(rig, node, { ways: 3 });
    moves.length = 0;
    for (const [asked, got] of [
      [6, 6],
      [9, 6],
      [2, 2],
    ] as const) {
      await own.member.update(guaranteed(asked, `g${asked}`));
      const { ways, mask, enforcement } = await call(own);
      assert.deepEqual([ways, mask, enforcement], [got, await maskOf(rig, own.pid), 'enforced']);
      assert.equal((mask ?? 0) & ((await rig.mask(run.group ?? '')) | (await rig.mask(''))), 0);
      assert.deepEqual([leasesOf(node)?.[0], freeWaysOf(node, 0)], [[`g${asked}`, got, true], 7 - got]);
    }
    assert.deepEqual(moves, []);
  });

  test('a function shares all unowned cache ways until its guaranteed ways become free', async () => {
    await using rig = new Rig();
    const watchedPids: number[] = [];
    const masks = new Set<number>();
    const look = async () => {
      for (const pid of watchedPids) masks.add(await maskOf(rig, pid));
    };
    const node = await rig.node('node-a', observed(rig, look));
    const run = await take(rig, node, { ways: 3 });
    const own = await host(rig, node, guaranteed(10));
    watchedPids.push(own.pid, rig.processes.fork(rig.processes.fork(own.pid)));
    const early = await own.member.beginCall();
    await node.release(run);
    await node.maintain();
    assert.deepEqual(early.end(), { ...ALL, ways: 9, mask: 0xff8 });
    assert.deepEqual(await call(own), { ...OWN_FOUR, ways: 10, mask: 0x3ff });
    for (const pid of watchedPids) assert.equal(await maskOf(rig, pid), 0x3ff);
    await own.member.update(asking({ curve: SENSITIVE }));
    for (const pid of watchedPids) assert.match(await groupWith(rig, pid), /sensitive$/);
    assert.deepEqual(masks, new Set([0xff8, 0xfff, 0x3ff]));
    assert.deepEqual(leasesOf(node), []);
  });

  test("a process is not moved to its function's guaranteed cache ways while a run uses the process", async () => {
    await using rig = new Rig();
    const node = await rig.node('node-a', rig.fs);
    const own = await host(rig, node);
    const run = await take(rig, node);
    await node.enter(run, own.pid);
    await own.member.update(guaranteed(4));
    assert.equal(await groupWith(rig, own.pid), run.group);
    await own.member.enter?.(own.pid);
    await node.maintain();
    assert.deepEqual([run.recorded.enforcement, (await call(own)).enforcement], ['enforced', 'enforced']);
  });

  test("without resctrl, a function's guaranteed cache ways are accounted for but not enforced", async () => {
    const topology = { domains: [{ id: 0, cpus: [0], ways: 12, wayBytes: 1 }] };
    await using node = new UnenforcedPartitions({ reason: 'a test' }, { topology });
    const member = node.joinClass(guaranteed(4));
    assert.deepEqual(
      [member.enter, member.cache, leasesOf(node)],
      [null, UNENFORCED, [['guarantee', 4, true]]],
    );
    await member.close();
    assert.deepEqual([leasesOf(node), freeWaysOf(node, 0)], [[], 12]);
  });

  test("on the resctrl emulator, a function's guaranteed cache ways are reported as emulated", async () => {
    await using rig = new Rig();
    const node = await rig.node('node-a', rig.fs, { emulated: true });
    assert.deepEqual(await call(await host(rig, node, guaranteed(4))), {
      ...OWN_FOUR,
      enforcement: 'emulated',
    });
    assert.equal((await call(await host(rig, node))).enforcement, 'emulated');
  });
});

describe('after interference', () => {
  const faults: Record<string, (rig: Rig, group: string, child: number) => Promise<void>> = {
    'a changed mask': (rig, group) => rig.fs.write(`${group}/schemata`, 'L3:0=ff\n'),
    'a removed group': (rig, group) => rig.fs.rmdir(group),
    'a moved child': (rig, _, child) => rig.fs.write('tasks', `${child}\n`),
    'an unmount': async (rig) => rig.fs.unmount(),
  };
  for (const [fault, cause] of Object.entries(faults)) {
    test(`after outside interference, calls report unenforced and the class is repaired: ${fault}`, async () => {
      for (const request of [guaranteed(4), asking({ curve: STREAMING })]) {
        await using rig = new Rig();
        const node = await rig.node('node-a', rig.fs);
        const hosted = await host(rig, node, request);
        const child = rig.processes.fork(hosted.pid);
        const before = await call(hosted);
        await node.maintain();
        const span = await hosted.member.beginCall();
        await cause(rig, await groupWith(rig, child), child);
        await node.maintain();
        assert.equal(span.end().enforcement, 'unenforced');
        if (fault === 'an unmount') {
          assert.deepEqual(await call(hosted), UNENFORCED);
          rig.fs.mount();
        }
        await node.maintain();
        assert.deepEqual([await call(hosted), await maskOf(rig, child)], [before, before.mask]);
      }
    });
  }

  test("a call is reported as not isolated if the root group was widened to cover the call's cache ways", async () => {
    await using rig = new Rig();
    const node = await rig.node('node-a', rig.fs);
    const own = await host(rig, node, guaranteed(4));
    const span = await own.member.beginCall();
    await rig.fs.write('schemata', 'L3:0=fff\n');
    await node.maintain();
    assert.deepEqual([span.end().enforcement, await call(own)], ['shared', OWN_FOUR]);
  });

  test('a node that restarts after a crash removes its cache classes and restores the root group', async () => {
    await using rig = new Rig();
    const crashed = await rig.node('node-a', rig.fs);
    for (const request of [guaranteed(4), asking({ curve: STREAMING }), asking({ curve: SENSITIVE })])
      await call(await host(rig, crashed, request));
    await settled();
    assert.deepEqual([(await rig.groups()).length, await rig.mask('')], [3, 0xff0]);
    await rig.node('node-a', rig.fs);
    assert.deepEqual([await rig.groups(), await rig.mask('')], [[], 0xfff]);
  });
});
