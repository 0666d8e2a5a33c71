/**
 * Authenticates REST requests. A caller is identified by a token, as a member that forwards a request over the mesh,
 * or as a trusted local user. Requests from a proxy or a foreign web page never count as a local user's.
 */

import type { IncomingHttpHeaders } from 'node:http';
import { isIP } from 'node:net';
import type { Scope } from '../../../protocols/schema/token.ts';
import { tokenRecipe } from '../../base/lib/token-advice.ts';
import { unbracket } from '../../base/net/addresses.ts';
import type { Client, Endpoints } from './client.ts';
import { ApiError } from './errors.ts';
import type { RestOptions } from './options.ts';
import {
  includes,
  type Principal,
  type Principals,
  principalOfFunction,
  type TokenRejection,
} from './principal.ts';

/** Returns the name of the trusted local user who owns the client's socket, or null (see `LocalCallers`). */
export type LocalUser = (socket: Endpoints) => Promise<string | null>;

export interface Authenticator extends Pick<Principals, 'bearer' | 'accessKey'> {
  /** Returns the principal of a member or a trusted local user, who need no token. Null for anyone else. */
  vouchFor(client: Pick<Client, 'member' | 'socket'>): Promise<Principal | null>;
}

export type TrustOptions = Pick<RestOptions, 'allowedHosts'>;

interface AuthDependencies {
  readonly authenticator: Authenticator;
  readonly options: TrustOptions;
}

export const createAuthenticator = (principals: Principals, localUser: LocalUser): Authenticator => ({
  bearer: (token, mayWait) => principals.bearer(token, mayWait),
  accessKey: (id, mayWait) => principals.accessKey(id, mayWait),
  async vouchFor({ member, socket }) {
    // The mesh has authenticated the member, which vouches for the requests that it forwards without a token.
    if (member !== null) return principals.nodePrincipal(member);
    const user = await localUser(socket);
    const node = user === null ? null : principals.nodePrincipal(null);
    return user === null || node === null ? null : { ...node, who: user };
  },
});

const TRY = `send "Authorization: Bearer TOKEN" with a token from "${tokenRecipe()}" or DATA-DIR/api-token`;
const FAULTS: Readonly<Record<Exclude<TokenRejection, 'UNDECIDED'>, string>> = {
  UNKNOWN_TOKEN: `the token is not valid for this cluster: ${TRY}`,
  REVOKED: `the token was revoked: ask a cluster administrator for a new one (${tokenRecipe()})`,
  EXPIRED: 'the token has expired: ask a cluster administrator for a new one (fsched token rotate)',
  UNCONFIRMED: 'the cluster was restored: ask an administrator to confirm the token (fsched token confirm)',
};

/**
 * Returns the caller's principal, or null if the caller is anonymous.
 * @param mayWait called before waiting for an unknown token to replicate; throws if the caller is rate-limited
 * @throws ApiError for a request from a foreign web page, and rejects with one for an invalid token
 */
export function identify(
  headers: IncomingHttpHeaders,
  client: Client,
  { authenticator, options }: AuthDependencies,
  mayWait: () => Promise<void>,
): Promise<Principal | null> {
  if (client.claim !== undefined) return Promise.resolve(principalOfFunction(client.claim));
  if (headers.authorization !== undefined)
    return authenticateBearer(headers.authorization, authenticator, mayWait);
  if (client.member === null) {
    checkNotBrowserAttack(headers, client, options);
    if (cameThroughProxy(headers, options)) return Promise.resolve(null);
  }
  return authenticator.vouchFor(client);
}

export const bearerTokenOf = (authorization: string): string | undefined =>
  /^Bearer +(\S+) *$/i.exec(authorization)?.[1];

export async function authenticateBearer(
  authorization: string,
  authenticator: Pick<Authenticator, 'bearer'>,
  mayWait: () => Promise<void>,
): Promise<Principal> {
  const token = bearerTokenOf(authorization);
  if (token === undefined) throw unauthorized(`unsupported or malformed Authorization header: ${TRY}`);
  const known = await authenticator.bearer(token, mayWait);
  if (known.ok) return known.value;
  if (known.error === 'UNDECIDED') {
    const message = 'this node cannot verify the token yet: try again in a second';
    throw new ApiError('UNAVAILABLE', message, { 'retry-after': '1' });
  }
  throw unauthorized(FAULTS[known.error], 'invalid_token');
}

