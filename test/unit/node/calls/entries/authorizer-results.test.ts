/** How the result of an authorizer is read, and what a function then learns about the caller. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { decisionOf, MAX_RESULT_BYTES } from '../../../../../node/calls/entries/authorizers/decision.ts';
import { authorizerContextOf } from '../../../../../node/calls/entries/authorizers/grant.ts';
import { denied, invalidToken, noIdentity } from '../../../../../node/calls/entries/authorizers/refusals.ts';
import { type Authorizer, authorizerProblem } from '../../../../../protocols/schema/authorizer.ts';

const STATEMENT = { Effect: 'Allow', Action: '*', Resource: '*' };

const decide = (json: string, simpleResponses = false) =>
  decisionOf(
    { type: 'value', value: Buffer.from(json), durationMs: 1 },
    { name: 'a', type: 'request', simpleResponses },
    'r',
  );

test('a policy may omit its principal, and write absent fields as null', () => {
  const policyDocument = { Statement: { ...STATEMENT, NotAction: null } };
  for (const [principalId, expected] of [
    [null, undefined],
    [undefined, undefined],
    [7, '7'],
  ])
    assert.deepEqual(decide(JSON.stringify({ principalId, policyDocument })), {
      verdict: [STATEMENT],
      principalId: expected,
      context: null,
    });
});

test('a result has a size limit, and only an exception or a result that says Unauthorized is a 401', () => {
  const padded = (bytes: number) => '{"isAuthorized":true}'.padEnd(bytes);
  assert.equal(decide(padded(MAX_RESULT_BYTES), true).verdict, true);
  assert.throws(() => decide(padded(MAX_RESULT_BYTES + 1), true), /larger/);
  assert.throws(() => decide('{'), /not JSON/);
  assert.throws(() => decide('{"errorMessage":"Unauthorized"}'), { code: 'UNAUTHORIZED' });
  const error = { type: 'Error', message: 'Unauthorized', stack: '' };
  const result = { type: 'error', failure: 'limit', error, durationMs: 1 } as const;
  assert.throws(() => decisionOf(result, { name: 'a', type: 'token' }, 'r'), { code: 'INTERNAL' });
});

test('a REST API writes only the numbers exp and iat as dates, and omits null claims', () => {
  const contextOf = (claims: Record<string, unknown>) =>
    authorizerContextOf({ type: 'cognito', claims, scopes: null }, '1.0');
  assert.deepEqual(contextOf({ exp: 'soon', iat: 60, nbf: 60, groups: ['a', 'b'], none: null }), {
    claims: { exp: 'soon', iat: 'Thu Jan 01 00:01:00 UTC 1970', nbf: '60', groups: 'a,b' },
  });
  assert.deepEqual(contextOf({ exp: 0 }), { claims: { exp: 'Thu Jan 01 00:00:00 UTC 1970' } });
});

test('a challenge names an error only if a token was sent', () => {
  assert.deepEqual(
    [noIdentity(''), invalidToken(''), denied()].map(({ headers }) => headers['www-authenticate']),
    ['Bearer', 'Bearer error="invalid_token"', undefined],
  );
});

test('each type of authorizer takes its own identity sources and settings', () => {
  const query = '$request.querystring.t';
  const header = '$request.header.T';
  const jwt = { type: 'jwt', issuers: ['https://a.test'], audiences: ['a'] };
  const [token, request] = ['token', 'request'].map((type) => ({ type, functionName: 'f' }));
  for (const [fields, expected] of [
    [{ ...jwt, identitySources: [query] }, /^null$/],
    [{ ...jwt, identitySources: ['$context.path'] }, /exactly one/],
    [{ ...jwt, audiences: [] }, /empty list/],
    [{ ...jwt, issuers: ['https://a.test', 'https://['] }, /not a URL/],
    [{ ...token, identitySources: [query] }, /exactly one/],
    [{ ...token, identitySources: [header, header] }, /exactly one/],
    [{ ...token, pattern: '' }, /^null$/],
    [{ ...request, payload: '1.0', ttlSeconds: 0 }, /^null$/],
    [{ ...request, ttlSeconds: 1 }, /key of its cache/],
    [{ ...request, payload: '1.0', simpleResponses: true }, /payload 2.0/],
  ] as const)
    assert.match(String(authorizerProblem({ name: 'a', ...fields } as Authorizer)), expected);
});
