/** Holds accounts to their shares where weights cannot, by letting their processes take turns. */
import type { Cancel, Clock } from '../../../base/lib/ports.ts';
import type { ManagedProcess } from './managed-process.ts';
import { accountOf, runningShare, type ShareLevels } from './share-levels.ts';

const TURN_MS = 20;

interface TimeSlicerDependencies {
  readonly processes: ReadonlySet<ManagedProcess>;
  readonly levels: Pick<ShareLevels, 'levelOf'>;
  readonly clock: Clock;
}

export class TimeSlicer {
  readonly #deps: TimeSlicerDependencies;
  /** The processes of the accounts that take turns. */
  readonly #held = new Set<ManagedProcess>();
  /** By account, the turns that it has earned but not taken. */
  readonly #earned = new Map<string, number>();
  readonly #lastTurns = new WeakMap<ManagedProcess, number>();
  /** Turns are numbered, and those up to `#lastEnded` are over. */
  #turn = 0;
  #lastEnded = 0;
  #cancel: Cancel | null = null;

  constructor(dependencies: TimeSlicerDependencies) {
    this.#deps = dependencies;
  }

  /** Call this when levels have changed. */
  refresh(): void {
    for (const each of this.#deps.processes) if (this.#shareOf(each) < 1) this.#held.add(each);
    if (this.#cancel === null) this.#next();
  }

  /** New work waits for a turn. Otherwise short calls would never be held back. */
  onBegin(process: ManagedProcess): void {
    if (this.#cancel === null) return;
    const isHeld = this.#shareOf(process) < 1;
    if (isHeld) this.#held.add(process);
    process.setPaused('share', isHeld && !this.#take(process));
  }

  stop(): void {
    this.#cancel?.();
  }

  #shareOf(process: ManagedProcess): number {
    return runningShare(this.#deps.levels.levelOf(process));
  }

  #take(process: ManagedProcess): boolean {
    if ((this.#lastTurns.get(process) ?? 0) > this.#lastEnded) return true;
    const earned = this.#earned.get(accountOf(process)) ?? 0;
    if (earned < 1) return false;
    this.#earned.set(accountOf(process), earned - 1);
    this.#lastTurns.set(process, ++this.#turn);
    return true;
  }

  #next(): void {
    const { processes, clock } = this.#deps;
    const { held = [], free = [] } = Object.groupBy(this.#held, (each) =>
      processes.has(each) && this.#shareOf(each) < 1 ? 'held' : 'free',
    );
    const waiting = held.filter(({ mayPause }) => mayPause);
    this.#lastEnded = this.#turn;
    for (const each of free) {
      each.setPaused('share', false);
      this.#held.delete(each);
    }
    for (const each of waiting)
      this.#earned.set(accountOf(each), (this.#earned.get(accountOf(each)) ?? 0) + this.#shareOf(each));
    waiting.sort((a, b) => (this.#lastTurns.get(a) ?? 0) - (this.#lastTurns.get(b) ?? 0));
    for (const each of waiting) each.setPaused('share', !this.#take(each));
    if (held.length === 0) this.#earned.clear();
    this.#cancel = held.length === 0 ? null : clock.after(TURN_MS, () => this.#next());
  }
}
