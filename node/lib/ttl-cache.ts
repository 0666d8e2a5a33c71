import type { Clock } from './ports.ts';

/** So many questions are remembered; with the next all are forgotten. */
const REMEMBERED = 1024;

/** Answers that stand for a moment, because what they rest on changes little by little, and all the time. */
export class TtlCache<T> {
  readonly #freshMs: number;
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #answers = new Map<string, { readonly answer: T; readonly untilMs: number }>();

  constructor(options: { readonly freshMs: number }, clock: Pick<Clock, 'monotonicMs'>) {
    this.#freshMs = options.freshMs;
    this.#clock = clock;
  }

  of(question: string, answer: () => T): T {
    const nowMs = this.#clock.monotonicMs();
    const known = this.#answers.get(question);
    if (known !== undefined && nowMs < known.untilMs) return known.answer;
    if (this.#answers.size >= REMEMBERED) this.#answers.clear();
    const fresh = { answer: answer(), untilMs: nowMs + this.#freshMs };
    this.#answers.set(question, fresh);
    return fresh.answer;
  }
}
