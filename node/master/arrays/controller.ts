/**
 * Creates runs for pending items as the queue has room, cancels the runs of cancelled arrays, and deletes expired
 * arrays. It keeps no state of its own, so a new master continues where the last one stopped.
 */
import type { ApiFailure } from '../../../protocols/schema/outcome.ts';
import { pause } from '../../base/lib/pause.ts';
import { type Cancel, certainMs } from '../../base/lib/ports.ts';
import { TenantMutex } from '../../base/lib/tenant-shares.ts';
import { type ArrayView, parametersOf, runIdOf, stateOf } from '../../cluster/state/array-view.ts';
import { type ArrayDependencies, isPastDeadline, submissionOf } from './context.ts';
import { expiresAtMs, releasable } from './limits.ts';

const PERIOD_MS = 1000;
/** The delay before a full queue is checked again. */
const REFILL_MS = 25;
/** The number of proposals that share a commit. It is small, so that heartbeats and other requests are not delayed. */
const CREATES_PER_STEP = 64;
const CANCELS_PER_STEP = 500;
const TRANSIENT: ReadonlySet<ApiFailure['code']> = new Set([
  'QUEUE_FULL',
  'NO_MASTER',
  'UNAVAILABLE',
  'DISK_FULL',
]);

function hasWork(array: ArrayView, nowMs: number): boolean {
  const state = stateOf(array);
  if (state === 'running') return array.items.counts.pending > 0;
  return state === 'cancelling' || nowMs > (expiresAtMs(array) ?? nowMs);
}

export class ArrayController {
  readonly #deps: ArrayDependencies;
  readonly #turns = new TenantMutex();
  /** The ids of the arrays that take a step or wait for one. */
  readonly #advancing = new Set<string>();
  #stops: Cancel[] = [];
  #isDue = false;
  #hasPending = false;

  constructor(dependencies: ArrayDependencies) {
    this.#deps = dependencies;
  }

  start(): void {
    const { clock, stateStore } = this.#deps;
    this.#stops = [
      clock.every(PERIOD_MS, () => void this.#wake(0)),
      stateStore.onApplied(({ type }) => {
        if (type.startsWith('array-')) void this.#wake(0);
        else if (this.#hasPending) void this.#wake(REFILL_MS);
      }),
    ];
  }

  stop(): void {
    for (const stop of this.#stops.splice(0)) stop();
  }

  async #wake(delayMs: number): Promise<void> {
    const { stateStore, clock } = this.#deps;
    if (this.#isDue || stateStore.arrays.all().length === 0) return;
    this.#isDue = true;
    await pause(clock, delayMs);
    this.#isDue = false;
    const nowMs = clock.nowMs();
    const due = stateStore.arrays.all().filter((array) => hasWork(array, nowMs));
    this.#hasPending = due.some(({ items }) => items.counts.pending > 0);
    for (const { header } of due) void this.#advance(header.spec.id, header.spec.tenant);
  }

  /** Takes steps while they make progress. Each is a turn of the array's tenant. */
  async #advance(arrayId: string, tenant: string): Promise<void> {
    if (this.#advancing.has(arrayId)) return;
    this.#advancing.add(arrayId);
    try {
      while (await this.#turns.take(tenant, () => this.#step(arrayId))) await pause(this.#deps.clock, 0);
    } catch (error) {
      this.#deps.logger.error({ err: error, arrayId }, 'array could not be advanced');
    } finally {
      this.#advancing.delete(arrayId);
    }
  }

  /** Advances an array by one step. Returns true if another step may make progress right away. */
  async #step(arrayId: string): Promise<boolean> {
    const { stateStore, propose, clock } = this.#deps;
    const atMs = clock.nowMs();
    const array = stateStore.arrays.get(arrayId);
    if (this.#stops.length === 0 || array === undefined || !hasWork(array, atMs)) return false;
    const state = stateOf(array);
    if (state === 'running') return this.#release(array);
    if (state === 'cancelling') {
      // Cancel queued runs first. Otherwise the queued runs would start as soon as the running runs are cancelled.
      const indexes = array.items.find(
        array.items.counts.queued > 0 ? ['queued'] : ['running'],
        CANCELS_PER_STEP,
      );
      const outcomes = await Promise.all(
        indexes.map((index) => propose({ type: 'run-cancel', runId: runIdOf(array, index), atMs })),
      );
      return outcomes.some((outcome) => outcome.ok && outcome.value.ok);
    }
    await propose({ type: 'array-delete', arrayId, atMs });
    return false;
  }

  async #release(array: ArrayView): Promise<boolean> {
    const { scheduler, secretService, runs, clock, propose } = this.#deps;
    const { spec } = array.header;
    const reject = async (
      indexes: number[] | null,
      state: 'failed' | 'timed_out',
      error: string,
    ): Promise<boolean> =>
      (await propose({ type: 'array-reject', arrayId: spec.id, indexes, state, error, atMs: clock.nowMs() }))
        .ok;
    if (isPastDeadline(spec, certainMs(clock)))
      return reject(null, 'timed_out', 'the deadline passed before the item was queued');
    const count = Math.min(
      CREATES_PER_STEP,
      releasable(array.items.counts, scheduler.queueRoom(spec.tenant)),
    );
    if (count === 0) return false;
    const secrets = secretService.open(`array ${spec.id}`, spec.secrets);
    if (!secrets.ok) return secrets.error.code === 'DAMAGED' && reject(null, 'failed', secrets.error.message);
    const refused: number[] = [];
    let reason = '';
    const created = await Promise.all(
      array.items.find(['pending'], count).map(async (index) => {
        const answer = await runs.submit({
          ...submissionOf(spec, parametersOf(array, index)),
          secrets: secrets.value,
          item: {
            id: runIdOf(array, index),
            array: { id: spec.id, index },
            ...(spec.isExact && { isExact: true }),
          },
        });
        if (answer.ok || TRANSIENT.has(answer.error.code)) return answer.ok;
        refused.push(index);
        reason = answer.error.message;
        return false;
      }),
    );
    return refused.length > 0 ? reject(refused, 'failed', reason) : created.includes(true);
  }
}
