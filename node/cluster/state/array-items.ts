/** The state of every item of an array, in two bytes per item. These states outlive the records of the items' runs. */
import { ITEM_STATES, type ItemState } from '../../../protocols/schema/array.ts';

const HAS_RUN = 0x80;

export class ItemStates {
  readonly #states: Uint8Array;
  /** For each item, the number of the retry that last reset it; 0 if no retry did. */
  readonly #rounds: Uint8Array;
  readonly #counts = Object.fromEntries(ITEM_STATES.map((state) => [state, 0])) as Record<ItemState, number>;

  constructor(stored: { readonly states: Uint8Array; readonly rounds: Uint8Array }) {
    this.#states = new Uint8Array(stored.states);
    this.#rounds = new Uint8Array(stored.rounds);
    for (let index = 0; index < this.#states.length; index++) this.#counts[this.state(index)] += 1;
  }

  get counts(): Readonly<Record<ItemState, number>> {
    return this.#counts;
  }

  state(index: number): ItemState {
    return ITEM_STATES[(this.#states[index] ?? 0) & ~HAS_RUN] ?? 'pending';
  }

  hasRun(index: number): boolean {
    return (this.#states[index] ?? 0) >= HAS_RUN;
  }

  round(index: number): number {
    return this.#rounds[index] ?? 0;
  }

  /** The lowest indexes, starting at `from`, of items in one of these states. */
  find(states: readonly ItemState[], limit = Number.POSITIVE_INFINITY, from = 0): number[] {
    const wanted = states.reduce((mask, state) => mask | (1 << ITEM_STATES.indexOf(state)), 0);
    const codes = this.#states;
    const found: number[] = [];
    for (let index = from; index < codes.length && found.length < limit; index++)
      if ((wanted >> ((codes[index] ?? 0) & ~HAS_RUN)) & 1) found.push(index);
    return found;
  }

  set(index: number, state: ItemState, { hasRun = false } = {}): void {
    this.#counts[this.state(index)] -= 1;
    this.#counts[state] += 1;
    this.#states[index] = ITEM_STATES.indexOf(state) | (hasRun ? HAS_RUN : 0);
  }

  reset(index: number, round: number): void {
    this.set(index, 'pending');
    this.#rounds[index] = round;
  }

  /** Copies the item states. A snapshot needs a copy, because it is encoded lazily. */
  copy(): { readonly states: Uint8Array; readonly rounds: Uint8Array } {
    return { states: this.#states.slice(), rounds: this.#rounds.slice() };
  }
}
