/**
 * Checks all volumes regularly, so that health knows their condition while nobody calls their functions. It commits
 * the marks of volumes whose files have changed, and otherwise nothing.
 */
import type { Problem } from '../../../protocols/schema/problem.ts';
import { MAX_CHECKED_VOLUMES, type Volume, type VolumeReport } from '../../../protocols/schema/volume.ts';
import { PeriodicService } from '../../base/lib/periodic.ts';
import type { Clock } from '../../base/lib/ports.ts';
import type { NodeStatusCache } from '../../cluster/membership/node-status-cache.ts';
import { silenceMs } from '../../cluster/membership/pace.ts';
import type { Mesh } from '../../cluster/mesh/types.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { Propose } from '../propose.ts';
import { type Condition, conditionOf, type Facts, stopsFunction } from './condition.ts';

export const CHECK_MS = 5000;
/** A node that has restarted is checked this soon, because it may have another disk. */
export const TICK_MS = 500;

export interface VolumeHealthDependencies {
  readonly stateStore: StateStore;
  readonly statusCache: Pick<NodeStatusCache, 'get'>;
  readonly call: Mesh['call'];
  readonly propose: Propose;
  readonly clock: Clock;
}

export interface VolumeCondition extends Condition {
  readonly volume: Volume;
  /** Undefined until its node has reported it. */
  readonly usedShare: number | undefined;
}

interface Round {
  readonly startedAtMs: number | undefined;
  dueAtMs: number;
}

export class VolumeHealth extends PeriodicService {
  readonly #deps: VolumeHealthDependencies;
  readonly #reports = new Map<string, VolumeReport>();
  /** The last check of each node. */
  readonly #rounds = new Map<string, Round>();

  constructor(dependencies: VolumeHealthDependencies) {
    super(dependencies.clock, TICK_MS);
    this.#deps = dependencies;
  }

  /** As of the last check. */
  conditions(): VolumeCondition[] {
    return this.#deps.stateStore.volumes.ready().map((volume) => {
      const facts = this.factsOf(volume, this.#isUp(volume.node));
      return { volume, usedShare: facts.usedShare, ...conditionOf(volume, facts) };
    });
  }

  problems(): Problem[] {
    return this.conditions().flatMap((condition) => {
      const { volume, warning: details } = condition;
      const isOutage = stopsFunction(condition);
      const subject = { kind: 'volume', tenant: volume.tenant, name: volume.name } as const;
      return details === null
        ? []
        : { code: isOutage ? 'volume-unavailable' : 'volume-at-risk', subject, details, isOutage };
    });
  }

  factsOf({ id, node, mark }: Volume, isUp: boolean): Facts {
    const { stateStore, clock } = this.#deps;
    if (stateStore.member(node) === undefined) return { node: 'removed' };
    if (!isUp) return { node: 'away' };
    const { unsaved } = stateStore.volumes.get({ id }) ?? {};
    const isAtRisk = stateStore.backupPlan?.cron && unsaved && (unsaved.overdueAtMs ?? 0) <= clock.nowMs();
    return {
      ...this.#reports.get(id),
      ...(isAtRisk && { unsaved }),
      isRestored: mark !== undefined && mark === stateStore.restoration?.takenAtMs,
      node: stateStore.isDrained(node) ? 'drained' : 'up',
    };
  }

  /** Checks volumes of one node now. Resolves with no reports if the node does not respond. */
  async check(node: string, volumes: readonly Volume[], accepts = false): Promise<readonly VolumeReport[]> {
    const { stateStore, call, propose } = this.#deps;
    const answer = await call(node, { type: 'volume-check', volumes, accepts });
    if (!answer.ok || answer.value.type !== 'volume-check') return [];
    const reports = answer.value.reports.filter(({ id }) => stateStore.volumes.get({ id })?.node === node);
    for (const report of reports) this.#reports.set(report.id, report);
    const marks = reports
      .filter(({ id, mark }) => {
        const volume = stateStore.volumes.get({ id });
        return volume?.state === 'ready' && mark > (volume.mark ?? 0);
      })
      .map(({ id, mark }) => ({ id, mark }));
    if (marks.length > 0) await propose({ type: 'volume-marks', marks });
    return reports;
  }

  protected tick(): void {
    const { stateStore, statusCache, clock } = this.#deps;
    const byNode = Map.groupBy(stateStore.volumes.ready(), ({ node }) => node);
    for (const id of this.#reports.keys()) if (!stateStore.volumes.get({ id })) this.#reports.delete(id);
    for (const node of this.#rounds.keys()) if (!byNode.has(node)) this.#rounds.delete(node);
    for (const [node, volumes] of byNode) {
      const startedAtMs = statusCache.get(node)?.notice.startedAtMs;
      const last = this.#rounds.get(node);
      const isDue = !last || last.startedAtMs !== startedAtMs || clock.monotonicMs() >= last.dueAtMs;
      if (isDue && this.#isUp(node)) void this.#round(node, volumes, startedAtMs);
    }
  }

  async #round(node: string, volumes: readonly Volume[], startedAtMs: number | undefined): Promise<void> {
    const round = { startedAtMs, dueAtMs: Number.POSITIVE_INFINITY };
    this.#rounds.set(node, round);
    for (let at = 0; at < volumes.length; at += MAX_CHECKED_VOLUMES)
      await this.check(node, volumes.slice(at, at + MAX_CHECKED_VOLUMES));
    round.dueAtMs = this.#deps.clock.monotonicMs() + CHECK_MS;
  }

  #isUp(node: string): boolean {
    const { stateStore, statusCache, clock } = this.#deps;
    const heard = statusCache.get(node);
    return (
      heard !== undefined &&
      clock.monotonicMs() - heard.receivedAtMs <= silenceMs(stateStore.members().length)
    );
  }
}
