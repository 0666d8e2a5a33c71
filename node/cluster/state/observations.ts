/** The table of observations: a bounded number for each task, by program and input size. */
import { KEPT_OBSERVATIONS, type Observation, seriesKey } from '../../../protocols/schema/observation.ts';
import { RecordTable } from './table.ts';

const NONE: readonly Observation[] = [];

export class ObservationTable extends RecordTable<'observation'> {
  readonly #byTask = new Map<string, readonly Observation[]>();

  constructor() {
    super('observation', 'observation');
  }

  all(): readonly Observation[] {
    return [...this.#byTask.values()].flat();
  }

  /** Least recently changed first. The array stays the same object until one of them changes. */
  of(taskId: string): readonly Observation[] {
    return this.#byTask.get(taskId) ?? NONE;
  }

  put(observation: Observation): void {
    const others = this.of(observation.taskId).filter((each) => seriesKey(each) !== seriesKey(observation));
    this.#byTask.set(observation.taskId, [...others, observation].slice(-KEPT_OBSERVATIONS));
  }

  drop(taskId: string): void {
    this.#byTask.delete(taskId);
  }

  clear(): void {
    this.#byTask.clear();
  }
}
