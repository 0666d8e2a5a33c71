import assert from 'node:assert/strict';
import { test } from 'node:test';
import { routeChanges, urlChanges } from '../../../../../node/master/functions/access-changes.ts';
import type { Route } from '../../../../../protocols/schema/route-set.ts';
import { aRoute } from '../../../../support/builders/routes.ts';

const setOf = (access: Partial<Route>, key = 'GET /a/{id}', issuer = 'https://a.test') => ({
  routes: [aRoute(key, { access: 'token', ...access })],
  authorizers: [{ name: 'login', type: 'jwt' as const, issuers: [issuer] }],
});
const LOGIN = { authorizer: 'login' };
const PUBLIC = { access: 'public' } as const;

test('a route is named exactly if it admits more callers than before', () => {
  const widening = [{}, { ...LOGIN, scopes: ['a'] }, { ...LOGIN, scopes: ['a', 'b'] }, LOGIN, PUBLIC];
  for (const [to, after] of widening.entries()) {
    assert.equal(routeChanges(undefined, setOf(after)).length, Number(to > 0));
    for (const [from, before] of widening.entries())
      assert.equal(
        routeChanges(setOf(before), setOf(after, 'GET /a/{renamed}')).length,
        Number(to > from),
        `${from} to ${to}`,
      );
  }
  assert.match(
    routeChanges(setOf(LOGIN), setOf(LOGIN, undefined, 'https://b.test')).join(),
    /GET \/a.*login/,
  );
});

test('a removed route is named, and a protected one with the open route that gets its requests', () => {
  const wide = setOf(PUBLIC, 'ANY /{all+}');
  assert.match(routeChanges(setOf({}), wide)[0] ?? '', /GET \/a.*removed.*ANY \/\{all\+\}.*public/);
  assert.match(routeChanges(setOf(PUBLIC), wide)[0] ?? '', /GET \/a.*removed$/);
});

test('a URL is named if it is removed or becomes public', () => {
  const states = [undefined, 'token', 'public'] as const;
  assert.deepEqual(
    states.map((before) => states.map((after) => urlChanges('a', before, after).join().split(' ').at(-1))),
    [
      ['', '', 'public'],
      ['removed', '', 'public'],
      ['removed', '', ''],
    ],
  );
});
