/** Tenants share the cluster among their workers by weight. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { shareOut } from '../../../../../../node/master/budgets/workers/shares.ts';
import { placeOrder } from '../../../../../../node/master/budgets/workers/spread.ts';
import { IDS, version, workerCluster } from './fixture.ts';

const greedy = (tenant: string, needs: object = { cpus: 0.25 }) =>
  version(tenant, { scale: { a: 20, b: 20, c: 20, d: 20 } }, { tenant, needs });
const modest = (needs: object) => version('zoo', { scale: { worker: 1 } }, { tenant: 'zoo', needs });
const countsOf = (listed: string, ...ids: string[]) =>
  ids.map((id) => listed.split(' ').filter((each) => each.startsWith(`${id}@`)).length);

test("many process types do not stop another tenant's only worker", async () => {
  for (const [cpus, expected] of [
    [0.25, 3],
    [1, 0],
  ]) {
    const { after, deploy, tenant, launched } = workerCluster([modest({ cpus })], 1);
    await after(1);
    tenant('acme');
    deploy(greedy('acme'));
    assert.deepEqual(countsOf(await after(15), 'zoo', 'acme'), [1, expected]);
    assert.notEqual(launched[0]?.process.state, 'ended');
  }
});

test('tenants share by weight, and sub-tenants earn no more', async () => {
  const { after, tenant } = workerCluster([greedy('acme.x'), greedy('acme.y'), greedy('zoo')]);
  assert.deepEqual(countsOf(await after(2), 'acme.x', 'acme.y', 'zoo'), [5, 5, 10]);
  tenant('zoo', {}, 4);
  assert.deepEqual(countsOf(await after(3), 'acme.x', 'acme.y', 'zoo'), [2, 2, 16]);
});

test("a large worker gets a place among another tenant's small ones", async () => {
  const { after, deploy, tenant } = workerCluster([greedy('acme')]);
  assert.deepEqual(countsOf(await after(25), 'acme'), [20]);
  tenant('zoo');
  deploy(modest({ cpus: 2 }));
  assert.deepEqual(countsOf(await after(60), 'zoo', 'acme'), [1, 12]);
});

test('reserved memory is shared too', async () => {
  const { after, deploy, tenant, statusCache } = workerCluster([], 1);
  const needs = {
    cpus: 0.05,
    memoryBytes: Math.floor((statusCache.get(IDS.a)?.notice.memoryBytes ?? 0) / 5),
  };
  for (const [name, expected] of [
    ['acme', [4, 0]],
    ['zoo', [2, 2]],
  ] as const) {
    tenant(name);
    deploy(greedy(name, needs));
    assert.deepEqual(countsOf(await after(3), 'acme', 'zoo'), expected);
  }
});

test('process types share a limit in turns', () => {
  const limits = [{ name: 'quota', capacity: 5, each: 1, spare: 1 }];
  const claim = (name: string, count: number) => ({
    path: [{ name, weight: 1 }],
    count,
    size: 1,
    isIncumbent: false,
    limits,
  });
  assert.deepEqual(
    [...shareOut([claim('many', 9), claim('few', 1), claim('none', 0)]).values()],
    [
      { count: 3, limit: 'quota' },
      { count: 1, limit: null },
      { count: 0, limit: null },
    ],
  );
});

test('a place leaves a whole CPU, then spreads the type, then avoids nodes with more workers than CPUs', () => {
  const a = { node: 'a', domain: 0, cpus: 2 };
  const b = { ...a, node: 'b' };
  const better = (cpus: number, ...placed: [typeof a, string, number][]) => {
    const others = placed.map(([place, key, cpus]) => ({ ...place, key, cpus }));
    return ['a', 'neither', 'b'][
      1 + Math.sign(placeOrder({ key: 'own', cpus }, { domains: [a, b], others, gap: 1 })(a, b))
    ];
  };
  assert.equal(better(0.5, [a, 'own', 1.5], [b, 'x', 1]), 'a');
  assert.equal(better(0.5, [a, 'own', 1], [b, 'x', 1]), 'b');
  assert.equal(better(0, [a, 'own', 0], [b, 'x', 0], [b, 'y', 0]), 'b');
  assert.equal(better(0, [b, 'x', 0], [b, 'y', 0]), 'a');
  assert.equal(better(0, [b, 'x', 0]), 'neither');
});

test("a worker that fits on no node stops none of another tenant's", async () => {
  const { after } = workerCluster([greedy('acme', { cpus: 1 }), modest({ cpus: 2.5 })]);
  assert.deepEqual(countsOf(await after(3), 'acme', 'zoo'), [5, 0]);
});

test('a small --cpus earns no larger share of the memory', async () => {
  const memoryBytes = 9 * 2 ** 30;
  const { after } = workerCluster(
    [greedy('acme', { cpus: 0.05, memoryBytes }), greedy('zoo', { cpus: 0.2, memoryBytes })],
    1,
  );
  assert.deepEqual(countsOf(await after(3), 'acme', 'zoo'), [3, 3]);
});
