import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import {
  allows,
  policyProblem,
  type Statement,
} from '../../../../../node/calls/entries/authorizers/policy.ts';
import type { Authorizer } from '../../../../../protocols/schema/authorizer.ts';
import { linearPattern } from '../../../../../protocols/schema/linear-pattern.ts';
import { type Route, routeSetProblem } from '../../../../../protocols/schema/route-set.ts';
import { aRoute } from '../../../../support/builders/routes.ts';

const API = 'arn:aws:execute-api:local:000000000000:shop';
const ARN = `${API}/Prod/GET/pets/1`;
const allow = (more: Partial<Statement>): Statement => ({
  Effect: 'Allow',
  Action: 'execute-api:Invoke',
  ...more,
});
const deny = (more: Partial<Statement>): Statement => allow({ ...more, Effect: 'Deny' });
const ALL = allow({ Resource: '*' });

test('a request needs an Allow and no Deny', () => {
  const condition = { IpAddress: { 'aws:SourceIp': '192.0.2.1' } };
  const foreign = 'arn:aws:execute-api:us-east-1:123456789012:abc123';
  const cases: readonly (readonly [boolean, ...Statement[]])[] = [
    [false],
    [true, allow({ Resource: ARN })],
    [true, allow({ Resource: ['other', `${API}/*/GET/pets/?`], Action: ['s3:*', 'EXECUTE-API:*'] })],
    [true, ALL, allow({ Resource: '*', Condition: condition })],
    [false, allow({ Resource: [] })],
    [false, allow({ Resource: `${API}/Prod/GET/pets` })],
    [false, allow({ Resource: `${API}/Prod/GET/Pets/*` })],
    [false, allow({ Resource: `${foreign}/*` })],
    [false, allow({ Resource: '*', Action: 'execute-api:InvalidateCache' })],
    [false, allow({ Resource: '*', Condition: condition })],
    [true, allow({ Resource: '*', Condition: {} })],
    [true, allow({ NotResource: `${API}/*/POST/*` })],
    [false, allow({ NotResource: `${foreign}/*/GET/*` })],
    [true, { Effect: 'allow', NotAction: 's3:*', Resource: '*' }],
    [false, { Effect: 'Allow', NotAction: '*', Resource: '*' }],
    [false, ALL, deny({ Resource: `${API}/*/GET/pets/*` })],
    [false, deny({ Resource: ARN, Condition: condition }), ALL],
    [false, ALL, deny({ Resource: `${foreign}/Prod/GET/pets/1` })],
    [false, ALL, deny({ Resource: `${API}/*/pets/\${aws:username}` })],
    [false, ALL, deny({ NotResource: `${API}/*/POST/*` })],
    [true, ALL, deny({ NotResource: ARN })],
    [true, ALL, deny({ Resource: `${API}/*/POST/*` })],
    [true, ALL, deny({ Resource: '*', Action: 's3:*' })],
  ];
  for (const [expected, ...statements] of cases)
    assert.equal(
      allows(statements, { arn: ARN, readingArns: [ARN], looseArns: [] }),
      expected,
      JSON.stringify(statements),
    );
});

test('wildcards match as the corresponding regular expression does', async () => {
  const text = (letters: string) => fc.string({ unit: fc.constantFrom(...letters), maxLength: 6 });
  const property = fc.property(text('ab*?'), text('ab'), (Resource, arn) => {
    const expected = new RegExp(`^${Resource.replaceAll('?', '.').replaceAll('*', '.*')}$`).test(arn);
    return allows([allow({ Resource })], { arn, readingArns: [arn], looseArns: [] }) === expected;
  });
  await fc.assert(property, { seed: 45, numRuns: 3000 });
});

test('an incomplete, ambiguous or slow policy is invalid', () => {
  const slow = (length: number) => [allow({ Resource: Array.from({ length }, () => '?') })];
  assert.equal(policyProblem(slow(8)), null);
  for (const statements of [
    slow(9),
    [deny({})],
    [{ Effect: 'Deny', Resource: '*' }],
    [{ ...ALL, NotResource: 'a' }],
  ])
    assert.notEqual(policyProblem(statements), null);
});

test("a user's pattern matches whole texts, and cannot backtrack", () => {
  assert.equal(linearPattern('(a+)+b')?.test('a'.repeat(200)), false);
  const bearer = linearPattern('^Bearer [-0-9a-zA-Z\\._/]*$|x');
  assert.deepEqual(
    ['Bearer a.b/c', 'x', 'xx'].map((text) => bearer?.test(text)),
    [true, true, false],
  );
  assert.deepEqual(['(', 'a)|(b', '(a)\\1', '(?=a)a'].map(linearPattern), [null, null, null, null]);
});

test('a route set with contradictory authorizers is refused', () => {
  const jwt: Authorizer = { name: 'a', type: 'jwt', issuers: ['https://login.test'], audiences: ['shop'] };
  const request: Authorizer = { name: 'a', type: 'request', functionName: 'f' };
  const problemOf = (authorizers: Authorizer[], route: Partial<Route> = {}) =>
    routeSetProblem({
      authorizers,
      routes: [aRoute('GET /', { access: 'token', authorizer: 'a', ...route })],
    }) ?? '';
  assert.equal(problemOf([{ ...jwt, identitySources: ['$request.querystring.t'] }], { scopes: ['a'] }), '');
  assert.equal(problemOf([{ ...request, simpleResponses: true, ttlSeconds: 0 }]), '');
  for (const [problem, expected] of [
    [problemOf([]), /does not define/],
    [problemOf([jwt, request]), /twice/],
    [problemOf([jwt], { access: 'public' }), /public/],
    [problemOf([jwt], { scopes: [] }), /empty/],
    [problemOf([request], { scopes: ['a'] }), /scopes/],
    [problemOf([{ name: 'a', type: 'jwt', issuers: ['https://login.test'] }]), /needs "audiences"/],
    [problemOf([{ ...jwt, audiences: [] }]), /empty/],
    [problemOf([{ ...jwt, ttlSeconds: 1 }]), /"ttl_seconds"/],
    [problemOf([{ ...jwt, issuers: ['https://['] }]), /not a URL/],
    [problemOf([{ ...jwt, jwksUri: 'https://[' }]), /jwks_uri/],
    [problemOf([{ ...jwt, jwksUri: 'https://login.test/keys' }]), /^$/],
    [problemOf([{ ...jwt, identitySources: [] }]), /one identity source/],
    [
      problemOf([{ ...request, type: 'token', identitySources: ['$request.querystring.t'] }]),
      /one identity source/,
    ],
    [problemOf([{ ...request, ttlSeconds: 1 }]), /key of its cache/],
    [problemOf([{ ...request, simpleResponses: true, payload: '1.0' }]), /payload 2.0/],
  ] as const)
    assert.match(problem, expected);
});
