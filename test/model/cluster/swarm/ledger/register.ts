/**
 * The values that a setting may have had, given the requests that wrote it: a regular register (Lamport, "On
 * interprocess communication", 1986). A request takes effect at some moment of its span, or perhaps never. Pure.
 */
import type { Sent, Span } from './sent.ts';

interface Write<Value> {
  /** The request has written one of these. */
  readonly values: readonly Value[];
  readonly span: Span;
  readonly isCertain: boolean;
}

export class Register<Value> {
  readonly #writes: Write<Value>[];
  readonly #restores: readonly number[];

  /** @param restores the moments at which the cluster went back to an unknown earlier one */
  constructor(initial: Value, restores: readonly number[]) {
    this.#writes = [{ values: [initial], span: { from: 0, until: 0 }, isCertain: true }];
    this.#restores = restores;
  }

  /** @param isCertain false if even an accepted request may have left the value as it was */
  write({ span, fate }: Pick<Sent, 'span' | 'fate'>, values: readonly Value[], isCertain = true): void {
    if (fate !== 'refused') this.#writes.push({ values, span, isCertain: isCertain && fate === 'accepted' });
  }

  during({ from, until }: Span): Value[] {
    const finished = this.#lasting(until).filter(({ span }) => span.until < from);
    const latest = Math.max(0, ...finished.map(({ span }) => span.from));
    const possible = this.#writes.filter(({ span }) => span.from <= until && span.until >= latest);
    return [...new Set(possible.flatMap(({ values }) => values))];
  }

  /** The earliest moment by which a request that was sent within `span` has certainly written `value`. */
  firstWrite(value: Value, { from, until }: Span): number {
    const writes = this.#lasting(until).filter(({ span }) => span.from > from && span.from < until);
    const wanted = writes.filter(({ values }) => values.every((each) => each === value));
    return Math.min(...wanted.map(({ span }) => span.until));
  }

  /** The certain writes that no restore before `moment` may have undone. */
  #lasting(moment: number): Write<Value>[] {
    const restoredAt = this.#restores.findLast((each) => each <= moment) ?? 0;
    return this.#writes.filter(({ isCertain, span }) => isCertain && span.from > restoredAt);
  }
}
