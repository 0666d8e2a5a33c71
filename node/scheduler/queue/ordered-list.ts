/**
 * Items in their order, of which most come in that order, as runs do. These are linked in a list, and only those that
 * jump the queue stand in a heap: each step through a large one reaches for memory that no cache has.
 */
import { Heap, type Heaped } from '../../lib/heap.ts';

export interface InLine<T> extends Heaped {
  /** Its neighbours in the list, for the line alone. */
  ahead: T | undefined;
  behind: T | undefined;
}

export class OrderedList<T extends InLine<T>> {
  readonly #isBefore: (left: T, right: T) => boolean;
  readonly #jumpers: Heap<T>;
  #head: T | undefined;
  #tail: T | undefined;

  constructor(isBefore: (left: T, right: T) => boolean) {
    this.#isBefore = isBefore;
    this.#jumpers = new Heap(isBefore);
  }

  get first(): T | undefined {
    const jumper = this.#jumpers.first;
    if (jumper === undefined) return this.#head;
    return this.#head !== undefined && this.#isBefore(this.#head, jumper) ? this.#head : jumper;
  }

  add(item: T): void {
    const tail = this.#tail;
    if (tail !== undefined && this.#isBefore(item, tail)) {
      this.#jumpers.add(item);
      return;
    }
    item.ahead = tail;
    if (tail === undefined) this.#head = item;
    else tail.behind = item;
    this.#tail = item;
  }

  /** @param item of this line, or of none */
  remove(item: T): void {
    const { ahead, behind } = item;
    if (item.place >= 0) this.#jumpers.remove(item);
    if (item === this.#head) this.#head = behind;
    if (item === this.#tail) this.#tail = ahead;
    if (ahead !== undefined) ahead.behind = behind;
    if (behind !== undefined) behind.ahead = ahead;
    item.ahead = undefined;
    item.behind = undefined;
  }
}
