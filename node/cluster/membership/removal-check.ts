/**
 * Lets a node that was removed while it was down or cut off learn of that. Such a node finds no master, so a node
 * without one asks its voters in turn. It believes no other peer, because only voters could also remove it through the
 * log.
 *
 * A voter's own state may lack a readmission, so the verdict always comes from the master, after a quorum has confirmed
 * its leadership.
 */
import type { RemovalQuery } from '../../../protocols/removal/index.ts';
import { PeriodicService } from '../../base/lib/periodic.ts';
import type { Clock } from '../../base/lib/ports.ts';
import type { Consensus, NodeId } from '../consensus/types.ts';
import type { Mesh } from '../mesh/types.ts';
import type { StateStore } from '../state/state-store.ts';
import type { Membership } from './membership.ts';

export const QUERY_PERIOD_MS = 1_000;

export interface RemovalCheckDependencies {
  readonly mesh: Pick<Mesh, 'id' | 'queryRemoval'>;
  readonly consensus: Pick<Consensus<unknown>, 'status' | 'confirmLeadership'>;
  readonly stateStore: Pick<StateStore, 'member' | 'tokens'>;
  readonly membership: Pick<Membership, 'clusterId' | 'isRemoved' | 'acceptRemoval'>;
  readonly clock: Clock;
}

export class RemovalCheck extends PeriodicService {
  readonly #deps: RemovalCheckDependencies;
  #turn = 0;

  constructor(dependencies: RemovalCheckDependencies) {
    super(dependencies.clock, QUERY_PERIOD_MS);
    this.#deps = dependencies;
  }

  /** Whether the node is certainly removed. A peer may ask about itself, and a member may relay that to the master. */
  async respond(from: NodeId, query: RemovalQuery): Promise<boolean> {
    const { mesh, consensus, stateStore, membership } = this.#deps;
    const isRelayed = from !== query.node;
    const isRemoved = (): boolean => stateStore.tokens.removedAt(query.node) !== null;
    if (isRelayed && stateStore.member(from) === undefined) return false;
    if (query.clusterId !== membership.clusterId || !isRemoved()) return false;
    const { leader, ready } = consensus.status();
    if (leader === mesh.id) return ready && (await consensus.confirmLeadership()).ok && isRemoved();
    return leader !== null && !isRelayed && mesh.queryRemoval(leader, query);
  }

  protected async tick(): Promise<void> {
    const { mesh, consensus, membership } = this.#deps;
    const { clusterId } = membership;
    if (clusterId === null || !this.#isInDoubt()) return;
    const voters = consensus.status().configuration.voters.filter((id) => id !== mesh.id);
    const voter = voters[this.#turn++ % voters.length];
    const isRemoved = voter !== undefined && (await mesh.queryRemoval(voter, { clusterId, node: mesh.id }));
    if (isRemoved && this.#isInDoubt()) membership.acceptRemoval();
  }

  /** A node without its own row is joining, and a verdict could be older than its admission. */
  #isInDoubt(): boolean {
    const { mesh, consensus, stateStore, membership } = this.#deps;
    return (
      !membership.isRemoved && consensus.status().leader === null && stateStore.member(mesh.id) !== undefined
    );
  }
}