export const needsToken = (): ApiError =>
  unauthorized(
    `authentication required: ${TRY}; only local requests from root, or from the node's user if runs are isolated from it, need no token`,
  );

/** `error` is an error code from RFC 6750, section 3.1. */
const unauthorized = (message: string, error?: string): ApiError =>
  new ApiError('UNAUTHORIZED', message, challenge(error));
const challenge = (error?: string, scope?: Scope) => ({
  'www-authenticate': ['Bearer realm="fsched"', error && `error="${error}"`, scope && `scope="${scope}"`]
    .filter(Boolean)
    .join(', '),
});

/** Returns a verb phrase that names the missing scope and the remedy, or null if the caller has the scope. */
export function scopeProblem({ scope, who, tokenId, tenant }: Principal, needed: Scope): string | null {
  if (includes(scope, needed)) return null;
  const what = tokenId === null ? who : `the token "${who}" (${tokenId})`;
  return `needs the scope "${needed}", but ${what} has "${scope}": use a token with that scope (${tokenRecipe(['--scope', needed], tenant)})`;
}

/** @throws ApiError FORBIDDEN, naming the missing scope */
export function checkScope(principal: Principal, needed: Scope): void {
  const problem = scopeProblem(principal, needed);
  if (problem !== null)
    throw new ApiError('FORBIDDEN', `this request ${problem}`, challenge('insufficient_scope', needed));
}

/**
 * Whether the request came through a reverse proxy: it has a proxy header or uses one of the allowed host names. A
 * local proxy acts for remote clients, so the user that runs the proxy must not be trusted.
 */
function cameThroughProxy(headers: IncomingHttpHeaders, { allowedHosts }: TrustOptions): boolean {
  const { host = '', origin = '' } = headers;
  const names = [nameIn(host), URL.canParse(origin) ? new URL(origin).hostname : ''];
  const proxyHeaders = ['forwarded', 'via', 'x-real-ip'];
  return (
    names.some((name) => isOneOf(name, allowedHosts)) ||
    Object.keys(headers).some((name) => proxyHeaders.includes(name) || name.startsWith('x-forwarded-'))
  );
}

/**
 * Rejects requests from foreign web pages, which would otherwise inherit the trust of the local user who runs the
 * browser. The Host header reveals DNS rebinding, and the Origin header reveals cross-origin requests.
 */
function checkNotBrowserAttack(
  headers: IncomingHttpHeaders,
  { isTls }: Client,
  { allowedHosts }: TrustOptions,
): void {
  const { host, origin } = headers;
  if (host !== undefined && !isTrustedHost(host, allowedHosts)) {
    throw new ApiError(
      'FORBIDDEN',
      'the Host header names a host that this node does not know (DNS rebinding?): use its IP address or localhost, send a token, or start the node with --allowed-host NAME',
    );
  }
  if (origin !== undefined && !isSameOrigin(origin, host, allowedHosts, isTls ? 'https:' : 'http:')) {
    throw new ApiError('FORBIDDEN', 'cross-origin requests need an API token');
  }
}

function isTrustedHost(header: string, allowedHosts: readonly string[]): boolean {
  const name = nameIn(header);
  return isIP(name) !== 0 || name === 'localhost' || isOneOf(name, allowedHosts);
}

/** The host name in a Host header, without the port. */
const nameIn = (header: string): string => unbracket(header.replace(/:\d+$/, '')).toLowerCase();

const isOneOf = (name: string, hosts: readonly string[]): boolean =>
  hosts.some((host) => host.toLowerCase() === name.toLowerCase());

/** Whether the page was served by this node, or by a reverse proxy under an allowed host name (HTTP or HTTPS). */
function isSameOrigin(
  origin: string,
  host: string | undefined,
  allowedHosts: readonly string[],
  protocol: string,
): boolean {
  if (host === undefined || !URL.canParse(origin)) return false;
  const url = new URL(origin);
  const isProxied = ['http:', 'https:'].includes(url.protocol) && isOneOf(url.hostname, allowedHosts);
  return (url.protocol === protocol && url.host === new URL(`${protocol}//${host}`).host) || isProxied;
}
