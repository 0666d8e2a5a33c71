/** Requests that change an array. */
import { MAX_ARRAY_RETRIES } from '../../../protocols/schema/array.ts';
import { type Answer, conflict, succeed } from '../../../protocols/schema/outcome.ts';
import { type ArrayView, isFinished } from '../../cluster/state/array-view.ts';
import { resolveFunction } from '../names.ts';
import { unavailable } from '../propose.ts';
import { type ArrayDependencies, arrayReference, findArray, isPastDeadline } from './context.ts';
import { ArrayIntake } from './intake.ts';

interface RetryRequest {
  readonly key: string | null;
  readonly includeCancelled: boolean;
  /** Switch to the newest version of the function, or to the current main version of the array's alias. */
  readonly latest: boolean;
}

export class ArrayService {
  readonly intake: ArrayIntake;
  readonly #deps: ArrayDependencies;

  constructor(dependencies: ArrayDependencies) {
    this.#deps = dependencies;
    this.intake = new ArrayIntake(dependencies);
  }

  /** Cancels an array. Once the cancellation is committed, this master or the next master cancels the array's runs. */
  async cancel(arrayId: string): Promise<Answer<ArrayView>> {
    const { stateStore, propose, clock } = this.#deps;
    const outcome = await propose({ type: 'array-cancel', arrayId, atMs: clock.nowMs() });
    return outcome.ok ? findArray(stateStore, arrayId) : unavailable(outcome.error);
  }

  /**
   * Cancels all arrays of a task. Call it before force-deleting the task, because the arrays would otherwise keep
   * replacing the cancelled runs.
   */
  async cancelAllOf(taskId: string): Promise<void> {
    for (const array of this.#deps.stateStore.arrays.all())
      if (array.header.spec.taskId === taskId && !isFinished(array)) await this.cancel(array.header.spec.id);
  }

  async retry(
    arrayId: string,
    request: RetryRequest,
  ): Promise<Answer<{ readonly array: ArrayView; readonly count: number }>> {
    const { stateStore, propose, clock, random } = this.#deps;
    const found = findArray(stateStore, arrayId);
    if (!found.ok) return found;
    const array = found.value;
    const { spec } = array.header;
    const atMs = clock.nowMs();
    if (isPastDeadline(spec, atMs))
      return conflict(`the deadline of array ${arrayId} has passed; submit its failed items as a new array`);
    const newest = request.latest
      ? resolveFunction(stateStore, { tenant: spec.tenant, name: arrayReference(spec) })
      : null;
    if (newest?.ok === false) return newest;
    const taskId = newest?.value.id ?? spec.taskId;
    if (stateStore.task(taskId) === undefined)
      return conflict(
        `the version of ${spec.functionName} that array ${arrayId} ran was deleted; retry with the newest one (latest=true, --latest)`,
      );
    const key = request.key ?? random.id();
    const outcome = await propose({
      type: 'array-retry',
      arrayId,
      key,
      taskId,
      includeCancelled: request.includeCancelled,
      atMs,
    });
    if (!outcome.ok) return unavailable(outcome.error);
    if (outcome.value.ok)
      return succeed({ array, count: array.header.retries.find((retry) => retry.key === key)?.count ?? 0 });
    if (outcome.value.code === 'FULL')
      return conflict(
        `array ${arrayId} has reached the limit of ${MAX_ARRAY_RETRIES} retries; submit its failed items as a new array`,
      );
    return conflict(
      array.header.uploaded < spec.size
        ? `array ${arrayId} has only ${array.header.uploaded} of its ${spec.size} items and never started; submit it again`
        : `array ${arrayId} is being cancelled; wait for it to finish`,
    );
  }

  async delete(arrayId: string): Promise<Answer<void>> {
    const outcome = await this.#deps.propose({
      type: 'array-delete',
      arrayId,
      atMs: this.#deps.clock.nowMs(),
    });
    if (!outcome.ok) return unavailable(outcome.error);
    const isActive = !outcome.value.ok && outcome.value.code === 'IN_USE';
    return isActive
      ? conflict(`array ${arrayId} is still active; cancel it, or wait for it to finish`)
      : succeed(undefined);
  }
}
