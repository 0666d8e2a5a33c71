import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { RouteSet } from '../../../../../protocols/schema/route-set.ts';
import { NO_LIMITS } from '../../../../../protocols/schema/tenant.ts';
import { aRoute, aRouteSet } from '../../../../support/builders/routes.ts';
import { restoredFrom, stateAtLevel, TASK } from './fixtures.ts';

function setUp(level = 4) {
  const { stateStore, apply } = stateAtLevel(level);
  const put = (functionName: string, more: Partial<RouteSet> = {}) => {
    const routeSet = aRouteSet({ routes: [aRoute('GET /', { functionName })], ...more });
    const result = apply({ type: 'routes-put', routeSet });
    return result.ok ? 'OK' : result.code;
  };
  return { stateStore, apply, put };
}

test('a route set needs cluster support, functions of its own tenant and an unused host name', () => {
  assert.equal(setUp(3).put('sort'), 'STALE');
  const { stateStore, apply, put } = setUp();
  apply({ type: 'task-create', task: { ...TASK, id: 'web', name: 'web', settings: { url: 'token' } } });
  assert.deepEqual(
    [
      put('other'),
      put('sort', { tenant: 'acme' }),
      put('sort', { name: 'web' }),
      put('sort', { name: 'sort' }),
    ],
    ['NOT_FOUND', 'NOT_FOUND', 'EXISTS', 'OK'],
  );
  assert.deepEqual(
    stateStore.routeSets.all().map(({ name }) => name),
    ['sort'],
  );
});

test('route sets are replaced whole, survive a snapshot and are deleted with their tenant', () => {
  const { stateStore, apply, put } = setUp();
  apply({ type: 'tenant-put', tenant: { name: 'acme', weight: 1, limits: NO_LIMITS, createdAtMs: 0 } });
  apply({ type: 'task-create', task: { ...TASK, id: 'own', tenant: 'acme' } });
  put('sort', { stage: 'old' });
  put('sort@1', { cors: { allowOrigins: ['*'] } });
  put('sort', { tenant: 'acme' });
  const copy = restoredFrom(stateStore.snapshot());
  assert.deepEqual(
    copy.routeSets.all().map(({ tenant, stage, cors }) => [tenant, stage, cors]),
    [
      ['default', undefined, { allowOrigins: ['*'] }],
      ['acme', undefined, undefined],
    ],
  );
  apply({ type: 'task-delete', taskId: 'own' });
  apply({ type: 'tenant-delete', name: 'acme' });
  const remove = () => apply({ type: 'routes-delete', tenant: 'default', name: 'shop' }).ok;
  assert.deepEqual([remove(), remove(), stateStore.routeSets.all()], [true, false, []]);
});
