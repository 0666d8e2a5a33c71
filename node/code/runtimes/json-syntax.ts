/**
 * Checks JSON syntax (RFC 8259) without building the value. `JSON.parse` would allocate millions of objects on the
 * event loop for a few megabytes of `[{},{},…]`. The checker is a state machine, so that it can stop after any byte.
 */
import { Utf8Checker } from '../../base/lib/bytes.ts';
import { SLICE_BYTES, type Steps } from '../../base/lib/steps.ts';

const INVALID = 0;
// These states are between tokens, and are named after what comes next.
const VALUE = 1;
const FIRST_ELEMENT = 2;
const KEY = 3;
const FIRST_KEY = 4;
const COLON = 5;
const SEPARATOR = 6;
// These states are inside a token, and are named after what has been read.
const STRING = 7;
const BACKSLASH = 8;
const MINUS = 9;
const ZERO = 10;
const INTEGER = 11;
const POINT = 12;
const FRACTION = 13;
const EXPONENT_MARK = 14;
const EXPONENT_SIGN = 15;
const EXPONENT = 16;
/** The states inside keywords and `\uXXXX` have no names, and are numbered from here. */
const UNNAMED = 17;
// These are actions, after which the next state depends on more than the byte.
const FIRST_ACTION = 32;
const OPEN_OBJECT = 32;
const OPEN_ARRAY = 33;
const CLOSE_OBJECT = 34;
const CLOSE_ARRAY = 35;
const COMMA = 36;
const OPEN_KEY = 37;
const CLOSE_STRING = 38;

const SPACES = ' \t\r\n';
const DIGITS = '0123456789';
const HEX_DIGITS = `${DIGITS}abcdefABCDEF`;
const FINAL_STATES = [SEPARATOR, ZERO, INTEGER, FRACTION, EXPONENT];

/** Returns the next state or action for each `256 * state + byte`. */
function buildTransitions(): Uint8Array {
  const table = new Uint8Array(256 * FIRST_ACTION);
  const on = (states: readonly number[], characters: string, next: number): void => {
    for (const state of states) for (const byte of Buffer.from(characters)) table[256 * state + byte] = next;
  };
  let unnamed = UNNAMED;
  const onSequence = (
    states: readonly number[],
    [first = '', ...rest]: Iterable<string>,
    last: number,
  ): void => {
    const next = rest.length === 0 ? last : unnamed++;
    on(states, first, next);
    if (rest.length > 0) onSequence([next], rest, last);
  };
  const beforeValue = [VALUE, FIRST_ELEMENT];

  for (const state of [VALUE, FIRST_ELEMENT, KEY, FIRST_KEY, COLON]) on([state], SPACES, state);
  on(FINAL_STATES, SPACES, SEPARATOR);
  on(beforeValue, '{', OPEN_OBJECT);
  on(beforeValue, '[', OPEN_ARRAY);
  on([...FINAL_STATES, FIRST_KEY], '}', CLOSE_OBJECT);
  on([...FINAL_STATES, FIRST_ELEMENT], ']', CLOSE_ARRAY);
  on(FINAL_STATES, ',', COMMA);
  on([KEY, FIRST_KEY], '"', OPEN_KEY);
  on([COLON], ':', VALUE);
  for (const keyword of ['true', 'false', 'null']) onSequence(beforeValue, keyword, SEPARATOR);

  on(beforeValue, '"', STRING);
  table.fill(STRING, 256 * STRING + 0x20, 256 * (STRING + 1));
  on([STRING], '"', CLOSE_STRING);
  on([STRING], '\\', BACKSLASH);
  on([BACKSLASH], '"\\/bfnrt', STRING);
  onSequence([BACKSLASH], ['u', HEX_DIGITS, HEX_DIGITS, HEX_DIGITS, HEX_DIGITS], STRING);

  on(beforeValue, '-', MINUS);
  on([...beforeValue, MINUS, INTEGER], DIGITS, INTEGER);
  on([...beforeValue, MINUS], '0', ZERO);
  on([ZERO, INTEGER], '.', POINT);
  on([POINT, FRACTION], DIGITS, FRACTION);
  on([ZERO, INTEGER, FRACTION], 'eE', EXPONENT_MARK);
  on([EXPONENT_MARK], '+-', EXPONENT_SIGN);
  on([EXPONENT_MARK, EXPONENT_SIGN, EXPONENT], DIGITS, EXPONENT);
  return table;
}

