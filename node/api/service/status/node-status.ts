/**
 * Builds this node's status reports: the capacity that it gossips, the cluster summary (digest) that it gossips while
 * it is the master, and the full view for `fsched inspect`.
 */

import type { ModelHost } from '../../../../predictor/model-host.ts';
import type {
  CapacityNotice,
  ClusterDigest,
  LogProgress,
  NodeEnforcement,
} from '../../../../protocols/schema/capacity.ts';
import { MAX_TROUBLES } from '../../../../protocols/schema/capacity.ts';
import { SUPPORTED_LEVEL } from '../../../../protocols/schema/features.ts';
import type { LimitStatus } from '../../../../protocols/schema/limits.ts';
import { degradesCluster, describeProblems, type Problem } from '../../../../protocols/schema/problem.ts';
import type { NodeOptions } from '../../../../protocols/schema/restoration.ts';
import type { Inspection } from '../../../../protocols/schema/views.ts';
import type { InterpreterOffers } from '../../../base/lib/interpreter-choice.ts';
import type { DiskStatus } from '../../../base/os/disk-space.ts';
import type { MachineReading } from '../../../base/os/machine.ts';
import type { Mesh } from '../../../cluster/mesh/types.ts';
import { OWN_ARCHITECTURE } from '../../../code/images/start.ts';
import type { Topology } from '../../../llc/types.ts';
import { unconfinedTenants } from '../../../master/functions/sandbox-warnings.ts';
import type { AttemptService } from '../../../worker/attempt-service.ts';
import type { Interpreters } from '../../../worker/interpreters.ts';
import type { ProfilerSet } from '../../../worker/profilers/profiler-set.ts';
import { type ClusterViewDependencies, viewCluster } from '../cluster-view.ts';
import type { MasterLifecycle } from '../master-lifecycle.ts';
import type { ModelSync } from '../sync/model-sync.ts';
import type { StateCheck } from './state-check.ts';

export interface NodeStatusReporterOptions {
  readonly name: string;
  readonly version: string;
  readonly labels: readonly string[];
  /** Memory limit per run, in bytes. Null if there is none. */
  readonly memoryLimit: number | null;
}

export interface NodeStatusReporterDependencies extends ClusterViewDependencies {
  /** This node's `--blob-store`, which a reload may change. */
  readonly blobStoreSetting?: () => string | null;
  /** This node's `--observe`, which a reload may change. */
  readonly observes?: () => boolean;
  /** The options that a backup records, which a reload may change. */
  readonly nodeOptions?: () => NodeOptions;
  readonly mesh: Pick<Mesh, 'id' | 'addresses' | 'peers' | 'duplicatePeers'>;
  readonly topology: Topology;
  readonly attempts: Pick<AttemptService, 'capacity' | 'held'>;
  readonly profilers: Pick<ProfilerSet, 'names'>;
  readonly interpreters: Pick<Interpreters, 'missing'>;
  readonly functions: { readonly offers: InterpreterOffers; readonly sharedWith: readonly string[] };
  readonly executor: {
    readonly allowsNetwork: boolean;
    readonly sandboxed: boolean;
    readonly sandboxNotice?: Pick<CapacityNotice, 'sharesNetwork' | 'sandboxLacks' | 'trustedOnly'>;
    readonly limitStatus: LimitStatus | null;
  };
  readonly host: Pick<ModelHost, 'info'>;
  readonly modelSync: Pick<ModelSync, 'healthWarning'>;
  readonly masterLifecycle: Pick<MasterLifecycle, 'master'>;
  readonly check: Pick<StateCheck, 'newest'>;
  readonly readMachine: () => MachineReading;
  /** Whether this node currently starts new runs. */
  readonly takesRuns: () => boolean;
  readonly lowDisk?: () => CapacityNotice['lowDisk'];
  readonly dataDisk?: () => DiskStatus | null;
  readonly logProgress: () => LogProgress;
  readonly ownProblems: () => readonly Problem[];
  /** How this node confines runs to their cache ways. */
  readonly enforcement: () => NodeEnforcement;
  /** The last cluster summary (digest) that the master gossiped, or null. */
  readonly lastDigest: () => ClusterDigest | null;
  /** The address of this node's REST API. */
  readonly rest: { readonly url: string };
}

