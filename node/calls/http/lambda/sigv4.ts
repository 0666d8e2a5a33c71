/** Verifies AWS Signature Version 4 in the Authorization header. AWS's libraries only create signatures. Pure. */
import { createHash, createHmac, createSecretKey, hash, type KeyObject, timingSafeEqual } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import { posix } from 'node:path';
import { LRUCache } from 'lru-cache';
import { nextTurn, type Pace } from '../../../base/lib/turns.ts';
import { TENANT_HEADER } from '../tenancy.ts';
import { LambdaError } from './errors.ts';

export const ALGORITHM = 'AWS4-HMAC-SHA256';
const MAX_SKEW_MINUTES = 5;
const AUTHORIZATION =
  /^AWS4-HMAC-SHA256 +Credential=([^/]+)\/(\d{8}\/[^/]*\/[^/]+\/aws4_request), *SignedHeaders=([^\s,]+), *Signature=([0-9a-f]{64})$/;
/** These headers change what a request does, so they must be signed if present. */
const SIGNIFICANT = ['host', 'x-amz-invocation-type', 'x-amz-log-type', TENANT_HEADER];
/** By secret and scope. Deriving a key takes longer than the rest of a call. */
const signingKeys = new LRUCache<string, KeyObject>({ max: 1024 });
/** CPUs without SHA instructions hash about 0.4 GB a second. */
const HASHED_PER_STEP = 16 * 1024;

type Headers = IncomingMessage['headersDistinct'];

export type Service = 'lambda' | 'sts';

export interface Signature {
  readonly accessKeyId: string;
  readonly time: string;
  /** DATE/REGION/SERVICE/aws4_request. Any region is accepted. */
  readonly scope: string;
  readonly signedHeaders: readonly string[];
  readonly value: string;
}

export interface SignedRequest {
  readonly method: string;
  /** Path and query, as sent. */
  readonly url: string;
  readonly headers: Headers;
  readonly bodySha256: string;
}

const incomplete = (message: string) =>
  new LambdaError('BAD_REQUEST', 'IncompleteSignatureException', message);
export const invalidSignature = (message: string): LambdaError =>
  new LambdaError('FORBIDDEN', 'InvalidSignatureException', message);

export const accessKeyIdOf = (authorization: string): string | undefined =>
  AUTHORIZATION.exec(authorization)?.[1];

/** Checks everything that needs neither the secret nor the body. @throws LambdaError */
export function parseSignature(headers: Headers, nowMs: number, wanted: Service = 'lambda'): Signature {
  const [, accessKeyId, scope = '', names = '', value = ''] =
    AUTHORIZATION.exec(headers.authorization?.[0] ?? '') ?? [];
  if (accessKeyId === undefined)
    throw incomplete(
      `the Authorization header must be "${ALGORITHM} Credential=…, SignedHeaders=…, Signature=…"`,
    );
  const signedHeaders = names.split(';');
  const unsigned = SIGNIFICANT.find((name) => headers[name] !== undefined && !signedHeaders.includes(name));
  if (unsigned !== undefined) throw incomplete(`the header ${unsigned} is not signed; add it before signing`);
  const time = headers['x-amz-date']?.[0] ?? '';
  const parts = /^(\d{4})(\d\d)(\d\dT\d\d)(\d\d)(\d\dZ)$/;
  const atMs = parts.test(time) ? Date.parse(time.replace(parts, '$1-$2-$3:$4:$5')) : Number.NaN;
  if (Number.isNaN(atMs)) throw incomplete('the header X-Amz-Date must be a time such as 20250131T120000Z');
  if (Math.abs(nowMs - atMs) > MAX_SKEW_MINUTES * 60_000)
    throw invalidSignature(
      `Signature expired: ${time} is more than ${MAX_SKEW_MINUTES} minutes from the node's time, ${new Date(nowMs).toISOString()}; check both clocks`,
    );
  const [date, , service] = scope.split('/');
  if (date !== time.slice(0, 8) || service !== wanted)
    throw invalidSignature(`the credential scope must be ${time.slice(0, 8)}/REGION/${wanted}/aws4_request`);
  return { accessKeyId, time, scope, signedHeaders, value };
}

/**
 * Returns the hash of a body in hexadecimal.
 * @public
 */
export async function sha256(body: Uint8Array, pace: Pace): Promise<string> {
  if (body.length <= HASHED_PER_STEP) return hash('sha256', body);
  const hasher = createHash('sha256');
  for (let at = 0; at < body.length; at += HASHED_PER_STEP) {
    hasher.update(body.subarray(at, at + HASHED_PER_STEP));
    await nextTurn(pace);
  }
  return hasher.digest('hex');
}

export function isSignedBy(secret: string, signature: Signature, request: SignedRequest): boolean {
  const { time, scope, signedHeaders, value } = signature;
  const [path = '', ...query] = request.url.split('?');
  const canonical = [
    request.method,
    // The path is encoded a second time for every service but S3.
    posix.normalize(path).split('/').map(encode).join('/'),
    canonicalQuery(query.join('?')),
    ...signedHeaders.map(
      (name) => `${name}:${(request.headers[name] ?? []).join(',').replace(/[ \t]+/g, ' ')}`,
    ),
    '',
    signedHeaders.join(';'),
    request.bodySha256,
  ].join('\n');
  const text = [ALGORITHM, time, scope, hash('sha256', Buffer.from(canonical, 'latin1'))].join('\n');
  const expected = createHmac('sha256', signingKeyOf(secret, scope)).update(text).digest();
  return timingSafeEqual(expected, Buffer.from(value, 'hex'));
}

function signingKeyOf(secret: string, scope: string): KeyObject {
  const name = `${secret}\n${scope}`;
  const known = signingKeys.get(name);
  if (known !== undefined) return known;
  const step = (key: Buffer, part: string): Buffer => createHmac('sha256', key).update(part).digest();
  const key = createSecretKey(scope.split('/').reduce(step, Buffer.from(`AWS4${secret}`)));
  signingKeys.set(name, key);
  return key;
}

/**
 * Percent-encodes text for the canonical request.
 * @param bytes a string with one character per byte
 */
const encode = (bytes: string): string =>
  bytes.replace(/[^\w.~-]/g, (byte) => `%${byte.charCodeAt(0).toString(16).toUpperCase().padStart(2, '0')}`);

const decode = (text: string): string =>
  text
    .replaceAll('+', ' ')
    .replace(/%([0-9a-f]{2})/gi, (_, hex) => String.fromCharCode(Number.parseInt(hex, 16)));

function canonicalQuery(query: string): string {
  const pairs = query
    .split('&')
    .filter((pair) => pair !== '')
    .map((pair) => {
      const [name = '', ...value] = pair.split('=');
      // A space sorts before every encoded character, so pairs sort by name and then by value.
      return `${encode(decode(name))} ${encode(decode(value.join('=')))}`;
    });
  return pairs.sort().join('&').replaceAll(' ', '=');
}
