/** Sites with fake processes on four LLC domains of two CPUs, and an emulated resctrl with 12 ways. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SiteSet } from '../../../../../node/calls/host/site-set.ts';
import { UnenforcedPartitions } from '../../../../../node/llc/partitions/unenforced.ts';
import { CoRunnerTracker } from '../../../../../node/worker/co-runners.ts';
import { ProcessPool } from '../../../../../node/worker/handlers/process-pool.ts';
import type { Executor } from '../../../../../node/worker/process/executor.ts';
import type { Dispatch } from '../../../../../protocols/schema/attempt.ts';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import { unexpected } from '../../../../support/builders/calls.ts';
import { anInstance } from '../../../../support/builders/workloads.ts';
import { settled } from '../../../../support/fake-clock.ts';
import { FakeResident } from '../../../../support/fake-resident.ts';
import { Rig } from '../../llc/partitions-rig.ts';
import { FakeExecutor } from '../../worker/fakes.ts';

const DOMAINS = [0, 1, 2, 3].map((id) => ({ id, cpus: [2 * id, 2 * id + 1], ways: 12, wayBytes: 1024 ** 2 }));

async function setUp(domains = DOMAINS, hasResctrl = true) {
  const rig = new Rig({ machine: { domains: DOMAINS } });
  const { clock } = rig;
  /** The calls in progress, by request id. */
  const running = new Map<string, { cpus: readonly number[]; finish: () => void }>();
  const launchResident: Executor['launchResident'] = async (order, ...rest) => {
    const process = new FakeResident(order, ...rest);
    await order.enter?.(rig.processes.fork());
    process.onCall = (id) =>
      void running.set(id, { cpus: order.cpus, finish: () => process.write(id, 'value', '1') });
    process.write('-', 'ready');
    return succeed(process);
  };
  let ids = 0;
  const random = { next: () => 0, id: () => `${++ids}` };
  const executor = Object.assign(new FakeExecutor(), { launchResident });
  const sites = new SiteSet({
    clock,
    topology: { domains },
    coRunners: new CoRunnerTracker(clock),
    pool: new ProcessPool({ executor, clock, random }),
    partitions: hasResctrl
      ? await rig.node('node-a', rig.fs)
      : new UnenforcedPartitions({ reason: 'a test' }, { topology: { domains } }),
  });
  sites.start();
  const pass = async () => {
    for (let turn = 0; turn < 5; turn++) {
      await settled();
      clock.advance(10);
    }
  };
  const open = (taskId: string, order: Partial<Dispatch> = {}, budget = {}, where = sites.domainsLike(0)) => {
    const ignore = () => undefined;
    const site = sites.open(
      {
        onLog: ignore,
        onUnfit: ignore,
        onCondition: async () => false,
        onShrunk: ignore,
        sizeOf: () => null,
        passTo: unexpected,
      },
      where,
    );
    site.setBudget({
      processes: 8,
      busy: 8,
      loaded: 0,
      concurrency: 1,
      mostWays: Number.POSITIVE_INFINITY,
      ...budget,
    });
    site.setWorkload(anInstance({ taskId, domain: 0, timeLimitMs: 600_000, ...order }));
    /** Starts a call. `domain` is undefined if it has to wait. */
    const begin = async () => {
      const requestId = random.id();
      const result = site.call({ requestId, event: Buffer.from('1') });
      await pass();
      const end = async () => {
        running.get(requestId)?.finish();
        const ended = await result;
        return ended.type === 'value' ? ended.cache : assert.fail(ended.type);
      };
      return { domain: DOMAINS.find(({ cpus }) => `${cpus}` === `${running.get(requestId)?.cpus}`)?.id, end };
    };
    return { site, begin, homes: () => site.processes().map(({ domain }) => domain) };
  };
  return { sites, open, [Symbol.asyncDispose]: () => sites.stop().then(() => rig[Symbol.asyncDispose]()) };
}

