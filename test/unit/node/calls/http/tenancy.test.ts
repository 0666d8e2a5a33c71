import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { FastifyRequest } from 'fastify';
import type { ApiError } from '../../../../../node/calls/http/errors.ts';
import type { Principal } from '../../../../../node/calls/http/principal.ts';
import { checkTenant, sees, tenantAccessOf } from '../../../../../node/calls/http/tenancy.ts';

function attempt(action: () => unknown): unknown {
  try {
    return action();
  } catch (error) {
    return (error as ApiError).code;
  }
}

test('a request acts for the tenant in its Fsched-Tenant header, if its token may access that tenant', () => {
  for (const [tenant, header, expected] of [
    [null, undefined, { own: 'default', within: null }],
    [null, 'red', { own: 'red', within: 'red' }],
    [null, 'Not a name', 'BAD_REQUEST'],
    ['red', undefined, { own: 'red', within: 'red' }],
    ['red', 'red.web', { own: 'red.web', within: 'red.web' }],
    ['red', 'redder', 'FORBIDDEN'],
    ['red.web', 'red', 'FORBIDDEN'],
  ] as const) {
    const request = {
      headers: { 'fsched-tenant': header },
      principal: { tenant },
    } as unknown as FastifyRequest;
    assert.deepEqual(
      attempt(() => tenantAccessOf(request)),
      expected,
    );
  }
  assert.deepEqual(
    [null, 'red', 'red.web', 'blue'].map((within) => sees({ own: 'red', within }, { tenant: 'red' })),
    [true, true, false, false],
  );
});

test('a token restricted to a tenant may use the operate and admin scopes only on tenant-scoped routes', () => {
  const refused = (tenant: string | null, isOfTenants: boolean) =>
    (['read', 'submit', 'operate', 'admin'] as const).filter(
      (scope) => attempt(() => checkTenant({ tenant } as Principal, scope, isOfTenants)) === 'FORBIDDEN',
    );
  assert.deepEqual(
    [refused('red', false), refused('red', true), refused(null, false)],
    [['operate', 'admin'], [], []],
  );
});
