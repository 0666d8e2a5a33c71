/** Raises the cluster's feature level once every member supports it, and rejects features above the committed level. */
import {
  advertisedLevel,
  BASE_LEVEL,
  FEATURES,
  type Feature,
  OLDEST_LEVEL,
  SUPPORTED_LEVEL,
} from '../../../protocols/schema/features.ts';
import { type Answer, fail, succeed } from '../../../protocols/schema/outcome.ts';
import { PeriodicService } from '../../base/lib/periodic.ts';
import type { Clock, Logger } from '../../base/lib/ports.ts';
import type { NodeId } from '../../cluster/consensus/types.ts';
import type { NodeStatusCache } from '../../cluster/membership/node-status-cache.ts';
import { silenceMs } from '../../cluster/membership/pace.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { Propose, ProposerDependencies } from '../propose.ts';

const PERIOD_MS = 250;
const MAX_NAMED_MEMBERS = 10;

export interface ClusterState {
  readonly stateStore: Pick<StateStore, 'featureLevel' | 'members'>;
  readonly statusCache: Pick<NodeStatusCache, 'get'>;
}

/** What a service needs whose changes depend on the feature level. */
export interface ServiceDependencies extends ProposerDependencies, Pick<ClusterState, 'statusCache'> {}

/** Fails if the committed feature level is too low. Gossip is used only to name the members that need an upgrade. */
export function requireFeature(feature: Feature, { stateStore, statusCache }: ClusterState): Answer<void> {
  const { level, title } = FEATURES[feature];
  if (stateStore.featureLevel >= level) return succeed(undefined);
  const blockers = stateStore.members().flatMap(({ id, name }) => {
    const notice = statusCache.get(id)?.notice;
    if (notice === undefined) return [`${name} (unreachable)`];
    return advertisedLevel(notice) < level ? [`${name} (level ${advertisedLevel(notice)})`] : [];
  });
  const more = blockers.length > MAX_NAMED_MEMBERS ? ` and ${blockers.length - MAX_NAMED_MEMBERS} more` : '';
  const remedy =
    blockers.length === 0
      ? 'it rises as soon as all members are up: check "fsched status" and try again'
      : `upgrade and start these members, or remove them but keep their data directories: ${blockers.slice(0, MAX_NAMED_MEMBERS).join(', ')}${more}`;
  const message = `${title} need feature level ${level}, but the cluster is at level ${stateStore.featureLevel}; ${remedy}`;
  return fail({ code: 'CONFLICT', message });
}

export interface LevelRaiserDependencies extends ClusterState {
  readonly stateStore: Pick<StateStore, 'featureLevel' | 'members' | 'earlyUntilMs'>;
  readonly self: NodeId;
  readonly voters: () => readonly NodeId[];
  readonly propose: Propose;
  readonly clock: Clock;
  readonly logger: Logger;
}

export class LevelRaiser extends PeriodicService {
  readonly #deps: LevelRaiserDependencies;
  #isProposing = false;

  constructor(dependencies: LevelRaiserDependencies) {
    super(dependencies.clock, PERIOD_MS);
    this.#deps = dependencies;
  }

  override start(): void {
    super.start();
    void this.tick();
  }

  protected async tick(): Promise<void> {
    const { stateStore, propose, logger } = this.#deps;
    if (stateStore.featureLevel >= SUPPORTED_LEVEL) return this.stop();
    if (this.#isProposing) return;
    const members = stateStore.members().map(({ id }) => id);
    const level = Math.max(
      this.#floor(),
      Math.min(SUPPORTED_LEVEL, ...members.map((id) => this.#levelOf(id))),
    );
    if (level < OLDEST_LEVEL || level <= stateStore.featureLevel) return;
    this.#isProposing = true;
    try {
      const { earlyUntilMs } = stateStore;
      const outcome = await propose({
        type: 'feature-level',
        level,
        members,
        ...(earlyUntilMs !== undefined && { earlyUntilMs }),
      });
      if (outcome.ok && outcome.value.ok)
        logger.info({ featureLevel: level, event: 'feature-level' }, 'feature level raised');
    } finally {
      this.#isProposing = false;
    }
  }

  /**
   * A cluster does no work below `OLDEST_LEVEL`, so a lost member must not keep it there. A quorum is enough, because
   * members below that level are isolated anyway. A lone upgraded node that old ones have elected raises nothing.
   */
  #floor(): number {
    const voters = this.#deps.voters();
    const upgraded = voters.filter((id) => this.#levelOf(id) >= OLDEST_LEVEL);
    return 2 * upgraded.length > voters.length ? OLDEST_LEVEL : BASE_LEVEL;
  }

  #levelOf(id: NodeId): number {
    const { self, stateStore, statusCache, clock } = this.#deps;
    if (id === self) return SUPPORTED_LEVEL;
    const heard = statusCache.get(id);
    // An unresponsive member may be rolling back to an older release, so the feature level that it last gossiped does
    // not count.
    const isFresh =
      heard !== undefined &&
      clock.monotonicMs() - heard.receivedAtMs <= silenceMs(stateStore.members().length);
    return isFresh ? advertisedLevel(heard.notice) : BASE_LEVEL;
  }
}
