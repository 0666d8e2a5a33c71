import assert from 'node:assert/strict';
import { generateKeyPairSync, type KeyObject } from 'node:crypto';
import { registerHooks } from 'node:module';
import { test } from 'node:test';
import { CompactSign, SignJWT, UnsecuredJWT } from 'jose';
import { authorizerContextOf, grantHeaderOf } from '../../../../../node/calls/entries/authorizers/grant.ts';
import { JwtVerifier, MAX_IMPORTED_BYTES } from '../../../../../node/calls/entries/authorizers/jwt.ts';
import { signingKeysIn } from '../../../../../node/calls/entries/authorizers/key-set.ts';
import type { ApiError } from '../../../../../node/calls/http/errors.ts';
import type { Authorizer } from '../../../../../protocols/schema/authorizer.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';

const NOW = 1_700_000_000;
const ISSUER = 'https://login.test';
const RSA = generateKeyPairSync('rsa', { modulusLength: 2048 });
const EC = generateKeyPairSync('ec', { namedCurve: 'P-256' });
const OTHER_EC = generateKeyPairSync('ec', { namedCurve: 'P-256' });
const KEYS = [
  { ...RSA.publicKey.export({ format: 'jwk' }), kid: 'rsa' },
  { ...RSA.publicKey.export({ format: 'jwk' }), kid: 'enc', use: 'enc' },
  { ...EC.publicKey.export({ format: 'jwk' }), kid: 'ec' },
  ...[EC, OTHER_EC].map(({ publicKey }) => ({ ...publicKey.export({ format: 'jwk' }), kid: 'twice' })),
  EC.publicKey.export({ format: 'jwk' }),
];
const CLAIMS = { iss: ISSUER, aud: 'shop', exp: NOW + 1 };
const JWT: Authorizer = {
  name: 'a',
  type: 'jwt',
  issuers: ['https://down.test', ISSUER],
  audiences: ['shop'],
};
const COGNITO: Authorizer = { name: 'a', type: 'cognito', issuers: [ISSUER] };
const verifier = new JwtVerifier();

const sign = (claims: object = {}, header: object = {}, key: KeyObject | Uint8Array = RSA.privateKey) =>
  new SignJWT({ ...CLAIMS, ...claims }).setProtectedHeader({ alg: 'RS256', kid: 'rsa', ...header }).sign(key);

const verify = async (token: string | Promise<string>, authorizer = JWT, scopes?: string[]) =>
  verifier.verify(await token, {
    tenant: 'default',
    authorizer,
    scopes,
    nowMs: NOW * 1000,
    async keysOf(issuer, kid) {
      if (issuer === 'https://down.test') return fail({ code: 'UNAVAILABLE', message: 'no route to host' });
      const keys = signingKeysIn(KEYS).filter((key) => key.kid === kid);
      return keys.length > 0 ? succeed(keys) : fail({ code: 'NOT_FOUND', message: '' });
    },
  });
const statusOf = (...check: Parameters<typeof verify>) =>
  verify(...check).then(
    () => 200,
    (error: ApiError) => error.statusCode,
  );

test('the claims decide as in API Gateway', async () => {
  for (const [claims, status] of [
    [{}, 200],
    [{ aud: ['other', 'shop'] }, 200],
    [{ aud: undefined, client_id: 'shop' }, 200],
    [{ aud: 'other', client_id: 'shop' }, 401],
    [{ aud: undefined }, 401],
    [{ iss: `${ISSUER}/` }, 401],
    [{ iss: undefined }, 401],
    [{ iss: 'https://down.test' }, 503],
    [{ exp: NOW }, 401],
    [{ exp: undefined }, 401],
    [{ exp: `${NOW + 1}` }, 401],
    [{ nbf: NOW + 30, iat: NOW + 30 }, 200],
    [{ nbf: NOW + 31 }, 401],
    [{ iat: NOW + 31 }, 401],
  ] as const)
    assert.equal(await statusOf(sign(claims)), status, JSON.stringify(claims));
});

