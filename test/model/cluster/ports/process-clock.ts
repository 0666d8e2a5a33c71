import type { Cancel, Clock } from '../../../../node/base/lib/ports.ts';
import { TimerScope } from '../../../../node/cluster/mesh/timer-scope.ts';

/** The clock of one simulated process. Its timers are held while the process is paused, and cancelled when it ends. */
export class ProcessClock implements Clock {
  readonly #world: TimerScope;
  /** How far the machine's wall clock is ahead of the true time. */
  readonly #aheadMs: number;
  /** The tasks that became due during a pause, without duplicates. */
  readonly #due = new Set<() => void>();
  #isPaused = false;
  #isStopped = false;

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

  /** Runs the task now, or after the process resumes, or never if the process has ended. */
  run(task: () => void): void {
    if (this.#isStopped) return;
    if (!this.#isPaused && this.#due.size === 0) task();
    else this.#due.add(task);
  }

  get isPaused(): boolean {
    return this.#isPaused;
  }

  pause(): void {
    this.#isPaused = true;
  }

  /** Promises settle between the tasks that were held, as between any others. */
  resume(): void {
    const runNext = (): void => {
      const [task] = this.#due;
      if (task === undefined || this.#isPaused) return;
      this.#due.delete(task);
      this.#world.soon(runNext);
      task();
    };
    this.#isPaused = false;
    this.#world.soon(runNext);
  }

  end(): void {
    this.#isStopped = true;
    this.#world.stop();
  }
}
