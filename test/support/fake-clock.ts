/**
 * A clock that advances only on request. All tests use it except the simulator, whose seed decides the order of
 * events.
 */
import type { Cancel, Clock } from '../../node/base/lib/ports.ts';
import { eventually } from './eventually.ts';

interface Timer {
  readonly id: number;
  atMs: number;
  readonly periodMs: number | null;
  readonly task: () => void;
}

const EPOCH_MS = 1_700_000_000_000;
/** The step size of `pass`, which lets promises settle between steps. */
const STEP_MS = 5;

export class FakeClock implements Clock {
  #nowMs: number;
  #nextId = 0;
  readonly #timers = new Map<number, Timer>();

  constructor(startMs = 1_000_000) {
    this.#nowMs = startMs;
  }

  /** Returns a clock whose wall time starts at `nowMs`. */
  static at(nowMs: number): FakeClock {
    return new FakeClock(nowMs - EPOCH_MS);
  }

  nowMs(): number {
    return EPOCH_MS + this.#nowMs;
  }

  monotonicMs(): number {
    return this.#nowMs;
  }

  after(delayMs: number, task: () => void): Cancel {
    return this.#add(delayMs, null, task);
  }

  soon(task: () => void): void {
    setImmediate(task);
  }

  every(periodMs: number, task: () => void): Cancel {
    return this.#add(periodMs, periodMs, task);
  }

  /** Advances the clock by `byMs`, and runs each task that falls due, in order and at its due time. */
  advance(byMs: number): void {
    const end = this.#nowMs + byMs;
    for (;;) {
      const next = this.#earliest();
      if (!next || next.atMs > end) break;
      this.#nowMs = Math.max(this.#nowMs, next.atMs);
      this.#fire(next, next.atMs);
    }
    this.#nowMs = end;
  }

  /** Like `advance`, but in small steps between which promises settle. */
  async pass(byMs: number): Promise<void> {
    for (const end = this.#nowMs + byMs; this.#nowMs < end;) {
      this.advance(Math.min(STEP_MS, end - this.#nowMs));
      await settled();
    }
  }

  /** Simulates an event loop that is blocked for `byMs`. Each timer that became due fires once, late. */
  async block(byMs: number): Promise<void> {
    this.#nowMs += byMs;
    for (const timer of this.#sorted())
      if (timer.atMs <= this.#nowMs && this.#timers.has(timer.id)) this.#fire(timer, this.#nowMs);
    await settled();
  }

  /**
   * Advances until `condition` holds, by at most `limitMs`. It then keeps waiting in real time, for work that is
   * already under way, such as real disk I/O.
   */
  async until(condition: () => boolean, limitMs = 20_000): Promise<void> {
    for (const end = this.#nowMs + limitMs; !condition() && this.#nowMs < end;) await this.pass(STEP_MS);
    if (!condition()) await eventually(`${condition}, triggered within ${limitMs} virtual ms`, condition);
  }

  /** Returns the delays of the pending timers in ascending order. */
  pending(): number[] {
    return this.#sorted().map(({ atMs }) => atMs - this.#nowMs);
  }

  /** The map has the timers in the order of their ids, which break ties. */
  #earliest(): Timer | undefined {
    let earliest: Timer | undefined;
    for (const timer of this.#timers.values()) if (!earliest || timer.atMs < earliest.atMs) earliest = timer;
    return earliest;
  }

  #sorted(): Timer[] {
    return [...this.#timers.values()].sort((left, right) => left.atMs - right.atMs || left.id - right.id);
  }

  #fire(timer: Timer, atMs: number): void {
    if (timer.periodMs === null) this.#timers.delete(timer.id);
    else timer.atMs = atMs + Math.max(1, timer.periodMs);
    timer.task();
  }

  #add(delayMs: number, periodMs: number | null, task: () => void): Cancel {
    const id = this.#nextId++;
    this.#timers.set(id, { id, atMs: this.#nowMs + delayMs, periodMs, task });
    return () => this.#timers.delete(id);
  }
}

/** Resolves after all pending promise callbacks have run. */
export function settled(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}
