/** Commits the CPU times of direct calls in batches, so that they correct curves and reveal drift. */

import type { FunctionUse } from '../../../protocols/schema/budget.ts';
import { type CallTimes, MAX_CALL_SERIES, MAX_CALL_TIMES } from '../../../protocols/schema/call-times.ts';
import type { RunTime } from '../../../protocols/schema/run.ts';
import type { Clock } from '../../base/lib/ports.ts';
import type { NodeId } from '../../cluster/consensus/types.ts';
import type { NodeStatusCache } from '../../cluster/membership/node-status-cache.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { predictedSize } from '../inputs/input-size.ts';
import type { Propose } from '../propose.ts';

export const BATCH_MS = 30_000;
/**
 * The minimum number of call times that an input size needs to be committed. Rare sizes say little, and would evict
 * other run times from the table.
 */
const MIN_TIMES = 3;
const SIZES_PER_TASK = 4;
const COLLECTED_SIZES = 32;

export interface CallEvidenceDependencies {
  readonly stateStore: Pick<StateStore, 'profiles'> & {
    readonly observations: Pick<StateStore['observations'], 'of'>;
  };
  readonly statusCache: Pick<NodeStatusCache, 'get'>;
  readonly propose: Propose;
  readonly clock: Clock;
}

export class CallEvidence {
  readonly #deps: CallEvidenceDependencies;
  /** The collected times, by task and input size. */
  readonly #times = new Map<string, Map<number, RunTime[]>>();
  #dueAtMs: number;

  constructor(dependencies: CallEvidenceDependencies) {
    this.#deps = dependencies;
    this.#dueAtMs = dependencies.clock.monotonicMs() + BATCH_MS;
  }

  /** Collects the call times of a function, but only if it has a prediction to check. */
  add(from: NodeId, { taskId, domain, samples }: FunctionUse): void {
    const { stateStore, statusCache, clock } = this.#deps;
    if (samples.length === 0) return;
    const profiles = stateStore.profiles(taskId);
    const notice = statusCache.get(from)?.notice;
    const cache = notice?.domains.find(({ id }) => id === domain);
    if (!this.#isPredicted(taskId) || notice === undefined || cache === undefined) return;
    const llc = { ways: cache.ways, wayBytes: cache.wayBytes, cpuModel: notice.cpuModel };
    const sizes = this.#times.get(taskId) ?? new Map<number, RunTime[]>();
    this.#times.set(taskId, sizes);
    for (const { inputSize, cpuMs, cache: had, wasAlone } of samples) {
      // Calls without a size are observed at size 0.
      const size = profiles.length === 0 ? (inputSize ?? 0) : predictedSize(profiles, inputSize);
      if (size === null || cpuMs <= 0 || (!sizes.has(size) && sizes.size >= COLLECTED_SIZES)) continue;
      const isEnforced = had.enforcement === 'enforced' && wasAlone === true && had.ways > 0;
      // Other times cannot correct an observed curve, and every busy function would add them to the log.
      if (!isEnforced && profiles.length === 0) continue;
      const time: RunTime = {
        seconds: cpuMs / 1000,
        ways: isEnforced ? had.ways : llc.ways,
        llc,
        enforcement: isEnforced ? 'enforced' : 'unenforced',
        atMs: clock.nowMs(),
      };
      sizes.set(size, [...(sizes.get(size) ?? []), time].slice(-MAX_CALL_TIMES));
    }
  }

  /**
   * Proposes one log entry if a batch of call times is due. Tasks that do not fit into this batch come first in the
   * next batch.
   */
  commit(): void {
    const { propose, clock } = this.#deps;
    if (clock.monotonicMs() < this.#dueAtMs) return;
    this.#dueAtMs = clock.monotonicMs() + BATCH_MS;
    const series: CallTimes[] = [];
    for (const [taskId, sizes] of this.#times) {
      if (series.length + SIZES_PER_TASK > MAX_CALL_SERIES) break;
      const frequent = [...sizes]
        .filter(([, times]) => times.length >= MIN_TIMES)
        .sort(([, a], [, b]) => b.length - a.length)
        .slice(0, SIZES_PER_TASK);
      // A rarely called function needs several batch periods to collect enough call times.
      const isCollecting = frequent.length === 0 && sizes.size < COLLECTED_SIZES;
      if (!isCollecting || !this.#isPredicted(taskId)) this.#times.delete(taskId);
      series.push(...frequent.map(([inputSize, times]) => ({ taskId, inputSize, times })));
    }
    if (series.length > 0) void propose({ type: 'call-times', series });
  }

  #isPredicted(taskId: string): boolean {
    const { stateStore } = this.#deps;
    return (
      stateStore.profiles(taskId).length > 0 ||
      stateStore.observations.of(taskId).some(({ footprint }) => !footprint.isPartial)
    );
  }
}
