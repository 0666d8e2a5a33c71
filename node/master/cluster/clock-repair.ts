/**
 * Rewinds the times in the state that only ever advance, once they lie in the future: how far a schedule is settled,
 * the day of a usage account, and how far a block is charged. A master whose clock was ahead leaves such times behind,
 * and they would stop the schedule, the daily quota and the charging until the clock had caught up.
 */
import { STEP_MS } from '../../base/lib/guarded-clock.ts';
import { PeriodicService } from '../../base/lib/periodic.ts';
import { type Clock, type Logger, systemMs } from '../../base/lib/ports.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { Propose } from '../propose.ts';

const PERIOD_MS = 5_000;
/** A time that is less far ahead is waited for, so that ordinary skew between masters repeats no due time. */
const MAX_AHEAD_MS = 600_000;

export interface ClockRepairDependencies {
  readonly stateStore: Pick<StateStore, 'schedules' | 'tenants' | 'blocks'>;
  readonly propose: Propose;
  readonly clock: Clock;
  readonly logger: Logger;
}

export class ClockRepair extends PeriodicService {
  readonly #deps: ClockRepairDependencies;

  constructor(dependencies: ClockRepairDependencies) {
    super(dependencies.clock, PERIOD_MS);
    this.#deps = dependencies;
  }

  protected async tick(): Promise<void> {
    const { stateStore, propose, clock, logger } = this.#deps;
    const atMs = clock.nowMs();
    // While a step is being ignored, it is open which of the two times is right.
    if (Math.abs(systemMs(clock) - atMs) > STEP_MS) return;
    const afterMs = atMs + MAX_AHEAD_MS;
    const isAhead =
      stateStore.schedules.all().some(({ settledAtMs }) => settledAtMs > afterMs) ||
      stateStore.blocks.all().some(({ chargedAtMs }) => chargedAtMs > afterMs) ||
      stateStore.tenants.accountsAfter(afterMs).length > 0;
    if (isAhead && (await propose({ type: 'clock-rewind', atMs, afterMs })).ok)
      logger.warn({}, 'schedules or usage accounts were dated in the future, and continue from now');
  }
}
