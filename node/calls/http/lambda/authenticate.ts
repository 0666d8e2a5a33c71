/** Identifies the API token whose access key signed a request. */

import { type Clock, systemMs } from '../../../base/lib/ports.ts';
import { tokenRecipe } from '../../../base/lib/token-advice.ts';
import type { Authenticator } from '../auth.ts';
import { failureToError } from '../errors.ts';
import type { Exchange } from '../exchange.ts';
import { type Principal, principalOfFunction, type TokenRejection } from '../principal.ts';
import { LambdaError } from './errors.ts';
import { invalidSignature, isSignedBy, parseSignature, type Service, sha256 } from './sigv4.ts';

const REMEDY = `use credentials from "${tokenRecipe(['--aws'])}"`;
const FAULTS: Readonly<Record<Exclude<TokenRejection, 'UNDECIDED'>, readonly [string, string]>> = {
  UNKNOWN_TOKEN: ['UnrecognizedClientException', `this cluster did not issue the access key; ${REMEDY}`],
  REVOKED: ['UnrecognizedClientException', `the access key's token was revoked; ${REMEDY}`],
  UNCONFIRMED: [
    'UnrecognizedClientException',
    'the cluster was restored; confirm the access key\'s token with "fsched token confirm"',
  ],
  EXPIRED: [
    'ExpiredTokenException',
    'the access key\'s token has expired; renew it with "fsched token rotate"',
  ],
};
export interface SignedExchange extends Pick<Exchange, 'head' | 'client' | 'pace'> {
  /** Called only once the access key is known to be valid. */
  readBody(principal: Principal): Promise<Buffer>;
}

/**
 * @param mayWait throws if the caller is over its rate limit
 * @throws ApiError
 */
export async function identifySigner(
  request: SignedExchange,
  { authenticator, clock }: { readonly authenticator: Authenticator; readonly clock: Pick<Clock, 'nowMs'> },
  mayWait: () => Promise<void>,
  service?: Service,
): Promise<Principal> {
  if (request.client.claim !== undefined) return principalOfFunction(request.client.claim);
  const { method, url, rawHeaders } = request.head;
  const headers = distinctHeaders(rawHeaders);
  if (headers.authorization === undefined)
    throw new LambdaError(
      'FORBIDDEN',
      'MissingAuthenticationTokenException',
      `the request is not signed; ${REMEDY}`,
    );
  const signature = parseSignature(headers, systemMs(clock), service);
  const known = await authenticator.accessKey(signature.accessKeyId, mayWait);
  if (!known.ok) {
    if (known.error !== 'UNDECIDED') throw new LambdaError('FORBIDDEN', ...FAULTS[known.error]);
    throw failureToError({
      code: 'UNAVAILABLE',
      message: 'this node cannot check the access key yet; try again',
    });
  }
  const { principal, secret } = known.value;
  // Do not verify a forwarded request again, because forwarding changes headers. The forwarding member has verified
  // the signature, and could derive the signing secret anyway.
  if (request.client.member !== null) return principal;
  const bodySha256 = await sha256(await request.readBody(principal), request.pace);
  if (isSignedBy(secret, signature, { method, url, headers, bodySha256 })) return principal;
  throw invalidSignature(
    'the signature does not match the request; check the secret access key, and that no proxy changes the Host header or the path',
  );
}

function distinctHeaders(rawHeaders: readonly string[]): Record<string, string[]> {
  const headers: Record<string, string[]> = Object.create(null);
  for (let at = 0; at < rawHeaders.length; at += 2) {
    const name = (rawHeaders[at] as string).toLowerCase();
    headers[name] ??= [];
    headers[name].push(rawHeaders[at + 1] as string);
  }
  return headers;
}