test("only a signature by the issuer's key with an allowed algorithm counts", async () => {
  const token = await sign();
  const [head, , signature] = token.split('.');
  const ec = { alg: 'ES256', kid: 'ec' };
  const pem = Buffer.from(RSA.publicKey.export({ format: 'pem', type: 'spki' }));
  for (const refused of [
    ...['', 'a.b.c', `Basic ${token}`, new UnsecuredJWT(CLAIMS).encode()],
    `${head}.${(await sign({ sub: 'root' })).split('.')[1]}.${signature}`,
    ...[undefined, 7, 'unknown', 'enc', 'ec', 'k'.repeat(257)].map((kid) => sign({}, { kid })),
    sign({}, { alg: 'HS256' }, pem),
    sign({}, ec, EC.privateKey),
  ])
    assert.equal(await statusOf(refused), 401, await refused);
  for (const accepted of [`Bearer ${token}`, `bearer  ${token}`, sign({}, { alg: 'PS384' })])
    assert.equal(await statusOf(accepted), 200);
  const elliptic: Authorizer = { ...JWT, algorithms: ['ES256'] };
  const embedded = { ...ec, jwk: OTHER_EC.publicKey.export({ format: 'jwk' }) };
  const tokens = [sign({}, ec, EC.privateKey), sign({}, embedded, OTHER_EC.privateKey), token];
  assert.deepEqual(await Promise.all(tokens.map((each) => statusOf(each, elliptic))), [200, 401, 401]);
});

test("a token needs one of the route's scopes", async () => {
  for (const [claims, status] of [
    [{ scope: 'x write' }, 200],
    [{ scp: ['x', 'admin'] }, 200],
    [{ scope: 'writer' }, 403],
    [{}, 403],
  ] as const)
    assert.equal(await statusOf(sign(claims), JWT, ['write', 'admin']), status, JSON.stringify(claims));
});

test('a user pool takes ID tokens, or access tokens on a route with scopes', async () => {
  const id = sign({ token_use: 'id', scope: 'a' });
  const access = sign({ token_use: 'access', scope: 'a' });
  assert.deepEqual([await statusOf(id, COGNITO), await statusOf(access, COGNITO)], [200, 401]);
  assert.deepEqual([await statusOf(id, COGNITO, ['a']), await statusOf(access, COGNITO, ['a'])], [401, 200]);
  assert.equal(await statusOf(access, COGNITO, ['b']), 401);
  const matching = (pattern: string) => statusOf(id, { ...COGNITO, pattern });
  assert.deepEqual([await matching('web|shop'), await matching('sho|hop')], [200, 401]);
});

test("handlers get claims as API Gateway's texts, and servers with their types", async () => {
  const own = { token_use: 'id', groups: ['a', 'b'], ok: true, none: null, name: 'Zoë\n', scope: 'x y' };
  const texts = { iss: ISSUER, aud: 'shop', token_use: 'id', ok: 'true', name: 'Zoë\n', scope: 'x y' };
  const claims = { ...texts, exp: '1700000001', groups: '[a b]' };
  const grant = await verify(sign(own), JWT, ['x']);
  assert.deepEqual(authorizerContextOf(grant, '2.0'), { jwt: { claims, scopes: ['x', 'y'] } });
  assert.deepEqual(authorizerContextOf(await verify(sign(own)), '1.0'), { claims, scopes: null });
  const pooled = await verify(sign(own), COGNITO);
  assert.deepEqual(authorizerContextOf(pooled, '2.0'), { jwt: { claims, scopes: null } });
  assert.deepEqual(authorizerContextOf(pooled, '1.0'), {
    claims: { ...texts, exp: 'Tue Nov 14 22:13:21 UTC 2023', groups: 'a,b' },
  });
  assert.match(grantHeaderOf(grant), /^[ -~]+$/);
  assert.deepEqual(JSON.parse(grantHeaderOf(grant)), { claims: { ...CLAIMS, ...own } });
});

