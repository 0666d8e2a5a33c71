/** What separates one decision from another: the tenant, the authorizer, the identity, the domain and the time. */

import assert from 'node:assert/strict';
import { generateKeyPairSync } from 'node:crypto';
import { test } from 'node:test';
import { SignJWT } from 'jose';
import { systemRandom } from '../../../../../node/base/os/adapters.ts';
import { Authorizers } from '../../../../../node/calls/entries/authorizers/authorizers.ts';
import { type GuardedRequest, identityOf } from '../../../../../node/calls/entries/authorizers/request.ts';
import type { LookUp } from '../../../../../node/calls/entries/lookups.ts';
import type { Authorizer } from '../../../../../protocols/schema/authorizer.ts';
import { succeed } from '../../../../../protocols/schema/outcome.ts';
import { aRoute, aRouteSet } from '../../../../support/builders/routes.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { aTask } from '../../api/rest/fixtures.ts';

const CHECK: Authorizer = {
  name: 'a',
  type: 'request',
  functionName: 'check',
  simpleResponses: true,
  ttlSeconds: 60,
  identitySources: ['$request.header.Authorization', '$request.querystring.org'],
};

function aRequest({
  authorizer = CHECK,
  token = 'alice',
  org = '1',
  domain = '',
  scopes = [] as string[],
} = {}): GuardedRequest {
  const route = aRoute('GET /a/{id}', scopes.length > 0 ? { scopes } : {});
  const headers = new Map([
    ['authorization', { spelling: 'Authorization', values: [token] }],
    ['user-agent', { spelling: 'User-Agent', values: ['curl'] }],
  ]);
  return {
    authorizer,
    urlId: 'shop.acme',
    requestId: 'r',
    readings: ['/a/1'],
    otherMatches: [],
    domain: domain === '' ? undefined : { name: domain, cookieDomains: [] },
    match: {
      route,
      path: '/a/1',
      parameters: { id: '1' },
      set: aRouteSet({ tenant: 'acme', routes: [route] }),
    },
    http: {
      method: 'GET',
      rawPath: '/a/1',
      rawQuery: `org=${org}`,
      headers,
      hostName: 'shop.acme.fn.test',
      protocol: 'HTTP/1.1',
      sourceIp: '192.0.2.1',
      principal: null,
    },
  };
}

/** The authorizer function takes 10 s and admits everyone. */
function start(keysOf: (issuer: string) => unknown[] = () => [], padding = 0) {
  const authorizers = new Authorizers();
  const clock = new FakeClock();
  const called: string[] = [];
  const lookUp = (async (name: string, first: { issuer: string }, tenant: string) =>
    succeed(name === 'signingKeys' ? keysOf(first.issuer) : aTask(`${first} of ${tenant}`))) as LookUp;
  const admit = (request: GuardedRequest) =>
    authorizers.admit(request, {
      lookUp,
      clock,
      random: systemRandom,
      countAnonymous: async () => {},
      async invoke({ id }) {
        called.push(id);
        clock.advance(10_000);
        return succeed({
          type: 'value',
          value: Buffer.from('{"isAuthorized":true}'.padEnd(padding)),
          durationMs: 1,
        });
      },
    });
  return { admit, called, clock };
}

test("the function of the routes' tenant decides, and its result expires by the start of its call", async () => {
  const { admit, called, clock } = start();
  await admit(aRequest());
  clock.advance(50_000);
  await admit(aRequest());
  assert.deepEqual(called, ['check of acme', 'check of acme']);
});

test('a result is not shared with another authorizer, identity or domain', async () => {
  for (const other of [{ authorizer: { ...CHECK, name: 'b' } }, { org: '2' }, { domain: 'b.test' }]) {
    const { admit, called } = start();
    for (const change of [{}, other, {}, other]) await admit(aRequest({ domain: 'a.test', ...change }));
    assert.equal(called.length, 2, JSON.stringify(other));
  }
});

test('each context variable has its own value', () => {
  const expected = {
    accountId: '000000000000',
    apiId: 'shop.acme',
    domainName: 'shop.acme.fn.test',
    httpMethod: 'GET',
    'identity.sourceIp': '192.0.2.1',
    'identity.userAgent': 'curl',
    path: '/a/1',
    stage: '$default',
    resourceId: '/a/{id}',
    resourcePath: '/a/{id}',
    routeKey: 'GET /a/{id}',
  };
  const identitySources = Object.keys(expected).map((name) => `$context.${name}`);
  assert.deepEqual(
    identityOf(aRequest({ authorizer: { ...CHECK, identitySources } })),
    Object.values(expected),
  );
});

test("a JWT needs its route's scope and its own issuer's key, also if two issuers use one key id", async () => {
  const issuers = ['https://a.test', 'https://b.test'];
  const pairs = issuers.map(() => generateKeyPairSync('ec', { namedCurve: 'P-256' }));
  const pairOf = (issuer: string) => pairs[issuers.indexOf(issuer)] ?? assert.fail();
  const { admit } = start((issuer) => [{ ...pairOf(issuer).publicKey.export({ format: 'jwk' }), kid: '1' }]);
  const authorizer: Authorizer = {
    name: 'a',
    type: 'jwt',
    issuers,
    audiences: ['shop'],
    algorithms: ['ES256'],
  };
  const ask = async (iss: string, signer: string, scope: string) => {
    const token = await new SignJWT({ iss, aud: 'shop', exp: 2 ** 33, scope })
      .setProtectedHeader({ alg: 'ES256', kid: '1' })
      .sign(pairOf(signer).privateKey);
    return admit(aRequest({ authorizer, token, scopes: ['write'] }));
  };
  for (const issuer of issuers) await ask(issuer, issuer, 'write');
  await assert.rejects(ask('https://b.test', 'https://a.test', 'write'), { code: 'UNAUTHORIZED' });
  await assert.rejects(ask('https://a.test', 'https://a.test', 'read'), { code: 'FORBIDDEN' });
});

test('a tenant that floods the cache of decisions evicts only its own', async () => {
  const { admit, called } = start(undefined, 64_000);
  const authorizer = { ...CHECK, ttlSeconds: 3600 };
  const first = aRequest({ authorizer });
  const other = { ...first, match: { ...first.match, set: { ...first.match.set, tenant: 'other' } } };
  for (const request of [other, first]) await admit(request);
  for (let at = 0; at < 270; at++) await admit(aRequest({ authorizer, token: `t${at}` }));
  called.length = 0;
  for (const request of [other, first]) await admit(request);
  assert.deepEqual(called, ['check of acme']);
});
