/** Who is at the other end of a request, before any credentials are checked. */
import type { IncomingHttpHeaders } from 'node:http';
import Type from 'typebox';
import { CallChain, Callees } from '../../../protocols/schema/callers.ts';
import { isValid } from '../../../protocols/schema/check.ts';
import type { NodeId } from '../../../protocols/schema/fields.ts';
import { orNull } from '../../base/lib/or-null.ts';
import { CLAIM_HEADER, CLIENT_ADDRESS_HEADER } from './http-headers.ts';
import type { RestOptions } from './options.ts';
import type { FunctionClaim } from './principal.ts';
import { clientAddress, isTrustedProxy, readAddress } from './trusted-proxies.ts';

/** The addresses of a TCP connection. */
export interface Endpoints {
  readonly remoteAddress?: string | undefined;
  readonly remotePort?: number | undefined;
  readonly localAddress?: string | undefined;
  readonly localPort?: number | undefined;
  /** Set by a gateway for a connection to a process's own endpoint, which has no addresses on the node. */
  readonly isInstance?: true;
}

export const endpointsOf = ({
  remoteAddress,
  remotePort,
  localAddress,
  localPort,
}: Endpoints): Endpoints => ({
  remoteAddress,
  remotePort,
  localAddress,
  localPort,
});

export interface Client {
  /**
   * The address for limits, logs and events. Empty for a function, for a client that has gone, and for a request that
   * a member has forwarded without it.
   */
  readonly address: string;
  /** Whether the connection is a trusted proxy's, so that `address` need not be the connection's. */
  readonly isProxied: boolean;
  readonly isTls: boolean;
  /** The member that forwarded the request over the mesh, or null if it arrived at one of this node's listeners. */
  readonly member: NodeId | null;
  /** The connection, by which a local user is recognized. */
  readonly socket: Endpoints;
  /** Present if the request is a function's. This replaces all other credentials. */
  readonly claim?: FunctionClaim;
}

const Claim = Type.Object({ calls: Callees, callers: CallChain });
/** A claim that cannot be read must not leave its request with the rights of the node that has passed it on. */
const NO_RIGHTS: FunctionClaim = { calls: [], callers: ['unknown/unknown'] };

/** The value of CLAIM_HEADER. */
export const encodeClaim = (claim: FunctionClaim): string => encodeURIComponent(JSON.stringify(claim));

function decodeClaim(text: unknown): FunctionClaim {
  const claim: unknown = orNull(() => JSON.parse(decodeURIComponent(String(text))));
  return isValid(Claim, claim) && claim.callers.length > 0 ? claim : NO_RIGHTS;
}

export const clientOfFunction = (claim: FunctionClaim, member: NodeId | null = null): Client => ({
  address: '',
  isProxied: false,
  isTls: false,
  member,
  socket: {},
  claim,
});

export function clientOf(
  socket: Endpoints,
  headers: IncomingHttpHeaders,
  { tls, trustedProxies }: Pick<RestOptions, 'tls' | 'trustedProxies'>,
  member: NodeId | null,
): Client {
  const isTls = tls !== null || 'encrypted' in socket;
  const isVouchedFor = member !== null && headers.authorization === undefined;
  if (socket.isInstance || (isVouchedFor && headers[CLAIM_HEADER] !== undefined))
    return clientOfFunction(decodeClaim(headers[CLAIM_HEADER]), member);
  if (member !== null) {
    const reported = readAddress(String(headers[CLIENT_ADDRESS_HEADER] ?? ''));
    return { address: reported ?? '', isProxied: false, isTls, member, socket };
  }
  const { remoteAddress = '' } = socket;
  const peer = remoteAddress[0] === ':' ? remoteAddress.replace(/^::ffff:(?=\d+\.)/, '') : remoteAddress;
  const isProxied = isTrustedProxy(peer, trustedProxies);
  const address = isProxied
    ? clientAddress(peer, String(headers['x-forwarded-for'] ?? ''), trustedProxies)
    : peer;
  return { address, isProxied, isTls, member, socket };
}

/** The address for logs and the audit log, if it is known. It omits an IPv6 zone, which has a meaning only on one node. */
export const loggedAddress = ({ address }: Client): string | undefined =>
  address.replace(/%.*/, '') || undefined;
