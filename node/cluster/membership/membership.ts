/**
 * This node's membership: founding a cluster, joining, accepting invitations and keeping its address current.
 *
 * The members table defines membership, and the mesh admits the peers in it. Until a new member has applied the log up
 * to its own row, it uses the peer list from the member that admitted it.
 */

import { isDeepStrictEqual } from 'node:util';
import { isValid } from '../../../protocols/schema/check.ts';
import { advertisedLevel, SUPPORTED_LEVEL } from '../../../protocols/schema/features.ts';
import { MAX_ADVERTISED_ADDRESSES, PeerId } from '../../../protocols/schema/fields.ts';
import type { KnownPeer, Member, NewMember } from '../../../protocols/schema/member.ts';
import type { JoinRequest, JoinResponse, ShownProof } from '../../../protocols/schema/messages.ts';
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { MOVE_AWAY } from '../../../protocols/schema/volume-advice.ts';
import type { Cancel, Clock, Logger, Random } from '../../base/lib/ports.ts';
import type { LogStore } from '../consensus/log-store.ts';
import type { Consensus, NodeId } from '../consensus/types.ts';
import type { Mesh } from '../mesh/types.ts';
import type { StateStore } from '../state/state-store.ts';
import type { ApplyResult } from '../state/types.ts';
import { type ClusterIdentity, loadIdentity, saveIdentity } from './cluster-identity.ts';
import { configuredCandidate, type Discovery } from './discovery.ts';
import { JoinLoop, type MembershipFailure } from './join-loop.ts';

const ANNOUNCE_PERIOD_MS = 1_000;
/**
 * If this node was admitted but is still missing from its own members table after this time, it joins again, perhaps
 * via another member.
 */
const REJOIN_AFTER_MS = 3_000;
/**
 * How long an invited or restarted node waits for its row to be committed and replicated before it requests to join.
 */
const KNOWN_GRACE_MS = 3_000;

/**
 * How long a removed node stays connected, so that it can transfer leadership and learn that it has left the Raft
 * configuration. It then disconnects from all peers.
 */
const LEAVE_AFTER_MS = 5_000;

export const REMOVED = `this node was removed from its cluster; to rejoin, stop it, ${MOVE_AWAY}, and create a join token for it on a member with: fsched token create --join`;

export interface MembershipOptions {
  readonly name: string;
  /** Join targets, in the forms that `Discovery` accepts. */
  readonly join: readonly string[];
  /** `apiTokenHash` of this node's own token. */
  readonly apiToken: string;
}

export interface MembershipDependencies {
  readonly mesh: Pick<Mesh, 'id' | 'addresses' | 'setCluster' | 'join' | 'call'>;
  readonly consensus: Pick<
    Consensus<ApplyResult>,
    'status' | 'onChange' | 'bootstrap' | 'reset' | 'introduce'
  >;
  readonly stateStore: StateStore;
  /** Expands the `join` targets. */
  readonly discovery: Pick<Discovery, 'find'>;
  /** Stores the cluster identity. */
  readonly store: Pick<LogStore, 'get' | 'put'>;
  /**
   * Called when this node is removed from its cluster, which orphans the node's runs. The node may be readmitted
   * later.
   */
  readonly onRemoved: () => void;
  /** Adds this node's volumes to a message. */
  readonly withVolumes?: (message: string) => string;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

type Refusal = Extract<JoinResponse, { readonly type: 'refused' }>;
const refuse = (code: string, message: string): Refusal => ({ type: 'refused', code, message });

export class Membership {
  readonly #options: MembershipOptions;
  readonly #deps: MembershipDependencies;
  #identity: ClusterIdentity | null = null;
  /** Whether `#identity` has been loaded from the store. */
  #isLoaded = false;
  #removed = false;
  /** True once a removed node has stopped dialling and admitting peers. */
  #left = false;
  #cancelLeave: Cancel | null = null;
  #stops: Cancel[] = [];
  readonly #joinLoop: JoinLoop;
  #stopped = false;
  #announcing = false;
  /** The state last passed to the mesh, serialized for comparison. */
  #lastSynced = '';

