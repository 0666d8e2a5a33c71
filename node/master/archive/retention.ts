/**
 * Retention at feature level 1, for all tenants together. From level 2 on, `archive/archiver.ts` applies retention.
 */

import { supports } from '../../../protocols/schema/features.ts';
import { isTerminal, MAX_KEPT_RUNS } from '../../../protocols/schema/run.ts';
import { PeriodicService } from '../../base/lib/periodic.ts';
import { type Clock, certainMs } from '../../base/lib/ports.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { Propose } from '../propose.ts';

const PERIOD_MS = 10_000;

export interface RetentionOptions {
  /** Null means the default: the built-in limit for `keepRuns`, and no limit for `keepRunsFor` (milliseconds). */
  readonly keepRuns: number | null;
  readonly keepRunsFor: number | null;
}

export interface RetentionDependencies {
  readonly stateStore: Pick<StateStore, 'runs' | 'featureLevel'>;
  readonly propose: Propose;
  readonly clock: Clock;
}

export class Retention extends PeriodicService {
  readonly #options: RetentionOptions;
  readonly #deps: RetentionDependencies;

  constructor(options: RetentionOptions, dependencies: RetentionDependencies) {
    super(dependencies.clock, PERIOD_MS);
    this.#options = options;
    this.#deps = dependencies;
  }

  protected tick(): void {
    const { keepRuns, keepRunsFor } = this.#options;
    const keep = keepRuns ?? MAX_KEPT_RUNS;
    const { stateStore, propose, clock } = this.#deps;
    if (supports(stateStore.featureLevel, 'runHistory')) return;
    const endedBeforeMs = keepRunsFor === null ? 0 : Math.max(0, certainMs(clock) - keepRunsFor);
    const finished = [...stateStore.runs()].filter(isTerminal);
    const isDue =
      finished.length > keep || finished.some(({ finishedAtMs }) => (finishedAtMs ?? 0) < endedBeforeMs);
    if (isDue) void propose({ type: 'runs-forget', endedBeforeMs, keep });
  }
}
