/** Bounds the memory of the whole events and results that one gateway holds, and shares it between tenants. Pure. */
import type { ApiError } from '../../http/errors.ts';
import { failureToError } from '../../http/errors.ts';

export const BUFFER_BYTES = 384 * 1024 ** 2;
/** Bodies up to this size are never refused. The limit on connections bounds their sum. */
export const SMALL_BYTES = 64 * 1024;

export const overBudget = (): ApiError =>
  failureToError({
    code: 'QUEUE_FULL',
    message:
      "the tenant's large requests and unread responses exceed its share of this node's buffers; this request did not start, so retry later",
  });

export class BufferBudget {
  readonly #held = new Map<object, number>();
  #freeBytes = BUFFER_BYTES;

  /** One tenant alone can take two thirds of the budget, as with connections (../../http/connection-shares.ts). */
  hasRoom(owner: object): boolean {
    return (this.#held.get(owner) ?? 0) < 2 * this.#freeBytes;
  }

  add(owner: object, bytes: number): void {
    const held = (this.#held.get(owner) ?? 0) + bytes;
    this.#freeBytes -= bytes;
    if (held === 0) this.#held.delete(owner);
    else this.#held.set(owner, held);
  }
}
