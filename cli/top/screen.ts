/**
 * Takes over the terminal: alternate screen, hidden cursor and raw input. The terminal is restored however the program
 * exits, except by SIGKILL.
 */
import { writeSync } from 'node:fs';
import { emitKeypressEvents, type Key } from 'node:readline';
import { printableButColour } from '../output.ts';

const STDOUT = 1;
/** Line wrapping is disabled too, so that the terminal itself clips long lines. */
const ENTER = '\u001b[?1049h\u001b[?25l\u001b[?7l';
const LEAVE = '\u001b[0m\u001b[?7h\u001b[?25h\u001b[?1049l';
const REVERSE = '\u001b[7m';
const PLAIN = '\u001b[0m';

export interface ScreenListeners {
  readonly onKey: (character: string | undefined, key: Key) => void;
  readonly onResize: () => void;
  /** Called when the terminal's input has closed. */
  readonly onGone: () => void;
}

/** Whether both input and output are an interactive terminal. */
export const hasScreen = (): boolean =>
  process.stdout.isTTY === true && process.stdin.isTTY === true && process.env.TERM !== 'dumb';

export class Screen implements Disposable {
  readonly #listeners: ScreenListeners;
  #isOpen = true;

  constructor(listeners: ScreenListeners) {
    this.#listeners = listeners;
    process.once('exit', this.#leave);
    emitKeypressEvents(process.stdin);
    process.stdin.setRawMode(true).resume();
    process.stdin.on('keypress', listeners.onKey);
    process.stdin.on('end', listeners.onGone);
    process.stdout.on('resize', listeners.onResize);
    process.stdout.write(ENTER);
  }

  get size(): { readonly width: number; readonly height: number } {
    // A terminal of unknown size reports 0.
    return { width: process.stdout.columns || 80, height: process.stdout.rows || 24 };
  }

  /** Overwrites the previous frame without clearing the screen first, which would flicker. */
  paint(lines: readonly string[], marked: number | null): void {
    if (!this.#isOpen) return;
    const shown = lines.map((line, index) => {
      const text = printableButColour(line);
      return `${index === marked ? `${REVERSE}${text}${PLAIN}` : text}\u001b[K`;
    });
    process.stdout.write(`\u001b[H${shown.join('\r\n')}\u001b[J`);
  }

  [Symbol.dispose](): void {
    process.off('exit', this.#leave);
    process.stdin.off('keypress', this.#listeners.onKey);
    process.stdin.off('end', this.#listeners.onGone);
    process.stdout.off('resize', this.#listeners.onResize);
    this.#leave();
    process.stdin.pause();
  }

  /** Restores the terminal synchronously, because asynchronous writes are lost when the process exits. */
  readonly #leave = (): void => {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    try {
      process.stdin.setRawMode(false);
      writeSync(STDOUT, LEAVE);
    } catch {
      // The terminal itself is gone.
    }
  };
}
