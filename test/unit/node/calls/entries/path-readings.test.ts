/** Which spellings of a path pass routes and policies. test/external/path-spellings.test.ts has the real servers. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { allows, type Statement } from '../../../../../node/calls/entries/authorizers/policy.ts';
import { resourceOf } from '../../../../../node/calls/entries/authorizers/request.ts';
import { destinationOf } from '../../../../../node/calls/entries/urls/destination.ts';
import { readingsOf } from '../../../../../node/calls/entries/urls/path-readings.ts';
import type { Route } from '../../../../../protocols/schema/route-set.ts';
import { aRoute, aRouteSet } from '../../../../support/builders/routes.ts';

const FORMATS = ['1.0', '2.0'] as const;
const TOKEN = { access: 'token' } as const;
const TANGLED = '/a/%25252e%25252e//b;c\\d/../%253b%09e%2f%3f/./%255c';

function route(routes: readonly Route[], request: string, isParsedTwice = true) {
  const [url = '', method = 'GET'] = request.split(' ').reverse();
  const host = {
    type: 'routes',
    tenant: 't',
    urlId: 'shop',
    set: aRouteSet({ routes: [...routes] }),
  } as const;
  return destinationOf(host, { method, url, httpVersion: '1.1', headers: {}, rawHeaders: [] }, isParsedTwice);
}

function assertPublic(routes: readonly Route[], open: readonly string[], closed: readonly string[]) {
  for (const payload of FORMATS) {
    const inFormat = routes.map((each) => ({ ...each, payload }));
    const isOpen = (request: string) => {
      const found = route(inFormat, request);
      return found.type === 'route' && found.access === 'public';
    };
    assert.deepEqual([...open, ...closed].filter(isOpen), open, payload);
  }
}

test('each step of a server gives a reading, and a plain path has only one', () => {
  for (const [path, ...others] of [
    ['/a/b.c/'],
    ['/.well-known/..a'],
    ['/%2561', '/%61', '/a'],
    ['/%61%2Fb', '/a/b', '/a%2Fb'],
    ['/a//b', '/a/b'],
    ['/a/b/../c/.', '/a/c/'],
    ['/a;x/b', '/a/b', '/a'],
    ['/a%00b', '/a\0b', '/a'],
    ['/a\tb\xa0', '/ab'],
    ['/\\a/b', '//a/b', '/a/b', '/b'],
  ] as const)
    assert.deepEqual(readingsOf(path, true), [path, ...others]);
  assert.equal(readingsOf(TANGLED), null);
  assert.deepEqual(
    [511, 512].map((count) => readingsOf('/%61'.repeat(count))?.length),
    [2, undefined],
  );
  assert.equal(readingsOf(`/${'a'.repeat(16_000)}%${'25'.repeat(10)}`, true), null);
});

test('a public prefix leads neither to a protected route nor to a path without a route', () => {
  const open = [
    '/a.css',
    '/a%2Fb',
    '/a/../b',
    '//a',
    '/a;v=1',
    '/100%25',
    '/x?../..#',
    '/https%3A%2F%2Fa.test%2Fb%3Fc%3D%2520',
  ];
  const closed = [
    '/../report',
    '/%2e%2e/report',
    '/..%2freport',
    '/..;/report',
    '/..\\report',
    '/%252e%252e/report',
    '/a//../../report',
    '/.%09./report',
    '/a#',
    TANGLED,
  ];
  const prefixed = (paths: string[]) => paths.map((path) => `/assets${path}`);
  for (const others of [[aRoute('ANY $default', TOKEN)], [aRoute('ANY $default', { functionName: 'g' })], []])
    assertPublic([aRoute('ANY /assets/{file+}'), ...others], prefixed(open), prefixed(closed));
  assertPublic([aRoute('ANY /assets/{file+}')], [], ['/%2F/assets/report']);
});

test('no spelling of a protected route passes through a public catch-all', () => {
  const guarded = ['GET /report', 'GET /myFiles/{rest+}', 'GET /'].map((key) => aRoute(key, TOKEN));
  for (const all of ['ANY $default', 'ANY /{proxy+}']) {
    assertPublic(
      [aRoute(all), ...guarded],
      ['/reports', '/report/x', '/a/../b', 'POST /report', 'HEAD /other'],
      [
        '/report#x',
        '/report/',
        '/REPORT',
        '/REPORT/',
        '/report;x',
        '/./report',
        '/report%3F',
        '/\\x/report',
        '/myfiles/a',
        '/myFile%C5%BF/a',
        '/myFiles%2Fa',
        '/a/..',
        'HEAD /report',
        TANGLED,
      ],
    );
    assertPublic([aRoute(all), aRoute('GET /a', { functionName: 'g' })], [TANGLED, '/b/../a'], []);
  }
  assertPublic([aRoute('HEAD /report'), aRoute('GET /Report'), ...guarded], ['HEAD /report', '/Report'], []);
  assertPublic([...guarded, aRoute('GET /Report')], ['/Report'], []);
});

test('a public route beside a protected catch-all takes the spellings that every server reads alike', () => {
  const open = ['GET /login', 'GET /café/~a', 'GET /docs/{page+}'].map((key) => aRoute(key));
  for (const all of ['ANY $default', 'ANY /{proxy+}']) {
    const routes = [aRoute(all, TOKEN), ...open];
    assertPublic(routes, ['/login', '//login', '/caf%C3%A9/%7Ea', '/docs/A/'], ['/%6Cogin', '/docs%2Fa']);
    assert.partialDeepStrictEqual(route(routes, '///docs/?a'), { access: 'public', target: '/docs/?a' });
    assert.equal(route([aRoute(all, TOKEN), aRoute('GET /a', { payload: '1.0' })], '/a/').type, 'route');
  }
});

test('an id may hold a slash, unless that spells a protected route', () => {
  const routes = [aRoute('GET /items/{id}', { payload: '1.0' }), aRoute('GET /items/{id}/secret', TOKEN)];
  assert.partialDeepStrictEqual(route(routes, '/items/a%2Fb'), { match: { parameters: { id: 'a%2Fb' } } });
  assert.equal(route([aRoute('GET /{id}', { payload: '1.0' })], '/%2Fa').type, 'route');
  assert.partialDeepStrictEqual(route(routes, '/items/a%2Fsecret'), { failure: { code: 'BAD_REQUEST' } });
});

test("an id may hold a URL's delimiters unless the path is parsed twice, and a slash beside another function's catch-all", () => {
  const typeOf = (id: string, isParsedTwice: boolean, functionName = 'f@live') => {
    const routes = [
      aRoute('GET /items/{id}/info', { payload: '1.0' }),
      aRoute('ANY $default', { ...TOKEN, functionName }),
    ];
    return route(routes, `/items/${id}/info`, isParsedTwice).type;
  };
  for (const id of ['C%23', 'why%3F', 'a%252Fb'])
    assert.deepEqual([typeOf(id, false), typeOf(id, true)], ['route', 'refused']);
  assert.deepEqual(
    [typeOf('a%2Fb', false), typeOf('a%2Fb', false, 'g'), typeOf('%252e%252e', false, 'g')],
    ['refused', 'route', 'refused'],
  );
  assertPublic(
    [aRoute('ANY $default'), aRoute('GET /report', { ...TOKEN, functionName: 'g' })],
    [],
    ['/REPORT'],
  );
});

test('a path with two readings passes if every caller of its route may call the other', () => {
  const login = { ...TOKEN, authorizer: 'a' };
  const fromLaxToStrict = [{}, login, { ...login, scopes: ['x', 'y'] }, { ...login, scopes: ['x'] }, TOKEN];
  const passes = (own: Partial<Route>, other: Partial<Route>) =>
    route([aRoute('ANY $default', own), aRoute('GET /b', other)], '/b;').type === 'route';
  for (const [rank, own] of fromLaxToStrict.entries())
    for (const [otherRank, other] of fromLaxToStrict.entries())
      assert.equal(passes(own, other), rank >= otherRank, `${rank} ${otherRank}`);
  assert.equal(passes(login, { ...login, authorizer: 'b' }), false);
});

function resourceAt(request: string, payload: Route['payload']) {
  const found = route([aRoute('ANY $default', { payload })], request);
  assert.equal(found.type, 'route');
  const method = request.startsWith('HEAD') ? 'HEAD' : 'GET';
  const http = {
    method,
    rawPath: found.target,
    rawQuery: '',
    headers: new Map(),
    hostName: '',
    protocol: '',
    sourceIp: '',
    principal: null,
  };
  return resourceOf({ ...found, http, requestId: 'r', authorizer: { name: 'a', type: 'token' } });
}

const statement = (Effect: string, ...paths: string[]): Statement => ({
  Effect,
  Action: '*',
  Resource: paths.map((path) => `arn:*/GET/${path}`),
});

test('a Deny applies if it names any reading, and an Allow only if it names all', () => {
  const all = { Effect: 'Allow', Action: '*', Resource: '*' };
  for (const [statements, allowed, denied] of [
    [
      [all, statement('Deny', 'admin/*')],
      ['/admin', '/admins', '/a%2Fb'],
      ['/admin/', '/ADMIN/x', '/admin;/x', 'HEAD /admin/x'],
    ],
    [
      [all, statement('Deny', 'Admin/')],
      ['/admin/x', '/'],
      ['/admin/', '/admin'],
    ],
    [
      [all, statement('Deny', 'report')],
      ['/report/x'],
      ['/report/', '/report;x', '/report%23x', '/%2572eport'],
    ],
    [
      [statement('Allow', '*.css', 'a/*', 'b;c')],
      ['/x.css', '/a/b%2Fc;d', '/b;c'],
      ['/report;.css', '/report%3F.css', '/A/b'],
    ],
  ] as const)
    for (const payload of FORMATS)
      assert.deepEqual(
        [...allowed, ...denied].filter((each) => allows(statements, resourceAt(each, payload))),
        allowed,
        payload,
      );
});

test('a policy that repeats the method ARN allows its request', () => {
  for (const payload of FORMATS)
    for (const path of ['/a/', '/a%2Fb', '/a;b', '/a%20', '/a%3Fb']) {
      const resource = resourceAt(path, payload);
      assert.ok(allows([{ Effect: 'Allow', Action: '*', Resource: resource.arn }], resource), path);
    }
});

test('a path whose readings would make a policy slow to evaluate is refused', () => {
  for (const path of [TANGLED, `/${'a'.repeat(1400)}/b;c/d%3Fe\\f`])
    assert.throws(() => resourceAt(path, '1.0'), { code: 'BAD_REQUEST' });
});
