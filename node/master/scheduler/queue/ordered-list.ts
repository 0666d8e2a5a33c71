/**
 * A priority queue for items that mostly arrive in order, as runs do. In-order items go in a linked list. Only
 * out-of-order items go in a heap, because each step through a large heap misses the CPU cache.
 */
import { Heap, type HeapItem } from '../../../base/lib/heap.ts';

export interface ListItem<T> extends HeapItem {
  /** List links, for use by `OrderedList` only. */
  ahead: T | undefined;
  behind: T | undefined;
}

export class OrderedList<T extends ListItem<T>> {
  readonly #isBefore: (left: T, right: T) => boolean;
  readonly #outOfOrder: Heap<T>;
  #head: T | undefined;
  #tail: T | undefined;

  constructor(isBefore: (left: T, right: T) => boolean) {
    this.#isBefore = isBefore;
    this.#outOfOrder = new Heap(isBefore);
  }

  get first(): T | undefined {
    const outOfOrder = this.#outOfOrder.first;
    if (outOfOrder === undefined) return this.#head;
    return this.#head !== undefined && this.#isBefore(this.#head, outOfOrder) ? this.#head : outOfOrder;
  }

  add(item: T): void {
    const tail = this.#tail;
    if (tail !== undefined && this.#isBefore(item, tail)) {
      this.#outOfOrder.add(item);
      return;
    }
    item.ahead = tail;
    if (tail === undefined) this.#head = item;
    else tail.behind = item;
    this.#tail = item;
  }

  /** @param item must be in this list or in no list */
  remove(item: T): void {
    const { ahead, behind } = item;
    if (item.place >= 0) this.#outOfOrder.remove(item);
    if (item === this.#head) this.#head = behind;
    if (item === this.#tail) this.#tail = ahead;
    if (ahead !== undefined) ahead.behind = behind;
    if (behind !== undefined) behind.ahead = ahead;
    item.ahead = undefined;
    item.behind = undefined;
  }
}
