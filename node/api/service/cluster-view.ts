/** Builds this node's view of the cluster for the REST route `/cluster` and for `fsched inspect`. */

import type { CapacityNotice } from '../../../protocols/schema/capacity.ts';
import type { Member } from '../../../protocols/schema/member.ts';
import { isWithin, tenantOf } from '../../../protocols/schema/tenant.ts';
import type { CapacityView, ClusterView, MemberView } from '../../../protocols/schema/views.ts';
import type { Volume } from '../../../protocols/schema/volume.ts';
import { MOVE_AWAY, nameVolumes, onlyCopyAdvice } from '../../../protocols/schema/volume-advice.ts';
import type { Clock } from '../../base/lib/ports.ts';
import { hostOf, isLoopback } from '../../base/net/addresses.ts';
import { VIOLATIONS } from '../../cluster/consensus/protocol-violations.ts';
import type { Consensus, ConsensusStatus } from '../../cluster/consensus/types.ts';
import type { NodeStatusCache } from '../../cluster/membership/node-status-cache.ts';
import { silenceMs } from '../../cluster/membership/pace.ts';
import { STALLED } from '../../cluster/membership/stall.ts';
import type { Mesh } from '../../cluster/mesh/types.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { ApplyResult } from '../../cluster/state/types.ts';
import { holdersByNode, sumReservations } from './reservations.ts';

/** The view shows a member as unresponsive this long before the scheduler stops giving it work. */
const EARLY_WARNING_MS = 1_500;
/** Smaller clock differences are ignored. Gossip latency can account for part of a difference. */
export const SKEW_MS = 5_000;
/** How long a protocol violation or a duplicate peer id stays in the health report. */
const VIOLATION_REPORT_MS = 600_000;

export interface ClusterViewDependencies {
  readonly consensus: Pick<Consensus<ApplyResult>, 'status' | 'violations'>;
  readonly stateStore: StateStore;
  readonly statusCache: NodeStatusCache;
  readonly mesh: Pick<Mesh, 'id' | 'peers' | 'duplicatePeers'>;
  readonly clusterId: () => string | null;
  /** Only the master has them. */
  readonly volumeWarnings?: () => readonly string[];
  readonly clock: Clock;
}

type VolumesOn = (node: string) => readonly Volume[];

/** A caller whose token is bound to a tenant. */
export interface TenantViewer {
  readonly tenant: string;
  /** The health warnings about the tenant's own objects. */
  readonly warnings: readonly string[];
}

export function viewCluster(dependencies: ClusterViewDependencies, viewer?: TenantViewer): ClusterView {
  const { stateStore, consensus, clusterId } = dependencies;
  const status = consensus.status();
  const holders = holdersByNode(stateStore);
  const members = stateStore.members().map((member) => ({
    ...viewMember(member, status, dependencies, viewer),
    drained: stateStore.isDrained(member.id),
    // A drain is complete only when the node's instances have finished their calls too.
    runs:
      stateStore.allocated.runsOn(member.id) +
      (stateStore.isDrained(member.id) ? stateStore.blocks.onNode(member.id).length : 0),
    lag: lagOf(member.id, status),
    reserved: sumReservations(
      holders.get(member.id) ?? [],
      dependencies.statusCache.get(member.id)?.notice.domains ?? [],
    ),
    instances: stateStore.blocks
      .onNode(member.id)
      .map(({ spec, state }) => ({ id: spec.id, taskId: spec.taskId, tenant: tenantOf(spec), state })),
  }));
  const volumesOn: VolumesOn = (id) =>
    stateStore.volumes
      .ready()
      .filter(({ node, tenant }) => node === id && (viewer === undefined || isWithin(tenant, viewer.tenant)));
  const reasons = [
    ...healthReasons(status, members, volumesOn),
    ...duplicatePeerReasons(members, dependencies, volumesOn),
    ...clockReasons(members, dependencies),
    ...violationReasons(members, dependencies, volumesOn),
    ...(viewer?.warnings ?? dependencies.volumeWarnings?.() ?? []),
  ];
  return {
    clusterId: clusterId(),
    featureLevel: stateStore.featureLevel,
    consensus: status,
    members,
    versions: stateStore.versions(),
    queued: stateStore.queueLength,
    running: stateStore.placedCount,
    health: {
      state: reasons.length === 0 ? 'healthy' : 'degraded',
      reasons,
      ...(viewer && { tenantReasons: viewer.warnings }),
    },
  };
}

