/** The cluster as operators see and administer it. On the master, its views include what the master has found. */

import type { Readable } from 'node:stream';
import type { BlobStorage } from '../../../protocols/schema/blob-storage.ts';
import type { LogLevel, NodeId } from '../../../protocols/schema/fields.ts';
import { type Answer, fail, notFound, succeed } from '../../../protocols/schema/outcome.ts';
import { keyOfProblem, type Problem } from '../../../protocols/schema/problem.ts';
import type { ClusterView, DrainProgress } from '../../../protocols/schema/views.ts';
import type { Mesh } from '../../cluster/mesh/types.ts';
import type { MigrationProgress } from '../../master/files/blob-migration.ts';
import type { Master } from '../../master/master.ts';
import { type BackupDependencies, openBackup } from './backup.ts';
import { type ClusterViewDependencies, listProblems, viewCluster } from './cluster-view.ts';

export interface BlobStorageView {
  readonly storage: BlobStorage;
  /** The progress of the blob migration. Null unless a migration is under way and this node is the master. */
  readonly migration: MigrationProgress | null;
  readonly obstacle: string | null;
  readonly members: readonly {
    readonly name: string;
    readonly voter: boolean;
    readonly setting: string | null;
  }[];
}

export interface ClusterServiceDependencies
  extends ClusterViewDependencies,
    Pick<BackupDependencies, 'blobSync' | 'blobStore' | 'logger'> {
  readonly master: () => Master | null;
  readonly mesh: Pick<Mesh, 'id' | 'peers' | 'duplicatePeers' | 'call'>;
  readonly ownProblems: () => readonly Problem[];
}

export class ClusterService {
  readonly #deps: ClusterServiceDependencies;

  constructor(dependencies: ClusterServiceDependencies) {
    this.#deps = dependencies;
  }

  /** @param tenant the tenant that the caller's token is bound to, which hides other tenants' warnings and runs */
  view(tenant: string | null = null): ClusterView {
    // A problem that was reported stays in the view until it has ended.
    const known = new Set(this.#deps.master()?.notifier.confirmed.map(keyOfProblem));
    const problems = this.problemsOfMaster()?.map((each) =>
      known.has(keyOfProblem(each)) ? { ...each, isTentative: false } : each,
    );
    const view = viewCluster(this.#deps, problems, tenant);
    const members = view.members.map((each) =>
      each.drained && tenant === null ? { ...each, drain: this.#drainOf(each.member.id) } : each,
    );
    return { ...view, members };
  }

  /** The list behind the cluster's health, with tentative problems and remarks. */
  allProblems(): readonly Problem[] {
    return listProblems(this.#deps, this.problemsOfMaster());
  }

  /** All problems but those of nodes. Undefined unless this node is the master. */
  problemsOfMaster(): Problem[] | undefined {
    const master = this.#deps.master();
    if (master === null) return undefined;
    // The master's own node reports its problems like any other.
    const ofServices = this.#deps.ownProblems().filter(({ subject }) => subject.kind !== 'node');
    return [...ofServices, ...master.volumes.health.problems(), ...master.finder.found];
  }

  /** Describes where the cluster stores its blobs, and each member's blob storage setting. */
  blobStorage(): BlobStorageView {
    const { stateStore, statusCache, consensus, master } = this.#deps;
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

  /** Streams a backup of the current cluster state for `fsched restore`. A truncated stream is not a valid backup. */
  backUp(): Promise<Answer<Readable>> {
    return openBackup({}, this.#deps);
  }

  /** Called on the master to change a member's log level until that member restarts. */
  async setLogLevel(id: NodeId, level: LogLevel): Promise<Answer<void>> {
    const { stateStore, consensus, mesh } = this.#deps;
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

  #drainOf(node: NodeId): DrainProgress {
    const master = this.#deps.master();
    if (master === null) return { inProgress: true, obstacles: [] };
    const { inProgress, obstacles } = master.budgets.drains.progressOf(node);
    return { inProgress: inProgress || master.sources.coordinator.mayHaveConsumersOn(node), obstacles };
  }
}
