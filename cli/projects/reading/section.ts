/**
 * A place in a project file. References are resolved only when a value is read, so the user is never asked for a value
 * that fsched does not use. A section remembers which keys were read, which verdicts.ts checks.
 */
import {
  type Data,
  fieldOf,
  isList,
  isMapping,
  isScalar,
  ProjectError,
  Spelling,
  textOf,
} from './document.ts';
import type { Reading } from './reading.ts';

/** Resolves `data` if it is itself a reference. References nested inside it stay unresolved. */
export type Resolve = (data: Data) => Data;

class PlacedError extends ProjectError {}

export class Section {
  readonly path: string;
  readonly reading: Reading;
  /** The value as written, with its references unresolved. */
  readonly raw: Data;
  readonly #resolve: Resolve;
  readonly #children = new Map<string, Section>();
  #items: readonly Section[] | undefined;
  #isLeftOut = false;

  constructor(raw: Data, path: string, reading: Reading, resolve: Resolve) {
    this.raw = raw;
    this.path = path;
    this.reading = reading;
    this.#resolve = resolve;
  }

  get value(): Data {
    return this.#placed(() => this.#resolve(this.raw));
  }

  get isSet(): boolean {
    return this.value != null;
  }

  /** Returns a section with another value at this path. */
  with(raw: Data, path = this.path): Section {
    return new Section(raw, path, this.reading, this.#resolve);
  }

  /** The first call for a key decides the path under which messages show it. */
  get(key: string, path = this.path ? `${this.path}.${key}` : key): Section {
    const child = this.#children.get(key) ?? this.with(fieldOf(this.#mapping(), key), path);
    this.#children.set(key, child);
    return child;
  }

  wasRead(key: string): boolean {
    return this.#children.has(key);
  }

  /** This section if it is set, and otherwise the fallback. */
  or(fallback: Section): Section {
    return this.isSet ? this : fallback;
  }

  keys(): readonly string[] {
    return Object.keys(this.#mapping() ?? {});
  }

  entries(): readonly (readonly [string, Section])[] {
    return this.keys().map((key) => [key, this.get(key)]);
  }

  /** Returns the items of a list. A single value is treated as a list with one item. */
  items(): readonly Section[] {
    const { value } = this;
    if (!isList(value)) return value == null ? [] : [this];
    this.#items ??= value.map((item, index) => this.with(item, `${this.path}[${index}]`));
    return this.#items.filter((item) => item.isSet);
  }

  /** Returns the value as text, which may contain a placeholder for a value that the user has not given yet. */
  text(): string | undefined {
    const { value } = this;
    if (value == null) return undefined;
    return isScalar(value)
      ? this.#placed(() => textOf(value))
      : this.refuse('expected text, not a list or a mapping');
  }

  /** Returns the value as text, or throws `Unanswered` if it contains a placeholder. */
  settled(): string | undefined {
    const text = this.text();
    return text === undefined ? undefined : this.reading.settled(text);
  }

  required(): string {
    return this.settled() || this.refuse('a value is required');
  }

  texts(): string[] | undefined {
    return this.isSet ? this.items().map((item) => item.required()) : undefined;
  }

  number(): number | undefined {
    const text = this.text();
    if (text === undefined || this.reading.isPending(text)) return undefined;
    return /^\d+(?:\.\d+)?$/.test(text) ? Number(text) : this.refuse('expected a number, without a unit');
  }

  flag(): boolean | undefined {
    const { value } = this;
    if (value instanceof Spelling && typeof value.value === 'boolean') return value.value;
    const text = this.settled()?.toLowerCase();
    if (text === undefined) return undefined;
    return text === 'true' || (text !== 'false' && this.refuse('expected true or false'));
  }

  /** The value as JSON data, with every reference inside it resolved. */
  json(): unknown {
    return this.reading.step(() => {
      const { value } = this;
      if (isList(value)) return value.map((item) => this.with(item).json());
      if (isMapping(value))
        return Object.fromEntries(this.entries().map(([key, child]) => [key, child.json()]));
      return value instanceof Spelling ? this.#placed(() => value.toJSON()) : value;
    });
  }

  report(effect: string): void {
    this.reading.report(this.path, effect);
  }

  warn(effect: string): void {
    this.reading.warn(this.path, effect);
  }

  /** Lists the section, and marks it as not deployed. Only such a section can contain a key that is otherwise refused. */
  leaveOut(effect: string): void {
    this.#isLeftOut = true;
    this.report(effect);
  }

  get isLeftOut(): boolean {
    return this.#isLeftOut;
  }

  refuse(problem: string): never {
    throw new PlacedError(`${this.path || this.reading.inputs.file}: ${problem}`);
  }

  #mapping(): Data & (object | null | undefined) {
    const { value } = this;
    if (typeof value === 'string') this.reading.settled(value);
    return value == null || isMapping(value) ? value : this.refuse('expected a mapping of keys to values');
  }

  #placed<T>(read: () => T): T {
    try {
      return read();
    } catch (error) {
      if (error instanceof ProjectError && !(error instanceof PlacedError)) this.refuse(error.message);
      throw error;
    }
  }
}
