/** Virtual time. It passes only while somebody waits for something in it, and all promises settle between two timers. */
import type { Cancel } from '../../../../node/base/lib/ports.ts';
import { VirtualClock } from '../../../support/virtual-clock.ts';

/** A Monday, at noon. */
const START_MS = Date.UTC(2027, 0, 4, 12);
const UPTIME_MS = 60_000;
/** Only a hanging test waits this long. */
const HANG_MS = 20 * 60_000;
/** Time stands still for a library's `setImmediate`, and while a module is loaded. */
const REAL_WORK = /^(Immediate|FSReq|CloseReq)/;

/** The timeline in which somebody has waited last. */
let latest: Timeline | undefined;

export class Timeline extends VirtualClock {
  readonly #onThrow: (error: unknown) => void;
  #suspendedMs = 0;
  #waiting = 0;
  #isRunning = false;

  constructor(onThrow: (error: unknown) => void) {
    super();
    this.#onThrow = onThrow;
  }

  override nowMs(): number {
    return START_MS + this.#suspendedMs + Math.floor(super.monotonicMs());
  }

  uptimeMs(): number {
    return this.monotonicMs() + this.#suspendedMs;
  }

  /** Suspends all machines, which lets days pass at no cost. Their monotonic clocks and timers stand still. */
  suspend(ms: number): void {
    this.#suspendedMs += ms;
  }

  override monotonicMs(): number {
    return UPTIME_MS + super.monotonicMs();
  }

  /** As with Node's timers, the least delay is a millisecond. */
  override after(delayMs: number, task: () => void): Cancel {
    return super.after(Math.max(1, delayMs || 0), task);
  }

  override soon(task: () => void): void {
    super.after(0, task);
  }

  /** Lets time pass until `work` settles. @throws if it has not within `limitMs` */
  async during<T>(what: string, work: Promise<T>, limitMs = HANG_MS): Promise<T> {
    const late = Promise.withResolvers<never>();
    const cancel = this.after(limitMs, () => late.reject(new Error(`not within ${limitMs} ms: ${what}`)));
    // An uncaught exception fails a test without ending its world, and two timelines would wait for each other.
    if (latest !== undefined && latest !== this && latest.#waiting > 0) latest.end();
    latest = this;
    this.#waiting += 1;
    if (!this.#isRunning) setImmediate(this.#step);
    this.#isRunning = true;
    try {
      return await Promise.race([work, late.promise]);
    } finally {
      cancel();
      this.#waiting -= 1;
    }
  }

  pass(ms: number): Promise<void> {
    return this.during('a pause', new Promise((resolve) => this.after(ms, resolve)), ms + 2);
  }

  /** Polls until `probe` returns a value other than null, undefined or false. A probe that throws is repeated. */
  async until<T>(
    what: string,
    probe: () => T | null | undefined | false | Promise<T | null | undefined | false>,
    limitMs = HANG_MS,
  ): Promise<T> {
    const beganMs = this.monotonicMs();
    for (let cause: unknown; ;) {
      try {
        const value = await probe();
        if (value !== null && value !== undefined && value !== false) return value;
      } catch (error) {
        cause = error;
      }
      const waitedMs = this.monotonicMs() - beganMs;
      if (waitedMs > limitMs) throw new Error(`not within ${limitMs} ms: ${what}`, { cause });
      await this.pass(20 + waitedMs / 10);
    }
  }

  /** Abandons all waits, whose polling would stop the time of every later timeline. */
  end(): void {
    this.#waiting = Number.NEGATIVE_INFINITY;
  }

  readonly #step = (): void => {
    this.#isRunning = this.#waiting > 0;
    if (!this.#isRunning) return;
    const isBusy = process.getActiveResourcesInfo().some((name) => REAL_WORK.test(name));
    setImmediate(this.#step);
    if (isBusy) return;
    try {
      this.fireNext();
    } catch (error) {
      this.#onThrow(error);
    }
  };
}
