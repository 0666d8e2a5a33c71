/** Reads another platform's configuration file, so that each key is used, named as having no effect, or refused. */
import { parse, TomlError } from 'smol-toml';
import stripJsonComments from 'strip-json-comments';
import { messageOf } from '../../../protocols/schema/outcome.ts';
import { printable } from '../../../protocols/schema/text.ts';
import { decodeText } from '../bundle/text.ts';
import type { Table } from '../manifests/inputs.ts';
import type { Project } from '../plans/project.ts';

const MAX_BYTES = 256 * 1024;
const MAX_NAMED = 10;

/** The reason why a project cannot be deployed as it is configured. */
export class PlatformError extends Error {
  readonly code = 'UNSUPPORTED_PROJECT';
}

export const quoted = (text: string): string => `"${printable(text.slice(0, 128))}"`;

export const listed = (names: readonly string[]): string =>
  names
    .slice(0, MAX_NAMED)
    .map((name) => printable(name.slice(0, 128)))
    .join(', ') + (names.length > MAX_NAMED ? ` and ${names.length - MAX_NAMED} more` : '');

const isTable = (value: unknown): value is Table =>
  typeof value === 'object' && value !== null && !Array.isArray(value);
const isText = (value: unknown): value is string => typeof value === 'string';

/** Templates list unused bindings as `[]` or `{ "bindings": [] }`. */
const isEmpty = (value: unknown, depth = 0): boolean =>
  typeof value === 'object' &&
  depth < 2 &&
  Object.values(value ?? {}).every((each) => isEmpty(each, depth + 1));

/** A missing file is empty. */
export async function readWhole({ files }: Project, file: string): Promise<string> {
  const bytes = (await files.read(file, MAX_BYTES + 1)) ?? new Uint8Array();
  if (bytes.length > MAX_BYTES) throw new PlatformError(`${file} exceeds ${MAX_BYTES / 1024} KiB`);
  return decodeText(bytes);
}

export class Section {
  readonly file: string;
  readonly #table: Table;
  readonly #prefix: string;
  readonly #read = new Set<string>();
  /** The keys without an effect, of the whole file. */
  readonly #inert: Set<string>;

  constructor(file: string, table: Table, prefix = '', inert = new Set<string>()) {
    this.file = file;
    this.#table = table;
    this.#prefix = prefix;
    this.#inert = inert;
  }

  static async of(project: Project, file: string): Promise<Section> {
    const text = await readWhole(project, file);
    let table: unknown;
    try {
      table = file.endsWith('.toml')
        ? parse(text)
        : JSON.parse(stripJsonComments(text, { trailingCommas: true }).trim() || '{}');
    } catch (error) {
      const line = error instanceof TomlError ? ` (line ${error.line})` : '';
      throw new PlatformError(
        `${file} cannot be parsed: ${printable(messageOf(error).split('\n', 1).join())}${line}`,
      );
    }
    if (!isTable(table)) throw new PlatformError(`${file} must contain an object`);
    return new Section(file, table);
  }

  get keys(): string[] {
    return Object.keys(this.#table);
  }

  /** The warning about the keys without an effect. Call it after each `close`. */
  get warnings(): string[] {
    return this.#inert.size === 0 ? [] : [`${this.file}: no effect on fsched: ${listed([...this.#inert])}`];
  }

  refuse(key: string, predicate: string): never {
    throw new PlatformError(`${this.file}: ${quoted(this.#prefix + key)} ${predicate}`);
  }

  value(key: string): unknown {
    this.#read.add(key);
    return Object.hasOwn(this.#table, key) ? (this.#table[key] ?? undefined) : undefined;
  }

  text(key: string): string | undefined {
    return this.#typed(key, isText, 'a string');
  }

  required(key: string): string {
    return this.text(key) ?? this.refuse(key, 'is missing');
  }

  flag(key: string): boolean | undefined {
    return this.#typed(key, (value) => typeof value === 'boolean', 'true or false');
  }

  status(key: string): number | undefined {
    const isStatus = (value: unknown): value is number | string =>
      /^"?[2-5]\d\d"?$/.test(JSON.stringify(value));
    const status = this.#typed(key, isStatus, 'an HTTP status');
    return status === undefined ? undefined : Number(status);
  }

  texts(key: string): string[] {
    const isList = (value: unknown): value is string[] => Array.isArray(value) && value.every(isText);
    return this.#typed(key, isList, 'a list of strings') ?? [];
  }

  section(key: string): Section {
    return this.#child(key, this.#typed(key, isTable, 'an object') ?? {});
  }

  sections(key: string): Section[] {
    const isList = (value: unknown): value is Table[] => Array.isArray(value) && value.every(isTable);
    const tables = this.#typed(key, isList, 'a list of objects') ?? [];
    return tables.map((table, at) => this.#child(`${key}[${at}]`, table));
  }

  /**
   * Refuses the keys that nothing has read.
   * @param inert those that only concern the other platform's own operation, separated by white space
   */
  close(inert = '', advice = 'do its work in a function instead'): void {
    const harmless = inert.split(/\s+/);
    for (const key of this.keys) {
      if (this.#read.has(key) || key === '$schema' || isEmpty(this.#table[key])) continue;
      if (!harmless.includes(key)) this.refuse(key, `is not supported: ${advice}`);
      this.skip(key);
    }
  }

  /** Names a key as having no effect. */
  skip(key: string): void {
    this.#read.add(key);
    this.#inert.add(this.#prefix + key);
  }

  #child(key: string, table: Table): Section {
    return new Section(this.file, table, `${this.#prefix}${key}.`, this.#inert);
  }

  #typed<T>(key: string, isValid: (value: unknown) => value is T, expected: string): T | undefined {
    const value = this.value(key);
    return value === undefined || isValid(value) ? value : this.refuse(key, `must be ${expected}`);
  }
}
