/**
 * Decodes one output stream into whole lines. A pipe read can end anywhere, and unbuffered Python writes each argument
 * of `print` separately.
 */
import { isAscii } from 'node:buffer';
import { StringDecoder } from 'node:string_decoder';
import { MAX_LOG_TEXT } from '../../../protocols/schema/function-activity.ts';
import type { Cancel, Clock } from '../../base/lib/ports.ts';

export class LineBuffer {
  readonly #waitMs: number;
  readonly #onText: (text: string) => void;
  readonly #clock: Pick<Clock, 'after'>;
  /** Created on demand, because only output that is not ASCII can end inside a character. */
  #decoder: StringDecoder | null = null;
  #pending = '';
  #cancelWait: Cancel | null = null;

  /** @param waitMs how long after its start an unfinished line is emitted anyway */
  constructor(waitMs: number, onText: (text: string) => void, clock: Pick<Clock, 'after'>) {
    this.#waitMs = waitMs;
    this.#onText = onText;
    this.#clock = clock;
  }

  write(bytes: Buffer): void {
    const text = this.#decode(bytes);
    const linesEnd = text.lastIndexOf('\n') + 1;
    if (linesEnd > 0) this.#flush(text.slice(0, linesEnd));
    this.#pending += text.slice(linesEnd);
    if (this.#pending.length >= MAX_LOG_TEXT) this.#flush();
    else if (this.#pending !== '') this.#cancelWait ??= this.#clock.after(this.#waitMs, () => this.#flush());
  }

  /** Emits the unfinished line. Later output starts a new line. */
  endLine(): void {
    this.#flush(this.#decoder?.end());
  }

  #decode(bytes: Buffer): string {
    if (this.#decoder === null && isAscii(bytes)) return bytes.toString('latin1');
    this.#decoder ??= new StringDecoder();
    return this.#decoder.write(bytes);
  }

  #flush(rest = ''): void {
    const text = this.#pending + rest;
    this.#pending = '';
    this.#cancelWait?.();
    this.#cancelWait = null;
    if (text !== '') this.#onText(text);
  }
}