/** Some network file systems report more space than a message can state. */
const spareBytesOf = ({ freeBytes, reserveBytes }: DiskStatus): number =>
  Math.min(Number.MAX_SAFE_INTEGER, Math.floor(freeBytes - reserveBytes));

export class NodeStatusReporter {
  readonly #options: NodeStatusReporterOptions;
  readonly #deps: NodeStatusReporterDependencies;
  readonly #startedAtMs: number;

  constructor(options: NodeStatusReporterOptions, dependencies: NodeStatusReporterDependencies) {
    this.#options = options;
    this.#deps = dependencies;
    this.#startedAtMs = dependencies.clock.nowMs();
  }

  capacity(): Omit<CapacityNotice, 'sequence'> {
    const { mesh, topology, attempts, profilers, host, enforcement, readMachine, takesRuns, ownProblems } =
      this.#deps;
    const { version: modelVersion } = host.info();
    const { name, version, labels, memoryLimit } = this.#options;
    const blobStore = this.#deps.blobStoreSetting?.();
    const problems = ownProblems().filter(degradesCluster);
    const lowDisk = this.#deps.lowDisk?.();
    const disk = this.#deps.dataDisk?.();
    return {
      node: mesh.id,
      name,
      version,
      startedAtMs: this.#startedAtMs,
      atMs: this.#deps.clock.nowMs(),
      featureLevel: SUPPORTED_LEVEL,
      mostMemoryBytes: memoryLimit,
      ...(labels.length > 0 && { labels }),
      missingInterpreters: this.#deps.interpreters.missing,
      ...this.#deps.functions.offers,
      allowsNetwork: this.#deps.executor.allowsNetwork,
      ...(this.#deps.executor.sandboxed && { sharedWith: [...this.#deps.functions.sharedWith] }),
      ...this.#deps.executor.sandboxNotice,
      ...(this.#deps.executor.sandboxed && { imageArchitecture: OWN_ARCHITECTURE }),
      ...(blobStore && { blobStore }),
      ...(this.#deps.observes?.() && { observes: true }),
      cpuModel: topology.cpuModel,
      enforcement: enforcement(),
      ...readMachine(),
      ...attempts.capacity(),
      profilers: profilers.names(),
      modelVersion,
      takesRuns: takesRuns(),
      ...(lowDisk && { lowDisk }),
      ...(disk?.isLow === false && { spareDiskBytes: spareBytesOf(disk) }),
      logProgress: this.#deps.logProgress(),
      nodeOptions: this.#deps.nodeOptions?.() ?? {},
      troubles: describeProblems(problems, MAX_TROUBLES, 'node'),
      troubleCodes: problems.slice(0, MAX_TROUBLES).map(({ code }) => code),
    };
  }

  /** Builds the cluster digest. Returns null while this node is not the master. */
  digest(): ClusterDigest | null {
    const { consensus, stateStore, mesh, masterLifecycle, check } = this.#deps;
    if (!masterLifecycle.master) return null;
    const { term, commitIndex } = consensus.status();
    return {
      term,
      master: mesh.id,
      commitIndex,
      versions: stateStore.versions(),
      queued: stateStore.queueLength,
      running: stateStore.placedCount,
      ...(check.newest && { checksum: check.newest }),
    };
  }

  inspection(): Inspection {
    const { mesh, attempts, stateStore, host, modelSync, lastDigest, rest, executor } = this.#deps;
    const { name, version } = this.#options;
    const capacity = this.capacity();
    return {
      node: { id: mesh.id, name, version, mesh: mesh.addresses(), rest: rest.url },
      cluster: viewCluster(this.#deps),
      peers: mesh.peers(),
      capacity,
      unconfinedTenants: unconfinedTenants(stateStore.tasks(), capacity, stateStore.tenants),
      held: attempts.held(),
      ...(executor.limitStatus && { limits: executor.limitStatus }),
      digest: lastDigest(),
      model: { ...host.info(), current: stateStore.models.current, trouble: modelSync.healthWarning },
      tables: { versions: stateStore.versions(), fingerprint: stateStore.fingerprint() },
    };
  }
}
