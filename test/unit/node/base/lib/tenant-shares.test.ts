/** The rules by which tenants share a limit. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TenantLru, TenantMutex, TenantPool } from '../../../../../node/base/lib/tenant-shares.ts';

test('a tenant alone fills the limit of a pool, sub-tenants add nothing, and the others get the reserve', () => {
  const pool = new TenantPool(96);
  const fill = (tenant: string) => {
    const left = pool.remaining(tenant);
    pool.add(tenant, left);
    return left;
  };
  assert.deepEqual(['a.x', 'a.y', 'a-b', 'c'].map(fill), [96, 0, 24, 6]);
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
