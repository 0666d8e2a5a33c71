/** Administration of the cluster: members, leadership and backups. */

import type { LogLevel } from '../../../../protocols/schema/fields.ts';
import type { Member } from '../../../../protocols/schema/member.ts';
import { type Answer, fail, notFound, succeed } from '../../../../protocols/schema/outcome.ts';
import { keyOfProblem, type Problem } from '../../../../protocols/schema/problem.ts';
import type { ClusterView, DrainProgress } from '../../../../protocols/schema/views.ts';
import type { NodeId } from '../../../cluster/consensus/types.ts';
import type { BlobStorageView, ClusterBackend } from '../../rest/backend.ts';
import { openBackup } from '../backup.ts';
import { listProblems, viewCluster } from '../cluster-view.ts';
import type { BackendDependencies } from './dependencies.ts';
import type { MasterAccess } from './master-access.ts';

export function clusterBackend(deps: BackendDependencies, access: MasterAccess): ClusterBackend {
  function ofMaster(): Problem[] | undefined {
    const master = deps.master();
    if (master === null) return undefined;
    // The master's own node reports its problems like any other.
    const ofServices = deps.ownProblems().filter(({ subject }) => subject.kind !== 'node');
    return [...ofServices, ...master.volumes.health.problems(), ...master.finder.found];
  }

  function drainOf(node: NodeId): DrainProgress {
    const master = deps.master();
    if (master === null) return { inProgress: true, obstacles: [] };
    const { inProgress, obstacles } = master.budgets.drains.progressOf(node);
    return { inProgress: inProgress || master.sources.coordinator.mayHaveConsumersOn(node), obstacles };
  }

  const confirmed = (): readonly Problem[] => deps.master()?.notifier.confirmed ?? [];

  return {
    cluster(tenant = null): ClusterView {
      // A problem that was reported stays in the view until it has ended.
      const known = new Set(confirmed().map(keyOfProblem));
      const problems = ofMaster()?.map((each) =>
        known.has(keyOfProblem(each)) ? { ...each, isTentative: false } : each,
      );
      const view = viewCluster(deps, problems, tenant);
      const members = view.members.map((each) =>
        each.drained && tenant === null ? { ...each, drain: drainOf(each.member.id) } : each,
      );
      return { ...view, members };
    },
    allProblems: () => listProblems(deps, ofMaster()),
    problems: confirmed,
    searchProblems: () =>
      access.run(async (master) => {
        await master.finder.search();
        return succeed(ofMaster() ?? []);
      }),

    addWorker(host: string): Promise<Answer<Member>> {
      return access.run(() => deps.invite(host));
    },

    removeWorker: (id) => access.runAndPropagate((master) => master.remove(id)),
    drainWorker: (id, drained) => access.run((master) => master.drain(id, drained)),
    setLogLevel: (id, level) => access.run(() => setLogLevel(id, level, deps)),
    transferMaster: (to) => access.run(async (master) => master.leaderTransfer.begin(to)),
    backUp: () => access.run(() => openBackup({}, deps)),
    blobStorage: () => viewBlobStorage(deps),
    blobStatistics: deps.blobStatistics,
  };
}

/** Describes where the cluster stores its blobs, and each member's blob storage setting. */
function viewBlobStorage({
  stateStore,
  statusCache,
  consensus,
  master,
}: BackendDependencies): BlobStorageView {
  const { voters } = consensus.status().configuration;
  const blobs = master()?.blobs;
  return {
    storage: stateStore.blobStorage,
    migration: blobs?.progress ?? null,
    obstacle: blobs?.obstacle ?? null,
    members: stateStore.members().map(({ id, name }) => ({
      name,
      voter: voters.includes(id),
      setting: statusCache.get(id)?.notice.blobStore ?? null,
    })),
  };
}

/** Called on the master to change a member's log level until that member restarts. */
async function setLogLevel(
  id: NodeId,
  level: LogLevel,
  { stateStore, consensus, mesh }: BackendDependencies,
): Promise<Answer<void>> {
  const member = stateStore.member(id);
  if (member === undefined) return notFound(`${id} is not a member; see /cluster/workers`);
  const masterTerm = consensus.status().term;
  const answer = await mesh.call(id, { type: 'log-level', level, masterTerm });
  if (answer.ok && answer.value.type === 'ok') return succeed(undefined);
  const why = !answer.ok
    ? answer.error.message
    : answer.value.type === 'refused'
      ? answer.value.message
      : 'it sent an unexpected response';
  const advice = 'check that it is running and has this version';
  return fail({
    code: 'UNAVAILABLE',
    message: `${member.name} did not change its log level: ${why}; ${advice}`,
  });
}
