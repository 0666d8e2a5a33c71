import assert from 'node:assert/strict';
import { test } from 'node:test';
import { describeAccess, describeAuthorizer } from '../../../../../node/api/ui/shared/routes.ts';

test('the access of a route names its authorizer, and how that decides', () => {
  const routes = [{}, { authorizer: 'users' }, { authorizer: 'users', scopes: ['a', 'b'] }];
  assert.deepEqual(
    routes.map((route) => describeAccess({ access: 'token', ...route })),
    ['token', 'users or token', 'users (a or b) or token'],
  );
  const cases: [Omit<Parameters<typeof describeAuthorizer>[0], 'name'>, string][] = [
    [{ type: 'jwt', issuers: ['i', 'j'] }, 'jwt, issued by i or j'],
    [{ type: 'jwt', issuers: ['i'], audiences: ['a'] }, 'jwt, issued by i for a'],
    [{ type: 'request', function_name: 'f', ttl_seconds: 0 }, 'request, decided by f, not cached'],
    [{ type: 'request', function_name: 'f', ttl_seconds: 9 }, 'request, decided by f, cached for 9 s'],
  ];
  for (const [authorizer, expected] of cases)
    assert.equal(describeAuthorizer({ name: 'users', ...authorizer }), expected);
});
