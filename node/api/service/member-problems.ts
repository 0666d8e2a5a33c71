/** Finds the problems of the members and of the quorum, each with a remedy. */
import { type Problem, THE_CLUSTER } from '../../../protocols/schema/problem.ts';
import { isProblemCode, PROBLEMS, type ProblemCode } from '../../../protocols/schema/problem-codes.ts';
import { isWithin } from '../../../protocols/schema/tenant.ts';
import type { MemberView } from '../../../protocols/schema/views.ts';
import { MOVE_AWAY, nameVolumes, onlyCopyAdvice } from '../../../protocols/schema/volume-advice.ts';
import type { Clock } from '../../base/lib/ports.ts';
import { VIOLATIONS } from '../../cluster/consensus/protocol-violations.ts';
import type { Consensus } from '../../cluster/consensus/types.ts';
import type { NodeStatusCache } from '../../cluster/membership/node-status-cache.ts';
import { STALLED } from '../../cluster/membership/stall.ts';
import type { Mesh } from '../../cluster/mesh/types.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { ApplyResult } from '../../cluster/state/types.ts';

export interface MemberDependencies {
  readonly consensus: Pick<Consensus<ApplyResult>, 'status' | 'violations'>;
  readonly stateStore: StateStore;
  readonly statusCache: NodeStatusCache;
  readonly mesh: Pick<Mesh, 'id' | 'peers' | 'duplicatePeers'>;
  readonly clock: Clock;
}

/** Smaller clock differences are ignored. Gossip latency can account for part of a difference. */
export const SKEW_MS = 5_000;
/** How long a protocol violation or a duplicate peer id stays a problem. */
const VIOLATION_REPORT_MS = 600_000;

/**
 * @param tenant limits the volumes that are named
 * @param isMaster another node learns the master's own findings from its status
 */
export function memberProblems(
  members: readonly MemberView[],
  { stateStore, statusCache, consensus, mesh, clock }: MemberDependencies,
  tenant: string | null,
  isMaster: boolean,
): Problem[] {
  const { leader, configuration } = consensus.status();
  const problems: Problem[] = [];
  const add = (code: ProblemCode, id: string, details: string): void => {
    const { member, host = 'unknown' } = members.find((each) => each.member.id === id) ?? {};
    problems.push({
      code,
      subject: { kind: 'node', tenant: null, name: member?.name ?? id, id },
      host,
      details,
    });
  };
  const volumesOn = (id: string) =>
    stateStore.volumes
      .ready()
      .filter((each) => each.node === id && isWithin(each.tenant, tenant ?? each.tenant));
  const removal = (id: string): string =>
    `or remove it with: fsched node remove ${id}${onlyCopyAdvice(volumesOn(id))}`;

  if (leader === null)
    problems.push({
      code: 'no-master',
      subject: THE_CLUSTER,
      details: 'there is no master: start the members that are down',
    });
  for (const { member, alive, stalled, capacity } of members) {
    if (!alive) add('node-down', member.id, `it is unresponsive: start it, ${removal(member.id)}`);
    if (stalled) add('node-stalled', member.id, STALLED);
    const codes = tenant === null ? statusCache.get(member.id)?.notice.troubleCodes : undefined;
    for (const [at, details] of (alive ? (capacity?.troubles ?? []) : []).entries()) {
      const sent = codes?.[at];
      const code = isProblemCode(sent) ? sent : 'other';
      const isRepeated = code === 'node-stalled' ? stalled : isMaster && PROBLEMS[code].level !== 'node';
      if (!isRepeated) add(code, member.id, details);
    }
  }

  const { voters } = configuration;
  const lost = members.filter(
    (each) => (!each.alive || each.stalled) && voters.includes(each.member.id),
  ).length;
  if (lost > 0 && lost >= Math.ceil(voters.length / 2) - 1)
    problems.push({
      code: 'quorum-at-risk',
      subject: THE_CLUSTER,
      details: 'one more voter failure would break the quorum: bring a voter back now',
    });

  const sinceMs = clock.monotonicMs() - VIOLATION_REPORT_MS;
  for (const { id, kept, refused, lastAtMs } of mesh.duplicatePeers()) {
    if (lastAtMs < sinceMs) continue;
    const volumes = volumesOn(id);
    const newest =
      volumes.length === 0 ? '' : `; the refused one may have the newest files of ${nameVolumes(volumes)}`;
    add(
      'node-duplicate',
      id,
      `it runs twice, at ${kept} and ${refused}, and the second is refused: stop the one that has the older data, ${MOVE_AWAY}, and let it join as a new node${newest}`,
    );
  }
  for (const { peer, violation, lastAtMs } of consensus.violations()) {
    const { severity, says } = VIOLATIONS[violation];
    if (severity === 'error' && lastAtMs >= sinceMs)
      add('node-misbehaving', peer, `it ${says}: examine it, ${removal(peer)}`);
  }

  const offsets = members.flatMap(({ alive, member: { id } }) => {
    const aheadMs = alive ? (statusCache.get(id)?.aheadMs ?? null) : null;
    return aheadMs === null ? [] : { id, aheadMs };
  });
  const medianMs =
    offsets.toSorted((a, b) => a.aheadMs - b.aheadMs)[Math.floor((offsets.length - 1) / 2)]?.aheadMs ?? 0;
  for (const { id, aheadMs } of offsets) {
    const offsetMs = Math.abs(aheadMs - medianMs);
    const offset = `${Math.round(offsetMs / 1000)} s ${aheadMs > medianMs ? 'ahead of' : 'behind'}`;
    if (offsetMs >= SKEW_MS)
      add(
        'clock-skew',
        id,
        `its clock is ${offset} that of the others: synchronize it, for example with chrony`,
      );
  }
  return problems;
}