function viewMember(
  member: Member,
  status: ConsensusStatus,
  dependencies: ClusterViewDependencies,
  viewer: TenantViewer | undefined,
): MemberView {
  const { statusCache, mesh, clock, stateStore } = dependencies;
  const aliveMs = silenceMs(stateStore.members().length) - EARLY_WARNING_MS;
  const received = statusCache.get(member.id);
  const notice = received && viewer ? noticeFor(viewer, received.notice, stateStore) : received?.notice;
  const peer = mesh.peers().find(({ id }) => id === member.id);
  const lastHeardAtMs = Math.max(received?.receivedAtMs ?? -1, peer?.lastHeardAtMs ?? -1);
  const lastHeardMs = lastHeardAtMs < 0 ? null : Math.max(0, clock.monotonicMs() - lastHeardAtMs);
  const isSelf = member.id === mesh.id;
  const alive = isSelf || (peer?.connected === true && lastHeardMs !== null && lastHeardMs < aliveMs);
  const isVoter = status.configuration.voters.includes(member.id);
  const other = isVoter ? 'voter' : member.mayVote ? 'learner' : 'worker';
  // A node that listens on all interfaces also advertises loopback, which is useless to other machines. List it last.
  const addresses = member.addresses.toSorted(
    (left, right) => Number(isLoopback(hostOf(left))) - Number(isLoopback(hostOf(right))),
  );
  return {
    member: { ...member, addresses },
    role: member.id === status.leader ? 'master' : other,
    host: hostOf(addresses[0] ?? '') || 'unknown',
    alive,
    ...(alive && received?.isStalled && { stalled: true }),
    lastHeardMs: isSelf ? 0 : lastHeardMs,
    capacity: notice ? viewCapacity(notice) : null,
  };
}

/** The member's replication lag in log entries. Only the master knows it; other nodes return null. */
function lagOf(id: string, { id: self, role, lastIndex, progress }: ConsensusStatus): number | null {
  if (id === self && role === 'leader') return 0;
  const matchIndex = progress.get(id)?.matchIndex ?? 0;
  return matchIndex === 0 ? null : lastIndex - matchIndex;
}

/**
 * Removes what a tenant may not read. A node's warnings are free text, which can name any tenant's triggers, programs
 * or runs, so all of them are withheld.
 */
function noticeFor({ tenant }: TenantViewer, notice: CapacityNotice, stateStore: StateStore): CapacityNotice {
  const runs = notice.runs.map((share, index) => {
    const run = stateStore.run(share.runId);
    // Reservations of instances are listed here too. Their ids refer to the member's `instances`.
    const isShown = run
      ? isWithin(tenantOf(run.spec), tenant)
      : stateStore.blocks.get(share.runId) !== undefined;
    return isShown ? share : { ...share, runId: `other${index}` };
  });
  const isImpaired = !notice.takesRuns && notice.troubles.length > 0;
  return { ...notice, runs, troubles: isImpaired ? ['it takes no runs; an operator can see why'] : [] };
}

function viewCapacity(notice: CapacityNotice): CapacityView {
  const { node: _, name: __, sequence: ___, startedAtMs: ____, atMs: _____, ...offsets } = notice;
  const {
    domains,
    runs,
    logProgress: _progress,
    spareDiskBytes: _spare,
    nodeOptions: _options,
    ...machine
  } = offsets;
  return {
    ...machine,
    domains: domains.map((domain) => ({ ...domain, runs: runs.filter((run) => run.domain === domain.id) })),
  };
}