const TRANSITIONS = buildTransitions();
const IS_PLAIN = TRANSITIONS.slice(256 * STRING, 256 * (STRING + 1)).map((next) => Number(next === STRING));
/** For a shorter string, `skipPlainText` costs more than it saves. */
const SHORT_RUN_BYTES = 32;
/** A small integer holds this many bits without an allocation. */
const WORD_BITS = 30;
const PAGE_WORDS = 1024;

const isPlain = (byte: number | undefined): number => IS_PLAIN[byte as number] as number;

/** Skips bytes of a string that need no attention, four at a time. */
function skipPlainText(chunk: Uint8Array, start: number): number {
  const last = chunk.length - 4;
  let at = start;
  while (
    at < last &&
    isPlain(chunk[at]) & isPlain(chunk[at + 1]) & isPlain(chunk[at + 2]) & isPlain(chunk[at + 3])
  )
    at += 4;
  return at;
}

/** Checks that chunks, which may end anywhere, together are one JSON value in UTF-8. It retains no chunk. */
export class JsonChecker {
  readonly #encoding = new Utf8Checker();
  #state = VALUE;
  #isKey = false;
  #depth = 0;
  /** One bit for each of the innermost open containers, which is 1 for an object. The lowest is the innermost. */
  #word = 0;
  /** The words of the outer containers. They are in pages, because growing one array would copy too much at once. */
  readonly #pages: Int32Array[] = [];

  /** Returns false if the syntax is already wrong. Takes time in proportion to the chunk. */
  write(chunk: Uint8Array): boolean {
    this.#encoding.write(chunk);
    const { length } = chunk;
    let state = this.#state;
    for (let at = 0; at < length && state !== INVALID;) {
      const row = 256 * state;
      let next = TRANSITIONS[row + (chunk[at++] as number)] as number;
      const runEnd = Math.min(length, at + SHORT_RUN_BYTES);
      // This loop is several times faster than the outer one, because no lookup depends on the one before.
      while (next === state && at < runEnd) next = TRANSITIONS[row + (chunk[at++] as number)] as number;
      if (next === STRING && state === STRING) at = skipPlainText(chunk, at);
      state = next < FIRST_ACTION ? next : this.#perform(next);
    }
    this.#state = state;
    return state !== INVALID;
  }

  /** Returns whether all that was written is valid. */
  end(): boolean {
    return this.#depth === 0 && FINAL_STATES.includes(this.#state) && this.#encoding.end();
  }

  /** Returns the next state. */
  #perform(action: number): number {
    switch (action) {
      case OPEN_KEY:
        this.#isKey = true;
        return STRING;
      case CLOSE_STRING: {
        const next = this.#isKey ? COLON : SEPARATOR;
        this.#isKey = false;
        return next;
      }
      case COMMA:
        if (this.#depth === 0) return INVALID;
        return this.#word & 1 ? KEY : VALUE;
      case OPEN_OBJECT:
      case OPEN_ARRAY:
        this.#open(action === OPEN_OBJECT ? 1 : 0);
        return action === OPEN_OBJECT ? FIRST_KEY : FIRST_ELEMENT;
      default:
        return this.#close(action === CLOSE_OBJECT ? 1 : 0) ? SEPARATOR : INVALID;
    }
  }

  #open(bit: number): void {
    if (this.#isWordFull()) {
      this.#page()[(this.#depth / WORD_BITS) % PAGE_WORDS] = this.#word;
      this.#word = 0;
    }
    this.#word = (this.#word << 1) | bit;
    this.#depth++;
  }

  #close(bit: number): boolean {
    if (this.#depth === 0 || (this.#word & 1) !== bit) return false;
    this.#word >>= 1;
    this.#depth--;
    if (this.#isWordFull()) this.#word = this.#page()[(this.#depth / WORD_BITS) % PAGE_WORDS] as number;
    return true;
  }

  #isWordFull(): boolean {
    return this.#depth >= WORD_BITS && this.#depth % WORD_BITS === 0;
  }

  #page(): Int32Array {
    const index = Math.floor(this.#depth / (WORD_BITS * PAGE_WORDS));
    this.#pages[index] ??= new Int32Array(PAGE_WORDS);
    return this.#pages[index];
  }
}

export function* checkJson(bytes: Uint8Array): Steps<boolean> {
  const checker = new JsonChecker();
  let at = 0;
  for (; at + SLICE_BYTES < bytes.length; at += SLICE_BYTES) {
    if (!checker.write(bytes.subarray(at, at + SLICE_BYTES))) return false;
    yield;
  }
  return checker.write(at === 0 ? bytes : bytes.subarray(at)) && checker.end();
}

export function isJson(bytes: Uint8Array): boolean {
  const checker = new JsonChecker();
  return checker.write(bytes) && checker.end();
}
