/**
 * Join and inspect requests to a node that may not know this node. The client dials a user-supplied address, proves
 * that it has a join token or a node key, and then sends the request.
 */
import { generateKeyPair } from '@libp2p/crypto/keys';
import type { Connection, Libp2p, Stream } from '@libp2p/interface';
import type { Multiaddr } from '@multiformats/multiaddr';
import { requestInspection } from '../../../protocols/inspect/client.ts';
import { INSPECT_PROTOCOL } from '../../../protocols/inspect/index.ts';
import { requestJoin } from '../../../protocols/join/client.ts';
import { JOIN_PROTOCOL } from '../../../protocols/join/index.ts';
import type { Credential, CredentialLookup } from '../../../protocols/proof/index.ts';
import type { JoinRequest, ProofRefusal } from '../../../protocols/schema/messages.ts';
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { deadline } from '../../../protocols/wire/deadline.ts';
import type { Clock } from '../../base/lib/ports.ts';
import { parseTarget } from '../../base/net/addresses.ts';
import type { DialRules } from '../../base/net/dial-rules.ts';
import { systemClock } from '../../base/os/adapters.ts';
import type { NodeId } from '../consensus/types.ts';
import { dialable } from './dialable.ts';
import {
  asDialFailure,
  asJoinFailure,
  asRefusal,
  banned,
  forbidden,
  rejectedKeyMessage,
} from './failures.ts';
import { createDialler, JOIN_DIAL_TIMEOUT_MS } from './libp2p-settings.ts';
import { openStream } from './open-stream.ts';
import type { JoinFailure, JoinOutcome, MeshAuthenticator } from './types.ts';

interface Dialler {
  readonly host: Libp2p;
  readonly clock: Clock;
  /** Restricts the addresses to dial. Null allows any address, and is used for targets from this node's operator. */
  readonly rules: DialRules | null;
  /** Called once the peer's identity is known. Returns a function to call when the exchange ends. */
  readonly onBegin?: (connection: Connection) => () => void;
}

/** Requests to join the cluster of the node at `target`, or invites that node into this node's cluster. */
export async function joinThrough(
  target: string,
  request: JoinRequest,
  authenticator: MeshAuthenticator,
  dialler: Dialler,
): Promise<Outcome<JoinOutcome, JoinFailure>> {
  const response = await requestOnce(target, JOIN_PROTOCOL, dialler, (stream, ids) =>
    requestJoin(
      stream,
      request,
      { credential: authenticator.credential, lookUp: tokensOnly(authenticator, ids.peer), ...ids },
      { timers: dialler.clock },
    ),
  );
  return response.ok ? succeed({ peer: response.value.peer, ...response.value.answer }) : response;
}

/** A lookup that accepts only join tokens. Joining and invited nodes cannot authenticate with a node key. */
export const tokensOnly =
  (authenticator: MeshAuthenticator, peer: NodeId): CredentialLookup =>
  ({ type, id }) =>
    type === 'token' ? authenticator.known(id, peer) : null;

/**
 * Requests a node's view of itself, for `fsched inspect`. Needs no local daemon and uses a temporary peer id. The view
 * is returned unvalidated, because the node may be newer than this program.
 */
export async function inspectPeer(
  target: string,
  credential: Credential,
  { clock = systemClock }: { readonly clock?: Clock } = {},
): Promise<Outcome<{ readonly peer: NodeId; readonly view: unknown }, JoinFailure>> {
  const host = await createDialler(await generateKeyPair('Ed25519'));
  await host.start();
  try {
    const response = await requestOnce(
      target,
      INSPECT_PROTOCOL,
      { host, clock, rules: null },
      (stream, ids) => requestInspection(stream, { credential, ...ids }, { timers: clock }),
    );
    if (!response.ok && response.error.code === 'WRONG_TOKEN' && credential.bearer.type === 'peer')
      return fail({ ...response.error, message: rejectedKeyMessage(target) });
    return response.ok ? succeed({ peer: response.value.peer, view: response.value.answer.view }) : response;
  } finally {
    await host.stop();
  }
}

/**
 * Dials `target` and sends one request. `target` is HOST[:PORT] or a multiaddr. If the target has no peer id, any peer
 * at that address is accepted.
 */
async function requestOnce<T extends object>(
  target: string,
  protocol: string,
  { host, clock, rules, onBegin }: Dialler,
  exchange: (
    stream: Stream,
    ids: { readonly self: NodeId; readonly peer: NodeId },
  ) => Promise<T | { readonly refusal: ProofRefusal }>,
): Promise<Outcome<{ readonly peer: NodeId; readonly answer: T }, JoinFailure>> {
  const dialled = await dialTarget(target, { host, clock, rules });
  if (!dialled.ok) return dialled;
  const connection = dialled.value;
  const peer = connection.remotePeer.toString();
  const end = onBegin?.(connection);
  try {
    const stream = await openStream(connection, protocol, { clock });
    const answer = await exchange(stream, { self: host.peerId.toString(), peer });
    if (!('refusal' in answer)) return succeed({ peer, answer });
    return fail({ ...asRefusal(target, answer.refusal), peer });
  } catch (cause) {
    return fail(wasRejectedByGate(connection, cause) ? banned(target) : asJoinFailure(target, cause));
  } finally {
    end?.();
  }
}

/** Connects to the peer at `target` and completes the Noise handshake. */
export async function dialTarget(
  target: string,
  { host, clock, rules }: Omit<Dialler, 'onBegin'>,
): Promise<Outcome<Connection, JoinFailure>> {
  const address = await parseTarget(target);
  if (!address.ok) return fail({ code: 'UNREACHABLE', message: address.error });
  const addresses =
    rules === null ? [address.value] : await dialable(address.value, rules).catch((cause: Error) => cause);
  if (addresses instanceof Error) return fail(asDialFailure(target, addresses));
  if (addresses.length === 0) return fail(forbidden(target));
  const dialled = await dial(host, addresses, clock, rules === null ? null : JOIN_DIAL_TIMEOUT_MS);
  return dialled.ok ? dialled : fail(asDialFailure(target, dialled.error.cause));
}

async function dial(
  host: Libp2p,
  addresses: readonly Multiaddr[],
  clock: Clock,
  limitMs: number | null,
): Promise<Outcome<Connection, { readonly cause: unknown }>> {
  using limit = limitMs === null ? null : deadline(limitMs, clock);
  const options = limit === null ? {} : { signal: limit.signal };
  return host.dial([...addresses], options).then(succeed, (cause: unknown) => fail({ cause }));
}

/**
 * Whether the peer's connection gate rejected this node because of too many connections, from this address or in
 * total. Only the gate closes a connection right after the Noise handshake, before a protocol is negotiated.
 */
function wasRejectedByGate(connection: Connection, cause: unknown): boolean {
  const early =
    !(cause instanceof Error) || (cause.name !== 'WireError' && cause.name !== 'UnsupportedProtocolError');
  return early && connection.status !== 'open';
}
