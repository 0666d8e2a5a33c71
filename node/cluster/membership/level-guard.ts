/**
 * Keeps a build that does not support the cluster's feature level away from the replicated state, because that build
 * would silently drop parts of the state.
 *
 * Each node records the level in its log store, which an older build then refuses to open. A member that was rolled
 * back before it applied the new level has no such record, so the other members isolate it once they receive its
 * gossip.
 */
import type { CapacityNotice } from '../../../protocols/schema/capacity.ts';
import {
  advertisedLevel,
  BASE_LEVEL,
  OLDEST_LEVEL,
  SUPPORTED_LEVEL,
  upgradeAdvice,
} from '../../../protocols/schema/features.ts';
import { StartError } from '../../base/lib/start-error.ts';
import type { LogStore } from '../consensus/log-store.ts';
import type { NodeId } from '../consensus/types.ts';
import type { StateStore } from '../state/state-store.ts';
import type { NodeStatusCache } from './node-status-cache.ts';

export interface LevelGuardDependencies {
  readonly stateStore: Pick<StateStore, 'featureLevel' | 'onApplied' | 'onReplaced'>;
  readonly statusCache: Pick<NodeStatusCache, 'get'>;
  readonly store: Pick<LogStore, 'requireFeatureLevel'>;
  readonly onFatal: (error: Error) => void;
}

export class LevelGuard {
  readonly #deps: LevelGuardDependencies;

  /** The guard must be constructed before the Raft log is replayed. */
  constructor(dependencies: LevelGuardDependencies) {
    this.#deps = dependencies;
    dependencies.stateStore.onApplied((command, { ok }) => {
      if (ok && command.type === 'feature-level') this.#record();
    });
    dependencies.stateStore.onReplaced(() => this.#record());
  }

  /**
   * Whether a peer's build is below the cluster's feature level, or too old for this build. No Raft messages are
   * exchanged with such a peer, so it can neither lead nor receive entries.
   */
  isOutdated(peer: NodeId): boolean {
    const notice = this.#deps.statusCache.get(peer)?.notice;
    return notice !== undefined && advertisedLevel(notice) < this.#neededLevel;
  }

  /**
   * Marks the capacity report of a member whose build is outdated, so that the member gets no runs and its status
   * gives the reason.
   */
  screen(notice: CapacityNotice): CapacityNotice {
    const level = advertisedLevel(notice);
    if (level >= this.#neededLevel) return notice;
    const { lowDisk: _, ...rest } = notice;
    return {
      ...rest,
      takesRuns: false,
      troubles: [upgradeAdvice(level, this.#deps.stateStore.featureLevel)],
      troubleCodes: ['outdated'],
    };
  }

  get #neededLevel(): number {
    return Math.max(OLDEST_LEVEL, this.#deps.stateStore.featureLevel);
  }

  #record(): void {
    const { stateStore, store, onFatal } = this.#deps;
    const level = stateStore.featureLevel;
    if (level > BASE_LEVEL) store.requireFeatureLevel(level).catch(onFatal);
    if (level > SUPPORTED_LEVEL) onFatal(new StartError('MEMBERSHIP', upgradeAdvice(SUPPORTED_LEVEL, level)));
  }
}