test('a large integer in a claim keeps its digits', async () => {
  const json = JSON.stringify({ ...CLAIMS, uid: 0, orgs: [0] }).replace(/\b0\b/g, '9007199254740993');
  const signer = new CompactSign(Buffer.from(json)).setProtectedHeader({ alg: 'RS256', kid: 'rsa' });
  const grant = await verify(signer.sign(RSA.privateKey));
  assert.partialDeepStrictEqual(authorizerContextOf(grant, '1.0'), {
    claims: { uid: '9007199254740993', orgs: '[9007199254740993]' },
  });
  assert.equal(grantHeaderOf(grant), `{"claims":${json}}`);
});

test('keys that share an id are all tried, and a token without an id needs a key without one', async () => {
  const foreign = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  for (const [kid, { privateKey }, claims, status] of [
    ['twice', EC, {}, 200],
    ['twice', OTHER_EC, {}, 200],
    ['twice', OTHER_EC, { nbf: NOW + 31 }, 401],
    ['twice', foreign, {}, 401],
    [undefined, EC, {}, 200],
    [undefined, OTHER_EC, {}, 401],
  ] as const)
    assert.equal(
      await statusOf(sign(claims, { alg: 'ES256', kid }, privateKey), { ...JWT, algorithms: ['ES256'] }),
      status,
    );
});

test('why keys cannot be fetched is not part of the response', () =>
  assert.rejects(verify(sign({ iss: 'https://down.test' })), {
    cause: 'no route to host',
    message: /^(?!.*no route)/,
  }));

test("header_claims limits a server's header, but not a handler's event", async () => {
  const grant = await verify(sign({ sub: 'a', groups: 'g' }), { ...JWT, headerClaims: ['sub', 'absent'] });
  assert.equal(grantHeaderOf(grant), '{"claims":{"sub":"a"}}');
  assert.partialDeepStrictEqual(authorizerContextOf(grant, '1.0'), { claims: { groups: 'g' } });
});

test("one tenant's keys do not evict the imported keys of another", async (t) => {
  const token = await sign();
  const keys = signingKeysIn(KEYS).filter(({ kid }) => kid === 'rsa');
  const { mock } = t.mock.method(crypto.subtle, 'importKey');
  const importsFor = async (tenant: string, set: number) => {
    const large = keys.map((key) => ({ ...key, kid: `${set}`.repeat(MAX_IMPORTED_BYTES / 5) }));
    const keysOf = async () => succeed([...keys, ...large]);
    mock.resetCalls();
    await verifier.verify(token, { tenant, authorizer: JWT, scopes: undefined, nowMs: NOW * 1000, keysOf });
    return mock.callCount();
  };
  await importsFor('quiet', 0);
  for (let set = 1; set < 7; set++) await importsFor('loud', set);
  assert.deepEqual([await importsFor('quiet', 0), await importsFor('loud', 1)], [0, 1]);
});

test('a library that could not be imported is imported again for the next token', async (t) => {
  const fresh = new JwtVerifier();
  const token = await sign();
  const keysOf = async () => succeed(signingKeysIn(KEYS.slice(0, 1)));
  const check = { tenant: 'default', authorizer: JWT, scopes: undefined, nowMs: NOW * 1000, keysOf };
  let isShort = true;
  const hooks = registerHooks({
    resolve(specifier, context, next) {
      if (isShort && specifier === 'jose') throw new Error('EMFILE: too many open files');
      return next(specifier, context);
    },
  });
  t.after(() => hooks.deregister());
  await assert.rejects(fresh.verify(token, check), /EMFILE/);
  isShort = false;
  assert.deepEqual(await fresh.verify(token, check), await verify(token));
});
