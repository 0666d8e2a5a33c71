/** What a node knows without a master: where the master is, how stale its own state is, and its own health. */

import type { Duplex } from 'node:stream';
import type { ModelHost } from '../../../predictor/model-host.ts';
import type { NodeId } from '../../../protocols/schema/fields.ts';
import type { LimitStatus } from '../../../protocols/schema/limits.ts';
import { degradesCluster, type Problem } from '../../../protocols/schema/problem.ts';
import type { ConsensusView } from '../../../protocols/schema/views.ts';
import type { Cancel, Clock } from '../../base/lib/ports.ts';
import type { Signal } from '../../base/lib/signal.ts';
import type { DiskStatus } from '../../base/os/disk-space.ts';
import type { Consensus } from '../../cluster/consensus/types.ts';
import { REMOVED } from '../../cluster/membership/membership.ts';
import type { Mesh } from '../../cluster/mesh/types.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { Master } from '../../master/master.ts';

const DRAINED = 'it is drained: it takes no runs until "fsched undrain"';

/** The node that serves requests which need the master. */
export type Authority =
  | { readonly kind: 'self' }
  /** `open` returns a byte stream to the master's internal HTTP server. */
  | { readonly kind: 'other'; readonly master: NodeId; readonly open: () => Promise<Duplex> }
  | { readonly kind: 'none'; readonly reason: string; readonly retryAfterSeconds: number };

export interface LocalHealth {
  readonly id: NodeId;
  readonly name: string;
  readonly version: string;
  readonly consensus: ConsensusView;
  /** Counts of Raft frames that this node dropped, by sender and reason. */
  readonly objections: readonly {
    readonly peer: NodeId;
    readonly objection: string;
    readonly count: number;
  }[];
  readonly enforcement: string;
  readonly uptimeSeconds: number;
  /** The version of the model weights in use, or null if there are none. */
  readonly modelVersion: number | null;
  /** Instructions for the operator if this node was removed from its cluster, otherwise null. */
  readonly removed: string | null;
  /** Why the node should get no more traffic: it is draining, stalled or stopping. Null in normal operation. */
  readonly leaving: string | null;
  readonly troubles: readonly Problem[];
  readonly limits?: LimitStatus | null;
  /** Disk space status. Null until it has been measured. */
  readonly room: DiskStatus | null;
  /** The number of programs that this node has started, counted separately for cold starts and warm starts. */
  readonly starts: Readonly<Record<'cold' | 'warm', number>>;
}

export interface LocalNodeDependencies {
  readonly master: () => Master | null;
  /** Signals that this node has become master or stopped being master. The signal may also fire for other reasons. */
  readonly changed: Pick<Signal, 'on'>;
  readonly consensus: Pick<Consensus<unknown>, 'status' | 'onChange' | 'violations'>;
  readonly stateStore: Pick<StateStore, 'isDrained'>;
  readonly mesh: Pick<Mesh, 'id' | 'openHttp'>;
  readonly host: Pick<ModelHost, 'info'>;
  readonly clusterId: () => string | null;
  readonly membership: { readonly isRemoved: boolean; readonly removalAdvice: string };
  readonly digests: { staleMs(): number | null };
  /** Describes the graceful shutdown or this node's stall while either lasts. Otherwise null. */
  readonly shutdown: () => string | null;
  readonly ownProblems: () => readonly Problem[];
  readonly executor: { readonly starts: LocalHealth['starts']; readonly limitStatus: LimitStatus | null };
  readonly reserve: { readonly status: DiskStatus | null };
  /** How this node enforces cache partitions. */
  readonly enforcement: () => string;
  readonly clock: Clock;
}

export class LocalNode {
  readonly #identity: Pick<LocalHealth, 'name' | 'version'>;
  readonly #deps: LocalNodeDependencies;
  readonly #startedAtMs: number;

  constructor(identity: Pick<LocalHealth, 'name' | 'version'>, dependencies: LocalNodeDependencies) {
    this.#identity = identity;
    this.#deps = dependencies;
    this.#startedAtMs = dependencies.clock.monotonicMs();
  }

  authority(): Authority {
    const { master, consensus, membership } = this.#deps;
    if (master()) return { kind: 'self' };
    const { leader, id } = consensus.status();
    if (leader === null || leader === id || membership.isRemoved) {
      return { kind: 'none', reason: this.#whyNoMaster(), retryAfterSeconds: 1 };
    }
    return { kind: 'other', master: leader, open: () => this.#openHttp(leader) };
  }

  /** Calls `listener` whenever `authority()` may have changed. */
  onAuthority(listener: () => void): Cancel {
    const cancels = [this.#deps.consensus.onChange(listener), this.#deps.changed.on(listener)];
    return () => {
      for (const cancel of cancels) cancel();
    };
  }

  /** An upper bound on how far the local state lags behind the committed log. Null if unknown. */
  staleMs(): number | null {
    return this.#deps.master() ? 0 : this.#deps.digests.staleMs();
  }

  health(): LocalHealth {
    const { consensus, mesh, membership, executor, stateStore, clock } = this.#deps;
    return {
      ...this.#identity,
      id: mesh.id,
      consensus: consensus.status(),
      objections: consensus
        .violations()
        .map(({ peer, violation, count }) => ({ peer, objection: violation, count })),
      enforcement: this.#deps.enforcement(),
      modelVersion: this.#deps.host.info().version,
      removed: membership.isRemoved ? membership.removalAdvice : null,
      leaving: this.#deps.shutdown() ?? (stateStore.isDrained(mesh.id) ? DRAINED : null),
      troubles: this.#deps.ownProblems().filter(degradesCluster),
      limits: executor.limitStatus,
      room: this.#deps.reserve.status,
      starts: executor.starts,
      uptimeSeconds: (clock.monotonicMs() - this.#startedAtMs) / 1000,
    };
  }

  #whyNoMaster(): string {
    if (this.#deps.membership.isRemoved) return REMOVED;
    if (this.#deps.clusterId() === null) return 'this node has not joined its cluster yet; its log says why';
    return 'the cluster has no master right now; an election is in progress, or a majority of the voters is down';
  }

  async #openHttp(leader: NodeId): Promise<Duplex> {
    const outcome = await this.#deps.mesh.openHttp(leader);
    if (outcome.ok) return outcome.value;
    throw new Error(`the master can't be reached: ${outcome.error.message}`);
  }
}
