/** A machine whose system clock can be set, and which can be suspended and rebooted, for tests of `GuardedClock`. */
import { type Anchor, GuardedClock } from '../../node/base/lib/guarded-clock.ts';
import { FakeClock } from './fake-clock.ts';

export class SteppedMachine extends FakeClock {
  /** How far the system clock is ahead of the true time. */
  aheadMs = 0;
  #haltedMs = 0;
  #bootedAtMs = this.trueMs() - 900_000;

  trueMs(): number {
    return super.nowMs() + this.#haltedMs;
  }

  override nowMs(): number {
    return this.trueMs() + this.aheadMs;
  }

  /** The monotonic clock and the timers stand still meanwhile. */
  suspend(forMs: number): void {
    this.#haltedMs += forMs;
  }

  reboot(offMs: number): void {
    this.#haltedMs += offMs;
    this.#bootedAtMs = this.trueMs() - 20_000;
  }

  /** Returns the clock of a daemon that starts now. */
  guard(anchor: Anchor | null = null): GuardedClock {
    const uptimeMs = (): number => this.trueMs() - this.#bootedAtMs;
    return new GuardedClock(anchor, { system: this, bootId: String(this.#bootedAtMs), uptimeMs });
  }

  /** Returns the clock of a daemon that starts after a reboot, which set the system clock ahead. */
  rebootAhead(aheadMs: number): GuardedClock {
    const anchor = this.guard().anchor();
    this.reboot(0);
    this.aheadMs = aheadMs;
    return this.guard(anchor);
  }
}