/** Returns the reasons why the cluster is unhealthy, each with a remedy. Empty if the cluster is healthy. */
function healthReasons(
  status: ConsensusStatus,
  members: readonly MemberView[],
  volumesOn: VolumesOn,
): string[] {
  const reasons: string[] = [];
  const { voters } = status.configuration;
  const down = members.filter(({ alive }) => !alive);
  const stalled = members.filter((each) => each.stalled);
  const votersDown = [...down, ...stalled].filter(({ member }) => voters.includes(member.id)).length;
  if (status.leader === null) reasons.push('there is no master: start the members that are down');
  for (const { member, host } of down) {
    reasons.push(
      `${member.name} (${host}) is unresponsive: start it, or remove it with: fsched node remove ${member.id}${onlyCopyAdvice(volumesOn(member.id))}`,
    );
  }
  for (const { member, host } of stalled) reasons.push(`${member.name} (${host}): ${STALLED}`);
  for (const { member, host, alive, capacity } of members) {
    if (!alive) continue;
    for (const trouble of capacity?.troubles ?? []) reasons.push(`${member.name} (${host}): ${trouble}`);
  }
  const spare = Math.ceil(voters.length / 2) - 1 - votersDown;
  if (votersDown > 0 && spare <= 0)
    reasons.push('one more voter failure would break the quorum: bring a voter back now');
  // A stalled member may report its stall itself.
  return [...new Set(reasons)];
}

/** Reports members that recently ran as two processes. */
function duplicatePeerReasons(
  members: readonly MemberView[],
  { mesh, clock }: Pick<ClusterViewDependencies, 'mesh' | 'clock'>,
  volumesOn: VolumesOn,
): string[] {
  const since = clock.monotonicMs() - VIOLATION_REPORT_MS;
  return mesh.duplicatePeers().flatMap(({ id, kept, refused, lastAtMs }) => {
    if (lastAtMs < since) return [];
    const name = members.find(({ member }) => member.id === id)?.member.name ?? id;
    const volumes = volumesOn(id);
    const newestCopy =
      volumes.length === 0 ? '' : `; the refused one may have the newest files of ${nameVolumes(volumes)}`;
    return [
      `${name} (${id}) runs twice, at ${kept} and ${refused}, and the second is refused: stop the one that has the older data, ${MOVE_AWAY}, and let it join as a new node${newestCopy}`,
    ];
  });
}

/** Reports members whose clock differs from the median. */
function clockReasons(
  members: readonly MemberView[],
  { statusCache }: Pick<ClusterViewDependencies, 'statusCache'>,
): string[] {
  const offsets = members.flatMap((each) => {
    const aheadMs = each.alive ? (statusCache.get(each.member.id)?.aheadMs ?? null) : null;
    return aheadMs === null ? [] : [{ ...each, aheadMs }];
  });
  const sorted = offsets.map(({ aheadMs }) => aheadMs).toSorted((a, b) => a - b);
  const median = sorted[Math.floor((sorted.length - 1) / 2)] ?? 0;
  return offsets.flatMap(({ member, host, aheadMs }) => {
    const seconds = Math.round((aheadMs - median) / 1000);
    if (Math.abs(aheadMs - median) < SKEW_MS) return [];
    const offsetText = `${Math.abs(seconds)} s ${seconds > 0 ? 'ahead of' : 'behind'}`;
    return [
      `${member.name} (${host}): its clock is ${offsetText} that of the others: synchronize it, for example with chrony`,
    ];
  });
}

/** Reports members that recently sent Raft messages that no correct member would send. */
function violationReasons(
  members: readonly MemberView[],
  { consensus, clock }: Pick<ClusterViewDependencies, 'consensus' | 'clock'>,
  volumesOn: VolumesOn,
): string[] {
  const since = clock.monotonicMs() - VIOLATION_REPORT_MS;
  return consensus.violations().flatMap(({ peer, violation, lastAtMs }) => {
    const { severity, says } = VIOLATIONS[violation];
    if (severity !== 'error' || lastAtMs < since) return [];
    const name = members.find(({ member }) => member.id === peer)?.member.name ?? peer;
    return [
      `${name} ${says}: examine it, or remove it with: fsched node remove ${peer}${onlyCopyAdvice(volumesOn(peer))}`,
    ];
  });
}
