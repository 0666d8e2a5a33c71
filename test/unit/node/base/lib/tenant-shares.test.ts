/** The rules by which tenants share a limit. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  selectByWeight,
  TenantLru,
  TenantMutex,
  TenantPool,
  TenantSlots,
} from '../../../../../node/base/lib/tenant-shares.ts';
import { settled } from '../../../../support/fake-clock.ts';

test('a tenant alone fills the limit of a pool, and the others get the reserve', () => {
  const pool = new TenantPool(96);
  const fill = (tenant: string) => {
    const left = pool.remaining(tenant);
    pool.add(tenant, left);
    return left;
  };
  assert.deepEqual(['a', 'a', 'a-b', 'c'].map(fill), [96, 0, 24, 6]);
  assert.ok(pool.remaining('a') < 0);
  pool.add('a', -96);
  pool.add('a-b', -24);
  assert.equal(pool.remaining('c'), 90);
});

test('the largest tenant loses its least recently used entry', () => {
  const evicted: number[] = [];
  const lru = new TenantLru<number, number>(4, (value) => evicted.push(value));
  for (const [key, tenant] of ['a', 'b.x', 'b.y', 'b.z'].entries()) lru.set(tenant, key, key);
  assert.deepEqual([lru.get(1), lru.peek(2)], [1, 2]);
  lru.set('b.z', 3, 30);
  assert.deepEqual(evicted, []);
  lru.set('c', 4, 4);
  assert.deepEqual([evicted, lru.keys(), lru.values()], [[2], [0, 1, 3, 4], [0, 1, 30, 4]]);
});

test('the choice between equally large tenants does not depend on which came first', () => {
  for (const tenants of ['abc', 'bac']) {
    const lru = new TenantLru<string, true>(2);
    for (const tenant of tenants) lru.set(tenant, tenant, true);
    assert.deepEqual(lru.keys(), ['b', 'c']);
  }
});

test('tenants take turns at a mutex, one task at a time', async () => {
  const mutex = new TenantMutex();
  let order = '';
  const take = (tenant: string) =>
    mutex.take(tenant, async () => {
      order += `(${tenant}`;
      await Promise.resolve();
      order += ')';
    });
  await Promise.all(['a.x', 'a.y', 'a.z', 'b', 'b'].map(take));
  assert.equal(order, '(a.x)(b)(a.y)(b)(a.z)');
});

test('with sizes, the tenant with the most bytes loses as many entries as needed', () => {
  const lru = new TenantLru<number, true>(11);
  for (const key of [1, 2, 3, 4]) lru.set('a', key, true);
  for (const key of [5, 6, 7]) lru.set('b', key, true, key === 7 ? 3 : 2);
  lru.set('c', 8, true, 4);
  lru.set('c', 9, true, 12);
  assert.deepEqual(lru.keys(), [1, 2, 3, 4, 7, 8]);
});

test('sub-tenants leave something to each other, and together leave half of the reserve', () => {
  const pool = new TenantPool(96);
  const taken = ['a.u', 'a.v', 'a.w', 'a.x', 'a.y', 'b'].map((tenant) => {
    const left = pool.remaining(tenant);
    pool.add(tenant, left);
    return left;
  });
  assert.deepEqual(taken, [96, 12, 3, 1, 0, 12]);
});

test('a selection follows the weights of top-level tenants, and passes on unused places', () => {
  const items = ['a.1', 'a.2', 'a.3', 'a.4', 'b.1', 'b.2', 'b.3', 'b.4', 'b.5', 'c.1'];
  const selected = selectByWeight(items, 7, (item) => item, { weightOf: (name) => (name === 'b' ? 2 : 1) });
  assert.equal(selected.sort().join(' '), 'a.1 a.2 b.1 b.2 b.3 b.4 c.1');
});

function someSlots(count: number) {
  const slots = new TenantSlots(count);
  const running: { tenant: string; fail: () => void }[] = [];
  /** Returns how many of the tasks start. */
  const flood = async (tenant: string, tasks = 40) => {
    const before = running.length;
    for (let at = 0; at < tasks; at++)
      slots.take(tenant, () => new Promise((_, fail) => running.push({ tenant, fail }))).catch(() => {});
    await settled();
    return running.length - before;
  };
  return { running, flood };
}

test('two sub-tenants leave slots to a third, and all stay within those of their parent', async () => {
  const { flood } = someSlots(16);
  const started = [];
  for (const tenant of ['a.x', 'a.y', 'a.z', 'a', 'a.w', 'b.x.y', 'c']) started.push(await flood(tenant));
  assert.deepEqual(started, [8, 4, 2, 2, 0, 4, 16]);
});

test('waiting tenants take turns at a slot, which a failed task frees too', async () => {
  const { running, flood } = someSlots(1);
  await flood('a', 4);
  await flood('a.x', 1);
  for (const { fail } of running) {
    fail();
    await settled();
  }
  assert.deepEqual([running.map(({ tenant }) => tenant).join(' '), await flood('a')], ['a a a.x a a', 1]);
});

test('what a sub-tenant takes of the reserve does not shrink its own share', () => {
  const pool = new TenantPool(100);
  pool.add('acme.a', 100);
  assert.equal(pool.remaining('acme.b'), 12);
  pool.add('acme.b', 8);
  assert.equal(pool.remaining('acme.b'), 4);
});
