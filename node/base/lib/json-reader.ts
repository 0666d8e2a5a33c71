/**
 * Builds the value of a JSON text in steps, and leaves out the parts that its schema has no use for. `JSON.parse` can
 * take 50 ms for one megabyte. Nothing is recursive, so deep nesting is safe.
 */
import { StringDecoder } from 'node:string_decoder';
import { closes, OPEN_ARRAY, opens, Scanner, separates } from './json-source.ts';
import type { Steps } from './steps.ts';

/** The key that marks a schema whose value is read as its JSON text, exactly as it was written. */
export const VERBATIM = Symbol('verbatim');

/** The parts of a schema that the reader follows. */
export interface Shape {
  readonly [VERBATIM]?: true;
  readonly properties?: Readonly<Record<string, Shape>>;
  readonly additionalProperties?: unknown;
  readonly items?: Shape;
}

/** An object retains this many keys that its schema lacks, which is more than any error or warning names. */
export const MAX_UNKNOWN_KEYS = 64;
const CHARACTERS_PER_STEP = 16 * 1024;
/** Building a value takes as long as scanning this many characters. */
const VALUE_CHARACTERS = 64;

/** An array or an object whose end has not been read yet. */
class Container {
  readonly value: unknown[] | object;
  readonly #shape: Shape | undefined;
  /** The key whose value comes next. */
  #key: string | null = null;
  #unknownKeys = 0;

  constructor(value: unknown[] | object, shape: Shape | undefined) {
    this.value = value;
    this.#shape = shape;
  }

  get nextShape(): Shape | undefined {
    if (Array.isArray(this.value)) return this.#shape?.items;
    const properties = this.#shape?.properties;
    const key = this.#key;
    return key !== null && properties && Object.hasOwn(properties, key) ? properties[key] : undefined;
  }

  /** Adds an element, or in turn a key and its value. */
  add(value: unknown): void {
    if (Array.isArray(this.value)) this.value.push(value);
    else if (this.#key === null) this.#key = String(value);
    else {
      const isClosed = this.#shape?.properties && this.#shape.additionalProperties === undefined;
      const isUnknown = isClosed && this.nextShape === undefined && !Object.hasOwn(this.value, this.#key);
      // An assignment to `__proto__` would change the prototype.
      if (!isUnknown || ++this.#unknownKeys <= MAX_UNKNOWN_KEYS)
        Object.defineProperty(this.value, this.#key, { value, ...ORDINARY });
      this.#key = null;
    }
  }

  /** Leaves out the next value. In an array it leaves a hole. */
  omit(): void {
    if (Array.isArray(this.value)) this.value.length++;
    else Reflect.deleteProperty(this.value, this.#key ?? '');
    this.#key = null;
  }
}
const ORDINARY = { writable: true, enumerable: true, configurable: true };

/** `bytes.toString()` in steps. */
export function* decodeUtf8(bytes: Buffer): Steps<string> {
  const decoder = new StringDecoder();
  let text = '';
  for (let at = 0; at < bytes.length; at += CHARACTERS_PER_STEP) {
    if (at > 0) yield;
    text += decoder.write(bytes.subarray(at, at + CHARACTERS_PER_STEP));
  }
  return text + decoder.end();
}

/** @param text valid JSON */
export function* readJson(text: string, shape: Shape, { omitsNull = false } = {}): Steps<unknown> {
  if (shape[VERBATIM]) return text.trim();
  const scanner = new Scanner(text);
  const root: unknown[] = [];
  const outer: Container[] = [];
  let container = new Container(root, { items: shape });
  for (let limit = CHARACTERS_PER_STEP; root.length === 0;) {
    if (scanner.at >= limit) limit = yield* nextStep(scanner);
    const start = scanner.at;
    const code = text.charCodeAt(start);
    if (separates(code)) {
      scanner.at++;
      continue;
    }
    limit -= VALUE_CHARACTERS;
    const { nextShape, value } = container;
    if (closes(code)) {
      container = outer.pop() as Container;
      container.add(value);
      scanner.at++;
    } else if (opens(code) && !nextShape?.[VERBATIM]) {
      outer.push(container);
      container = new Container(code === OPEN_ARRAY ? [] : {}, nextShape);
      scanner.at++;
    } else {
      while (!scanner.skipValue(limit)) limit = yield* nextStep(scanner);
      const source = text.slice(start, scanner.at);
      if (omitsNull && source === 'null') container.omit();
      else container.add(nextShape?.[VERBATIM] ? source : JSON.parse(source));
    }
  }
  return root[0];
}

/** Ends a step, and returns the position at which the next one ends. */
function* nextStep(scanner: Scanner): Steps<number> {
  yield;
  return scanner.at + CHARACTERS_PER_STEP;
}