test('the calls of different functions with the same home domain share all domains evenly', async () => {
  await using node = await setUp();
  const domains = [];
  for (const name of 'abcdefgh') domains.push((await node.open(name).begin()).domain);
  assert.deepEqual(domains, [0, 1, 2, 3, 0, 1, 2, 3]);
});

test('a quiet function keeps one process, and a busy one uses every domain within one budget', async () => {
  await using node = await setUp();
  const { begin, homes } = node.open('f', {}, { processes: 6, busy: 6 });
  for (let count = 0; count < 5; count++) await (await begin()).end();
  assert.deepEqual(homes(), [0]);
  const domains = [];
  for (let count = 0; count < 7; count++) domains.push((await begin()).domain);
  assert.deepEqual(domains, [0, 1, 2, 3, 0, 1, undefined]);
});

test('a call goes to the idle process whose domain other functions leave free', async () => {
  await using node = await setUp();
  const { begin } = node.open('f');
  const first = await begin();
  const second = await begin();
  await second.end();
  await first.end();
  const pinned = node.open('g', {}, {}, [0]);
  assert.deepEqual([(await pinned.begin()).domain, (await pinned.begin()).domain], [0, 0]);
  assert.equal((await begin()).domain, 1);
});

test('a guaranteed call does not wait for a better domain, but the next one finds a process there', async () => {
  await using node = await setUp();
  const f = node.open('f', { guaranteedWays: 6 });
  assert.equal((await (await f.begin()).end())?.class, 'guaranteed');
  await node.open('g', { guaranteedWays: 6 }, {}, [0]).begin();
  const crowded = await f.begin();
  assert.deepEqual([crowded.domain, (await crowded.end())?.class, f.homes()], [0, 'shared', [0, 1]]);
  const next = await f.begin();
  assert.deepEqual([next.domain, (await next.end())?.class], [1, 'guaranteed']);
});

test("guaranteed calls have no more exclusive ways on all domains together than their tenant's limit", async () => {
  await using node = await setUp();
  const { begin } = node.open('f', { guaranteedWays: 4 }, { mostWays: 9 });
  const calls = [await begin(), await begin(), await begin()];
  const caches = [];
  for (const { end } of calls) caches.push(await end());
  assert.deepEqual(
    caches.map((cache) => `${cache?.class} ${cache?.ways}`),
    ['guaranteed 4', 'guaranteed 4', 'shared 12'],
  );
});

test('a guaranteed call gets more extra ways from an observed curve than from the same measured one', async () => {
  const policy = {
    guaranteedWays: 2,
    maxSlowdown: 1.1,
    slowdowns: [1.5, 1.05, 1.015, 1.01, 1.008, 1.002, 1],
  };
  for (const [basis, ways] of [
    [{}, 4],
    [{ isCurveObserved: true }, 7],
  ] as const) {
    await using node = await setUp();
    const { end } = await node.open('f', { ...policy, ...basis }).begin();
    assert.equal((await end())?.ways, ways);
  }
});

test('without resctrl, streaming calls crowd together rather than join a call with a slowdown target', async () => {
  for (const [limit, expected] of [
    [{ guaranteedWays: 4 }, [1, 1, 1]],
    [{}, [1, 1, 0]],
  ] as const) {
    await using node = await setUp(DOMAINS.slice(0, 2), false);
    const sensitive = await node.open('f', { slowdowns: [1.5, 1], ...limit }).begin();
    const domains = [];
    for (const name of 'ghi')
      domains.push((await node.open(name, { bandwidthBytesPerSecond: 4e9 }).begin()).domain);
    assert.deepEqual([sensitive.domain, domains], [0, expected]);
    assert.equal((await sensitive.end())?.enforcement, 'unenforced');
  }
});

test('a site spreads only over domains with the cache that its prediction is for', async () => {
  await using node = await setUp(DOMAINS.map((each) => (each.id === 1 ? { ...each, wayBytes: 1 } : each)));
  assert.deepEqual(
    [0, 1, 9].map((id) => node.sites.domainsLike(id)),
    [[0, 2, 3], [1], [9]],
  );
});
