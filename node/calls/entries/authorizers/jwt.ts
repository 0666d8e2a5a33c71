/** Verifies JWTs as API Gateway's JWT and Cognito authorizers do. */
import type { JWTPayload, JWTVerifyGetKey, JWTVerifyResult } from 'jose';
import { type Authorizer, RSA_ALGORITHMS } from '../../../../protocols/schema/authorizer.ts';
import { linearPattern } from '../../../../protocols/schema/linear-pattern.ts';
import type { Answer } from '../../../../protocols/schema/outcome.ts';
import { parseExactly } from '../../../base/lib/exact-json.ts';
import { TenantLru } from '../../../base/lib/tenant-shares.ts';
import { ApiError } from '../../http/errors.ts';
import type { Fields, Grant } from './grant.ts';
import { keyIdOf, type SigningKey } from './key-set.ts';
import { invalidToken, lacksScope, noKeys } from './refusals.ts';

/** How far a provider's clock may be ahead. Without it, a new token could be refused. Expiry has no tolerance. */
const CLOCK_SKEW_SECONDS = 30;
const MAX_KID_LENGTH = 256;
export const MAX_IMPORTED_BYTES = 1024 ** 2;

export interface JwtCheck {
  readonly tenant: string;
  readonly authorizer: Authorizer;
  /** The scopes of the route. */
  readonly scopes: readonly string[] | undefined;
  readonly nowMs: number;
  readonly keysOf: (issuer: string, kid: string) => Promise<Answer<readonly SigningKey[]>>;
}

export class JwtVerifier {
  #jose: typeof import('jose') | undefined;
  /** Importing a key costs more than verifying a signature. */
  readonly #imported = new TenantLru<string, JWTVerifyGetKey>(MAX_IMPORTED_BYTES);

  /** @throws ApiError */
  async verify(credentials: string, check: JwtCheck): Promise<Grant> {
    const { authorizer, nowMs, keysOf } = check;
    this.#jose ??= await import('jose');
    const jose = this.#jose;
    const token = credentials.replace(/^Bearer +/i, '');
    const keyOf: JWTVerifyGetKey = async (header, input) => {
      // The unverified claim only selects among the configured issuers.
      const { iss } = jose.decodeJwt(token);
      if (iss === undefined || !authorizer.issuers?.includes(iss))
        throw invalidToken('it has another issuer');
      const kid = keyIdOf(header.kid);
      if (kid.length > MAX_KID_LENGTH) throw invalidToken('its key id is too long');
      const found = await keysOf(iss, kid);
      if (!found.ok && found.error.code !== 'NOT_FOUND') throw noKeys(found.error);
      if (!found.ok) throw invalidToken(kid === '' ? 'it names no key' : found.error.message);
      const keys = found.value;
      const json = JSON.stringify([check.tenant, keys]);
      const known = this.#imported.get(json);
      const find = known ?? jose.createLocalJWKSet({ keys: [...keys] });
      if (known === undefined) this.#imported.set(check.tenant, json, find, json.length);
      return find(header, input);
    };
    const options = {
      algorithms: [...(authorizer.algorithms ?? RSA_ALGORITHMS)],
      currentDate: new Date(nowMs),
      clockTolerance: CLOCK_SKEW_SECONDS,
      requiredClaims: ['exp'],
    };
    // Some providers give several keys the same id.
    const tryEachKey = async (failure: unknown): Promise<JWTVerifyResult> => {
      if (!(failure instanceof jose.errors.JWKSMultipleMatchingKeys)) throw failure;
      for await (const key of failure)
        if (await jose.compactVerify(token, key, options).catch(() => null))
          return jose.jwtVerify(token, key, options);
      throw new jose.errors.JWSSignatureVerificationFailed();
    };
    const verified = jose.jwtVerify(token, keyOf, options).catch(tryEachKey);
    const { payload } = await verified.catch((error: unknown) => {
      if (error instanceof ApiError) throw error;
      const { code = '', claim } = error as { readonly code?: string; readonly claim?: string };
      throw invalidToken(
        PROBLEMS[code] ?? (claim ? `its claim "${claim}" is invalid` : 'it is not a valid JWT'),
      );
    });
    const json = new TextDecoder().decode(jose.base64url.decode(token.split('.')[1] ?? ''));
    const { headerClaims } = authorizer;
    return {
      ...admissionOf(payload, check),
      claims: parseExactly(json) as Fields,
      ...(headerClaims && { headerClaims }),
    };
  }
}

const EXPIRED = 'it has expired';
const PROBLEMS: Readonly<Record<string, string>> = {
  ERR_JWT_EXPIRED: EXPIRED,
  ERR_JOSE_ALG_NOT_ALLOWED: 'its algorithm is not allowed',
  ERR_JWS_SIGNATURE_VERIFICATION_FAILED: 'its signature is wrong',
};

/** Checks the claims of a JWT whose signature and issuer are verified. */
function admissionOf(claims: JWTPayload, { authorizer, scopes, nowMs }: JwtCheck) {
  const { exp = 0, iat = 0 } = claims;
  if (exp * 1000 <= nowMs) throw invalidToken(EXPIRED);
  if ((iat - CLOCK_SKEW_SECONDS) * 1000 > nowMs) throw invalidToken('it was issued in the future');
  const { audiences, pattern } = authorizer;
  const named = textsIn(claims.aud ?? claims.client_id);
  const isMeant =
    (audiences === undefined || named.some((each) => audiences.includes(each))) &&
    (pattern === undefined || textsIn(claims.aud).some((each) => linearPattern(pattern)?.test(each)));
  if (!isMeant) throw invalidToken('it is meant for another audience');
  const type = authorizer.type === 'cognito' ? 'cognito' : 'jwt';
  const use = scopes ? 'access' : 'id';
  if (type === 'cognito' && claims.token_use !== use) throw invalidToken(`this route needs an ${use} token`);
  if (scopes === undefined) return { type, scopes: null } as const;
  const held = textsIn(claims.scope ?? claims.scp).flatMap((each) => each.split(' '));
  if (scopes.some((scope) => held.includes(scope))) return { type, scopes: held } as const;
  throw lacksScope(type === 'cognito' ? 'UNAUTHORIZED' : 'FORBIDDEN', scopes);
}

const textsIn = (claim: unknown): string[] => [claim].flat().filter((each) => typeof each === 'string');
