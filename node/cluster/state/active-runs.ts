/**
 * Indexes of the unfinished runs: the number that are queued, and the resources that are allocated. They are updated
 * incrementally, so that the cost of a run does not grow with the number of runs.
 */
import { isPlaced, type Run } from '../../../protocols/schema/run.ts';
import { AllocatedWays, holderOf } from './allocated-ways.ts';

export class ActiveRuns {
  /** The unfinished runs by id, oldest first. */
  readonly #runs = new Map<string, Run>();
  readonly #lent = new AllocatedWays();
  #waiting = 0;

  get size(): number {
    return this.#runs.size;
  }

  get waiting(): number {
    return this.#waiting;
  }

  get lent(): Pick<AllocatedWays, 'on' | 'runsOn'> {
    return this.#lent;
  }

  /** Oldest first. */
  all(): readonly Run[] {
    return [...this.#runs.values()];
  }

  /** Adds or updates a run. */
  put(run: Run): void {
    this.#count(this.#runs.get(run.spec.id), false);
    this.#runs.set(run.spec.id, run);
    this.#count(run, true);
  }

  delete(id: string): void {
    this.#count(this.#runs.get(id), false);
    this.#runs.delete(id);
  }

  clear(): void {
    this.#runs.clear();
    this.#lent.clear();
    this.#waiting = 0;
  }

  #count(run: Run | undefined, isAdded: boolean): void {
    if (run === undefined) return;
    if (!isPlaced(run)) this.#waiting += isAdded ? 1 : -1;
    else if (run.assignment === null) return;
    else if (isAdded) this.#lent.add(holderOf(run.spec, run.assignment));
    else this.#lent.remove(holderOf(run.spec, run.assignment));
  }
}
