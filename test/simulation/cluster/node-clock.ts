import type { Cancel, Clock } from '../../../node/lib/ports.ts';
import { TimerScope } from '../../../node/mesh/timer-scope.ts';

/** The clock of one process on a machine of its own: it stands still when that is paused, and ends with it. */
export class NodeClock implements Clock {
  readonly #world: TimerScope;
  /** How far the machine's wall clock is ahead. */
  readonly #aheadMs: number;
  /** What became due while the process was paused, once each. Null: it runs. */
  #due: Set<() => void> | null = null;
  #isOver = false;

  constructor(world: Clock, aheadMs: number) {
    this.#world = new TimerScope(world);
    this.#aheadMs = aheadMs;
  }

  nowMs(): number {
    return Math.floor(this.#world.nowMs()) + this.#aheadMs;
  }

  monotonicMs(): number {
    return this.#world.monotonicMs();
  }

  after(delayMs: number, task: () => void): Cancel {
    return this.#world.after(delayMs, () => this.run(task));
  }

  every(periodMs: number, task: () => void): Cancel {
    return this.#world.every(periodMs, () => this.run(task));
  }

  soon(task: () => void): void {
    this.#world.soon(() => this.run(task));
  }

  /** What the process does now, or as soon as it goes on, or never. */
  run(task: () => void): void {
    if (this.#isOver) return;
    if (this.#due === null) task();
    else this.#due.add(task);
  }

  get isPaused(): boolean {
    return this.#due !== null;
  }

  pause(): void {
    this.#due ??= new Set();
  }

  resume(): void {
    const due = this.#due ?? [];
    this.#due = null;
    for (const task of due) this.run(task);
  }

  end(): void {
    this.#isOver = true;
    this.#world.stop();
  }
}