  constructor(options: MembershipOptions, dependencies: MembershipDependencies) {
    this.#options = options;
    this.#deps = dependencies;
    this.#joinLoop = new JoinLoop({
      ...dependencies,
      self: () => this.self(),
      candidates: async () => [
        ...(await dependencies.discovery.find()),
        ...(this.#identity?.peers ?? []).flatMap((peer) => peer.addresses).map(configuredCandidate),
      ],
      isNeeded: () => this.#needsJoining(),
      onAdmitted: async (clusterId, peers, by) => {
        if (this.#identity?.clusterId !== clusterId) await this.#adopt({ clusterId, peers, introducer: by });
        this.#deps.consensus.introduce([by]);
        // If the admitting member fails before the log arrives, join again so that this node trusts another member to
        // send the log.
        this.#joinLoop.schedule(REJOIN_AFTER_MS);
      },
    });
    // Subscribe before the log is replayed, so that a removal entry in the log is not missed.
    this.#stops.push(
      dependencies.stateStore.onApplied((command, result) => {
        // The master role begins with the first feature level.
        if (command.type === 'feature-level') void this.#announce();
        if (!result.ok || !command.type.startsWith('member-')) return;
        if (command.type === 'member-remove' && command.id === dependencies.mesh.id) this.#onRemoved();
        const put = command.type === 'member-put' || command.type === 'member-admit';
        if (put && command.member.id === dependencies.mesh.id) this.#onPut();
        this.#syncMesh();
        void this.#announce();
      }),
      dependencies.stateStore.onReplaced(() => {
        const { stateStore, mesh } = dependencies;
        if (stateStore.member(mesh.id) !== undefined) this.#onPut();
        else if (stateStore.tokens.removedAt(mesh.id) !== null) this.#onRemoved();
        this.#syncMesh();
      }),
    );
  }

  get clusterId(): string | null {
    return this.#identity?.clusterId ?? null;
  }

  /** True once this node has learned that it was removed from its cluster. */
  get isRemoved(): boolean {
    return this.#removed;
  }

  /** For this node's operator only, because it names the volumes of all tenants. */
  get removalAdvice(): string {
    return this.#deps.withVolumes?.(REMOVED) ?? REMOVED;
  }

