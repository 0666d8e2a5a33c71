/** Builds this node's view of the cluster for the REST route `/cluster` and for `fsched inspect`. */

import type { CapacityNotice } from '../../../protocols/schema/capacity.ts';
import type { Member } from '../../../protocols/schema/member.ts';
import {
  concerns,
  degradesCluster,
  describeProblem,
  describeProblems,
  MAX_LISTED_PROBLEMS,
  type Problem,
  withShortName,
} from '../../../protocols/schema/problem.ts';
import { PROBLEMS } from '../../../protocols/schema/problem-codes.ts';
import { isWithin, tenantOf } from '../../../protocols/schema/tenant.ts';
import type { CapacityView, ClusterView, MemberView } from '../../../protocols/schema/views.ts';
import { NO_TENANT, selectByWeight } from '../../base/lib/tenant-shares.ts';
import { hostOf, isLoopback } from '../../base/net/addresses.ts';
import type { ConsensusStatus } from '../../cluster/consensus/types.ts';
import { silenceMs } from '../../cluster/membership/pace.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { type MemberDependencies, memberProblems } from './member-problems.ts';
import { holdersByNode, sumReservations } from './reservations.ts';

/** The view shows a member as unresponsive this long before the scheduler stops giving it work. */
const EARLY_WARNING_MS = 1_500;

export interface ClusterViewDependencies extends MemberDependencies {
  readonly clusterId: () => string | null;
}

/**
 * @param ofMaster the problems that the master has found; absent on other nodes
 * @param tenant the tenant to which the caller's token is bound
 */
export function viewCluster(
  dependencies: ClusterViewDependencies,
  ofMaster?: readonly Problem[],
  tenant: string | null = null,
): ClusterView {
  const { stateStore, consensus, clusterId } = dependencies;
  const status = consensus.status();
  const holders = holdersByNode(stateStore);
  const members = stateStore.members().map((member) => ({
    ...viewMember(member, status, dependencies, tenant),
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
  const problems = inTurns(
    listProblems(dependencies, ofMaster, tenant, members).filter(
      ({ code, isTentative }) => !isTentative && PROBLEMS[code].level !== 'remark',
    ),
  );
  const reasons = problems.filter(degradesCluster);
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
      reasons: describeProblems(reasons, MAX_LISTED_PROBLEMS),
      problems: problems
        .slice(0, MAX_LISTED_PROBLEMS)
        .map((each) => ({ code: each.code, ...each.subject, message: describeProblem(each) })),
      ...(problems.length > MAX_LISTED_PROBLEMS && {
        omittedProblems: problems.length - MAX_LISTED_PROBLEMS,
      }),
      ...(tenant !== null && {
        tenantReasons: describeProblems(
          reasons.filter((each) => concerns(tenant, each)),
          MAX_LISTED_PROBLEMS,
        ),
      }),
    },
  };
}

/** In a list that will be cut, tenants take turns, and so do the kinds of each tenant's problems. */
function inTurns(problems: readonly Problem[]): readonly Problem[] {
  if (problems.length <= MAX_LISTED_PROBLEMS) return problems;
  const byCode = selectByWeight(problems, problems.length, ({ code }) => code);
  return selectByWeight(byCode, problems.length, ({ subject }) => subject.tenant ?? NO_TENANT);
}

/** The one list of problems, which the cluster's health, the metric and webhooks read. A tenant gets its part. */
export function listProblems(
  dependencies: ClusterViewDependencies,
  ofMaster: readonly Problem[] | undefined,
  tenant: string | null = null,
  members = dependencies.stateStore
    .members()
    .map((member) => viewMember(member, dependencies.consensus.status(), dependencies, tenant)),
): Problem[] {
  return [
    ...memberProblems(members, dependencies, tenant, ofMaster !== undefined),
    ...(ofMaster ?? []).filter((each) => tenant === null || concerns(tenant, each)),
  ].map(withShortName);
}

function viewMember(
  member: Member,
  status: ConsensusStatus,
  dependencies: ClusterViewDependencies,
  tenant: string | null,
): MemberView {
  const { statusCache, mesh, clock, stateStore } = dependencies;
  const aliveMs = silenceMs(stateStore.members().length) - EARLY_WARNING_MS;
  const received = statusCache.get(member.id);
  const notice =
    received && tenant !== null ? noticeFor(tenant, received.notice, stateStore) : received?.notice;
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
function noticeFor(tenant: string, notice: CapacityNotice, stateStore: StateStore): CapacityNotice {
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
    troubleCodes: _codes,
    ...machine
  } = offsets;
  return {
    ...machine,
    domains: domains.map((domain) => ({ ...domain, runs: runs.filter((run) => run.domain === domain.id) })),
  };
}
