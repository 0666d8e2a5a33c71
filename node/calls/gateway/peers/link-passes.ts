/** The daemon's part in opening call links: it issues passes to members, and obtains them for its own gateways. */
import { randomBytes } from 'node:crypto';
import { HANDSHAKE_MS } from '../../../../protocols/call-link/index.ts';
import type { LinkKind, LinkPass } from '../../../../protocols/schema/call-link.ts';
import type { NodeId } from '../../../../protocols/schema/fields.ts';
import type { PeerView } from '../../../../protocols/schema/views.ts';
import type { Clock } from '../../../base/lib/ports.ts';
import type { Mesh } from '../../../cluster/mesh/types.ts';

/** Each gateway of a member opens up to four links for each tenant. */
export const MAX_UNUSED_PASSES = 256;

export interface IssuedPass {
  readonly member: NodeId;
  readonly kind: LinkKind;
  readonly key: Uint8Array;
}

export class LinkPasses {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #issued = new Map<string, IssuedPass & { readonly untilMs: number }>();

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  /** Returns null if the member has too many unused passes. */
  issue(member: NodeId, kind: LinkKind): LinkPass | null {
    const nowMs = this.#clock.monotonicMs();
    for (const [passId, { untilMs }] of this.#issued) if (nowMs >= untilMs) this.#issued.delete(passId);
    if ([...this.#issued.values()].filter((each) => each.member === member).length >= MAX_UNUSED_PASSES)
      return null;
    const passId = randomBytes(16).toString('hex');
    const key = randomBytes(32);
    this.#issued.set(passId, { member, kind, key, untilMs: nowMs + HANDSHAKE_MS });
    return { ticket: passId, key };
  }

  /** Returns null for a pass that is unknown, used or expired. */
  redeem(passId: string): IssuedPass | null {
    const pass = this.#issued.get(passId);
    this.#issued.delete(passId);
    return pass !== undefined && this.#clock.monotonicMs() < pass.untilMs ? pass : null;
  }

  revoke(member: NodeId): void {
    for (const [passId, pass] of this.#issued) if (pass.member === member) this.#issued.delete(passId);
  }
}

export interface LinkOffer extends LinkPass {
  readonly host: string;
  readonly port: number;
}

/** Returns null if the node offers no link now. */
export async function obtainPass(
  mesh: Pick<Mesh, 'call'> & { peers(): readonly Pick<PeerView, 'id' | 'remoteAddress' | 'addresses'>[] },
  node: NodeId,
  kind: LinkKind,
): Promise<LinkOffer | null> {
  const peer = mesh.peers().find(({ id }) => id === node);
  const endpoint = peer && endpointOf(peer);
  const answer = endpoint ? await mesh.call(node, { type: 'call-link', kind }) : null;
  if (!endpoint || !answer?.ok || answer.value.type !== 'call-link') return null;
  return { ...endpoint, ticket: answer.value.ticket, key: answer.value.key };
}

function partsOf(address: string): { host: string; port: number }[] {
  const [, host, port] = /^\/\w+\/([^/]+)\/tcp\/(\d+)/.exec(address) ?? [];
  return host === undefined ? [] : [{ host, port: Number(port) }];
}

/**
 * Returns a member's mesh port at the IP address from which it is connected, so a member cannot make this node dial a
 * third machine. The connection's own port is of use only if this node has dialled it.
 */
export function endpointOf({ remoteAddress, addresses }: Pick<PeerView, 'remoteAddress' | 'addresses'>) {
  const [remote] = partsOf(remoteAddress ?? '');
  const advertised = addresses.flatMap(partsOf);
  const best =
    advertised.find(({ port }) => port === remote?.port) ??
    advertised.find(({ host }) => host === remote?.host) ??
    advertised[0];
  return remote && best ? { host: remote.host, port: best.port } : null;
}