  /**
   * Call once consensus runs and the mesh listens. If no member is reachable, returns and retries in the background.
   */
  async start(): Promise<Outcome<void, MembershipFailure>> {
    this.#identity = await loadIdentity(this.#deps.store);
    this.#isLoaded = true;
    if (this.#removed || this.#identity?.removed) {
      this.#deps.onRemoved();
      return fail({ code: 'REMOVED', message: REMOVED });
    }
    if (this.#identity?.founder && this.#options.join.length > 0) {
      const left = await this.#leaveOwnCluster();
      if (!left.ok) return left;
    }
    if (!this.#identity && this.#options.join.length === 0) {
      await this.#adopt({ clusterId: this.#deps.random.id(), founder: true });
    }
    if (this.#identity?.founder && this.#deps.consensus.status().lastIndex === 0)
      await this.#deps.consensus.bootstrap();
    this.#syncMesh();
    this.#stops.push(
      this.#deps.clock.every(ANNOUNCE_PERIOD_MS, () => void this.#announce()),
      this.#deps.consensus.onChange(() => {
        this.#syncMesh();
        void this.#announce();
      }),
    );
    void this.#announce();
    if (!this.#needsJoining()) return succeed(undefined);
    if (!this.#identity) return this.#joinLoop.once();
    // The cluster already knows this node by its peer id. This node needs a join token only if its own row turns out
    // to be missing from the Raft log.
    const { introducer } = this.#identity;
    if (introducer !== null) this.#deps.consensus.introduce([introducer]);
    this.#joinLoop.schedule(KNOWN_GRACE_MS);
    return succeed(undefined);
  }

  stop(): void {
    this.#stopped = true;
    this.#joinLoop.stop();
    this.#cancelLeave?.();
    for (const stop of this.#stops.splice(0)) stop();
  }

  /**
   * Handles a join request or an invitation. `proof` is the peer's proof of a join token, which the master verifies
   * again. `proof` is null if the peer is a member of a cluster that knows this node's token.
   */
  async handleJoin(from: NodeId, request: JoinRequest, proof: ShownProof | null): Promise<JoinResponse> {
    // Before the identity is loaded, accepting an invitation could erase the log of this node's real cluster.
    if (!this.#isLoaded) return refuse('NO_CLUSTER', 'this node is starting; try again in a moment');
    if (request.type === 'invite') return this.#handleInvitation(from, request.clusterId, request.members);
    if (request.member.id !== from || proof === null) {
      return refuse('NOT_YOURSELF', 'a node can request membership only for itself');
    }
    const identity = this.#identity;
    const { leader, configuration } = this.#deps.consensus.status();
    if (!identity || this.#removed) {
      return refuse('NO_CLUSTER', 'this node has not joined a cluster yet; try another one');
    }
    if (configuration.voters.includes(from)) {
      return refuse(
        'IS_VOTER',
        `peer ${from} already votes in this cluster, so its old log is needed; to start it with an empty log, remove it first with: fsched node remove ${from}`,
      );
    }
    if (leader === null) return refuse('NO_MASTER', 'the cluster has no master right now');
    const { member } = request;
    const featureLevel = advertisedLevel(request);
    const answer = await this.#deps.mesh.call(leader, { type: 'admit-joiner', member, proof, featureLevel });
    if (!answer.ok) return refuse('NO_MASTER', answer.error.message);
    if (answer.value.type === 'refused') return answer.value;
    if (answer.value.type !== 'ok') return refuse('NO_MASTER', 'the master is changing');
    const members = [...this.knownPeers().filter((peer) => peer.id !== from), peerOf(request.member)];
    return { type: 'admitted', clusterId: identity.clusterId, members };
  }

  /** Acts on a removal that this node's log lacks, and stores it. */
  acceptRemoval(): void {
    if (this.#stopped) return;
    this.#onRemoved();
    this.#syncMesh();
  }

  /** This node's row for the members table. */
  self(): NewMember {
    const { mesh } = this.#deps;
    const addresses = mesh.addresses().slice(0, MAX_ADVERTISED_ADDRESSES);
    const { name, apiToken } = this.#options;
    return { id: mesh.id, name, addresses, apiToken };
  }

  /** The peers that the mesh admits. */
  knownPeers(): readonly KnownPeer[] {
    const members = this.#deps.stateStore.members();
    const before = this.#identity?.peers ?? [];
    const isMember = members.some((member) => member.id === this.#deps.mesh.id);
    const { voters, learners } = this.#deps.consensus.status().configuration;
    // Keep a removed node connected until it has left the Raft configuration, so that it learns of its removal.
    const leaving = new Set([...voters, ...learners]);
    const byId = new Map(
      before.filter(({ id }) => !isMember || leaving.has(id)).map((peer) => [peer.id, peer]),
    );
    for (const member of members) byId.set(member.id, peerOf(member));
    // A voter that other nodes report (`vouched`) may be the leader, so admit that voter before its member row has
    // arrived. No address is needed, because the voter knows this node's address.
    for (const id of this.#deps.consensus.status().vouched) {
      if (!byId.has(id) && isValid(PeerId, id)) byId.set(id, { id, addresses: [] });
    }
    return [...byId.values()];
  }

  async #handleInvitation(
    from: NodeId,
    clusterId: string,
    members: readonly KnownPeer[],
  ): Promise<JoinResponse> {
    if (this.#removed) return refuse('REMOVED', REMOVED);
    if (this.#identity?.clusterId === clusterId)
      return { type: 'accepted', member: this.self(), featureLevel: SUPPORTED_LEVEL };
    if (this.#identity && !(this.#identity.founder && this.#deps.stateStore.isEmpty)) {
      return refuse(
        'NOT_EMPTY',
        'that node belongs to another cluster, or has data of its own, such as functions, tenants or tokens; only an unused node can be added',
      );
    }
    this.#deps.logger.info({ clusterId }, 'invited into another cluster');
    // Reset the log first. A crash between the steps leaves a founding node with an empty log, which then founds its
    // cluster again.
    await this.#deps.consensus.reset();
    await this.#adopt({ clusterId, peers: members, introducer: from });
    this.#deps.consensus.introduce([from]);
    this.#joinLoop.schedule(KNOWN_GRACE_MS);
    return { type: 'accepted', member: this.self(), featureLevel: SUPPORTED_LEVEL };
  }

  /**
   * Lets this node join another cluster when it is restarted with `--join`, if it founded a cluster but never used
   * that cluster.
   */
  async #leaveOwnCluster(): Promise<Outcome<void, MembershipFailure>> {
    if ((this.#identity?.peers ?? []).some((peer) => peer.id !== this.#deps.mesh.id))
      return succeed(undefined);
    // The log is empty after a crash during an earlier attempt to leave the cluster.
    if (this.#deps.consensus.status().lastIndex > 0) await this.#untilReady();
    if (!this.#deps.stateStore.isEmpty) {
      return fail({
        code: 'OTHER_CLUSTER',
        message:
          'this data directory holds a cluster of its own with data, such as functions, tenants or tokens; start without --join, or with another --data-dir',
      });
    }
    await this.#deps.consensus.reset();
    this.#identity = null;
    return succeed(undefined);
  }

  #untilReady(): Promise<void> {
    return new Promise((resolve) => {
      if (this.#deps.consensus.status().ready) {
        resolve();
        return;
      }
      const stop = this.#deps.consensus.onChange((status) => {
        if (!status.ready) return;
        stop();
        resolve();
      });
    });
  }

  async #adopt(named: Pick<ClusterIdentity, 'clusterId'> & Partial<ClusterIdentity>): Promise<void> {
    const identity = { founder: false, peers: [], removed: false, introducer: null, ...named };
    await saveIdentity(this.#deps.store, identity);
    this.#identity = identity;
    this.#syncMesh();
  }

  #needsJoining(): boolean {
    const member = this.#deps.stateStore.member(this.#deps.mesh.id);
    return !this.#stopped && !this.#removed && !member && !this.#identity?.founder;
  }

  #onPut(): void {
    this.#removed = this.#left = false;
    this.#cancelLeave?.();
    this.#cancelLeave = null;
  }

  #onRemoved(): void {
    this.#removed = true;
    // During replay, a later entry may readmit this node. `start` acts on the final state.
    if (!this.#isLoaded) return;
    this.#cancelLeave ??= this.#deps.clock.after(LEAVE_AFTER_MS, () => {
      if (!this.#removed || this.#stopped) return;
      this.#left = true;
      this.#syncMesh();
      this.#deps.logger.warn({}, 'left the cluster: no peers are dialled');
    });
    this.#deps.logger.error({}, this.removalAdvice);
    this.#deps.onRemoved();
  }

  #syncMesh(): void {
    if (!this.#identity) return;
    const peers = this.knownPeers();
    const wanted = JSON.stringify([this.#identity.clusterId, peers, this.#removed, this.#left]);
    if (wanted === this.#lastSynced) return;
    this.#lastSynced = wanted;
    this.#deps.mesh.setCluster(this.#identity.clusterId, this.#left ? [] : peers);
    const identity = { ...this.#identity, peers, removed: this.#removed };
    this.#identity = identity;
    void saveIdentity(this.#deps.store, identity).catch((error: unknown) => {
      this.#deps.logger.warn({ reason: String(error) }, 'cluster file not written');
    });
  }

  /** Sends the master this node's row if its name, addresses or API token hash differ from the members table. */
  async #announce(): Promise<void> {
    const { leader, configuration } = this.#deps.consensus.status();
    const known = this.#deps.stateStore.member(this.#deps.mesh.id);
    const isFirst = configuration.voters.includes(this.#deps.mesh.id);
    if (this.#announcing || this.#removed || leader === null || (!known && !isFirst)) return;
    const self = this.self();
    const { id, name, addresses, apiToken } = known ?? {};
    if (isDeepStrictEqual({ id, name, addresses, apiToken }, self)) return;
    this.#announcing = true;
    try {
      await this.#deps.mesh.call(leader, { type: 'admit', member: self });
    } finally {
      this.#announcing = false;
    }
  }
}

function peerOf(member: Pick<Member, 'id' | 'addresses'>): KnownPeer {
  return { id: member.id, addresses: member.addresses };
}
