/** The virtual clock of unit tests, in which real I/O may take part. */
import { eventually } from './eventually.ts';
import { settled, VirtualClock } from './virtual-clock.ts';

export { settled };

const EPOCH_MS = 1_700_000_000_000;
/** The step size of `pass`, which lets promises settle between steps. */
const STEP_MS = 5;

export class FakeClock extends VirtualClock {
  constructor(startMs = 1_000_000) {
    super({ epochMs: EPOCH_MS, startMs });
  }

  /** Returns a clock whose wall time starts at `nowMs`. */
  static at(nowMs: number): FakeClock {
    return new FakeClock(nowMs - EPOCH_MS);
  }

  override soon(task: () => void): void {
    setImmediate(task);
  }

  /** Advances the clock by `byMs`, and runs each task that falls due, in order and at its due time. */
  advance(byMs: number): void {
    this.advanceTo(super.monotonicMs() + byMs);
  }

  /** Like `advance`, but in small steps between which promises settle. */
  async pass(byMs: number): Promise<void> {
    for (const end = super.monotonicMs() + byMs; super.monotonicMs() < end;) {
      this.advance(Math.min(STEP_MS, end - super.monotonicMs()));
      await settled();
    }
  }

  /**
   * Advances until `condition` holds, by at most `limitMs`. It then keeps waiting in real time, for work that is
   * already under way, such as real disk I/O.
   */
  async until(condition: () => boolean, limitMs = 20_000): Promise<void> {
    for (const end = super.monotonicMs() + limitMs; !condition() && super.monotonicMs() < end;)
      await this.pass(STEP_MS);
    if (!condition()) await eventually(`${condition}, triggered within ${limitMs} virtual ms`, condition);
  }
}
