/** Implements `worker/add`: invites a running node to leave its own empty cluster and join this one. */
import type { KnownPeer, Member } from '../../../protocols/schema/member.ts';
import { type Answer, fail, succeed } from '../../../protocols/schema/outcome.ts';
import { pause } from '../../base/lib/pause.ts';
import type { Clock, Logger } from '../../base/lib/ports.ts';
import { parseTarget } from '../../base/net/addresses.ts';
import type { JoinFailure, Mesh } from '../../cluster/mesh/types.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { Master } from '../../master/master.ts';

export interface InvitationDependencies {
  readonly master: () => Master | null;
  readonly mesh: Pick<Mesh, 'join'>;
  readonly stateStore: Pick<StateStore, 'member'>;
  readonly clusterId: () => string | null;
  readonly knownPeers: () => readonly KnownPeer[];
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * How long to delay the report of a failure. It is slightly longer than the dial timeout, so that a closed port and an
 * unresponsive port take equally long to report.
 */
export const SILENCE_MS = 3250;

/**
 * Failures that are reported to the caller. All other failures look alike, so that callers cannot scan the node's
 * network.
 */
const REPORTED_FAILURES: ReadonlySet<JoinFailure['code']> = new Set([
  'WRONG_TOKEN',
  'BANNED',
  'REVOKED',
  'EXPIRED',
  'USED_UP',
  'NOT_READY',
  'NO_TOKEN',
]);

/** @param host HOST, HOST:PORT or multiaddr of the node's mesh address */
export async function invite(host: string, dependencies: InvitationDependencies): Promise<Answer<Member>> {
  const { mesh, clusterId, knownPeers, clock, logger } = dependencies;
  const target = await parseTarget(host);
  if (!target.ok) return fail({ code: 'BAD_REQUEST', message: target.error });
  const request = { type: 'invite', clusterId: clusterId() ?? '', members: knownPeers() } as const;
  const begunAtMs = clock.monotonicMs();
  const outcome = await mesh.join(host, request);
  if (!outcome.ok) {
    const { code, message, peer } = outcome.error;
    // A node that is already a member needs no token, so the invitation succeeds.
    const known =
      code === 'NO_TOKEN' && peer !== undefined ? dependencies.stateStore.member(peer) : undefined;
    if (known) return succeed(known);
    logger.info({ target: host, code, reason: message }, 'invitation failed');
    if (code === 'SELF') return fail({ code: 'CONFLICT', message: `${host} is this node itself` });
    if (code === 'FORBIDDEN') return fail({ code: 'BAD_REQUEST', message });
    if (REPORTED_FAILURES.has(code)) return unresponsive(host, message);
    await pause(clock, begunAtMs + SILENCE_MS - clock.monotonicMs());
    const advice = 'check the address, the firewall, and that a node runs there and listens beyond loopback';
    return unresponsive(host, `no node responded; ${advice} (the master's log has details)`);
  }
  const { peer, response, tokenId } = outcome.value;
  if (response.type !== 'accepted') {
    const message = response.type === 'refused' ? response.message : 'it sent an unexpected response';
    return fail({ code: 'CONFLICT', message: `worker node ${host} did not join: ${message}` });
  }
  if (response.member.id !== peer || tokenId === null) {
    return fail({ code: 'CONFLICT', message: `worker node ${host} gave the id of another node` });
  }
  const master = dependencies.master();
  if (master) return master.joinHandler.admitInvited(tokenId, response.member, response.featureLevel);
  return fail({
    code: 'NO_MASTER',
    message: 'the master changed meanwhile; add the node again',
    retryAfterSeconds: 1,
  });
}

const unresponsive = (host: string, why: string): Answer<never> =>
  fail({ code: 'WORKER_UNRESPONSIVE', message: `worker node ${host} is unresponsive: ${why}` });
