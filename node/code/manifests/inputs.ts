/** Reads dependency declarations from an untrusted bundle, and tracks the files that the installer will need. */
import { createHash } from 'node:crypto';
import { dirname, join } from 'node:path';
import { formatBytes } from '../../base/lib/format.ts';
import { quoted } from '../bundle/member.ts';
import { decodeText } from '../bundle/text.ts';
import type { BundleFiles } from '../bundle/types.ts';

/** A problem that the author of the function, or the operator, can fix. */
export class DependencyError extends Error {}

export type Table = Record<string, unknown>;

export const isTable = (value: unknown): value is Table =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/** Returns the nested table at `keys`, or an empty one. */
export function tableAt(value: unknown, ...keys: string[]): Table {
  const found = keys.reduce((table, key) => (isTable(table) ? table[key] : undefined), value);
  return isTable(found) ? found : {};
}

export const listOf = (value: unknown): unknown[] => [value ?? []].flat();

/** `String` throws on a table that has the key `toString`. */
export const stringOf = (value: unknown): string => (typeof value === 'object' ? '' : String(value ?? ''));

export const pick = (table: Table, keys: readonly string[]): Table =>
  Object.fromEntries(keys.filter((key) => key in table).map((key) => [key, table[key]]));

export function parseTable(source: string, text: string, parse: (text: string) => unknown): Table {
  try {
    const value = parse(text);
    if (isTable(value)) return value;
    throw new Error('expected an object');
  } catch (error) {
    const { message, line } = error as Error & { line?: number };
    throw new DependencyError(
      `cannot parse ${source}${line ? `, line ${line}` : ''}: ${message.split('\n')[0]}`,
    );
  }
}

/** The directories that contain `path`, nearest first, ending with ".". */
export function ancestorsOf(path: string): string[] {
  const parent = dirname(path);
  return parent === dirname(parent) ? ['.'] : [parent, ...ancestorsOf(parent)];
}

/** The master parses declarations on its event loop, so their size and number are limited. */
const MAX_TEXT_BYTES = 2 * 1024 ** 2;
const MAX_READS = 1000;
const MAX_REQUIREMENTS = 10_000;
const MAX_WARNINGS = 20;
const CHUNK_BYTES = 1024 ** 2;
const GENERATED = /(?:^|\/)(?:__pycache__|node_modules)\//;

export class BuildInputs {
  readonly files: BundleFiles;
  /**
   * The files that are copied for the installer. The installer sees no other files, so every file that can affect the
   * result is hashed.
   */
  readonly paths = new Set<string>();
  /** The local packages and wheel directories that `paths` came from. */
  readonly directories = new Set<string>();
  readonly warnings = new Set<string>();
  /** Problems that stop a new deployment. They do not stop a stored version from being built for another platform. */
  readonly refusals: string[] = [];
  readonly #texts = new Map<string, string>();
  #remainingBytes = MAX_TEXT_BYTES;
  #reads = 0;
  #requirements = 0;

  constructor(files: BundleFiles) {
    this.files = files;
  }

  async has(path: string): Promise<boolean> {
    return (await this.files.read(path, 1)) !== null;
  }

  /** Returns the names that exist as files in `directory`. */
  async existing(directory: string, names: readonly string[]): Promise<string[]> {
    const found = await Promise.all(names.map((name) => this.has(join(directory, name))));
    return names.filter((_, index) => found[index]);
  }

  wasRead(path: string): boolean {
    return this.#texts.has(path);
  }

  warn(message: string): void {
    if (this.warnings.size < MAX_WARNINGS) this.warnings.add(message);
  }

  refuse(message: string): void {
    this.refusals.push(message);
  }

  /** Reads a file from the bundle as text. Returns null if there is no such file. */
  async text(path: string): Promise<string | null> {
    const known = this.#texts.get(path);
    if (known !== undefined) return known;
    const bytes = await this.files.read(path, this.#remainingBytes + 1);
    if (bytes === null) return null;
    this.#remainingBytes -= bytes.length;
    if (this.#remainingBytes < 0 || ++this.#reads > MAX_READS)
      throw new DependencyError(
        `${path}: dependency declarations are limited to ${formatBytes(MAX_TEXT_BYTES)} in ${MAX_READS} files`,
      );
    const text = decodeText(bytes);
    if (text.includes('\0')) throw new DependencyError(`${path} is not a text file: save it as UTF-8`);
    this.#texts.set(path, text);
    return text;
  }

  /** Counts one requirement or option against the limit. */
  count(source: string): void {
    if (++this.#requirements > MAX_REQUIREMENTS)
      throw new DependencyError(
        `${source}: a function may have at most ${MAX_REQUIREMENTS} requirements and options`,
      );
  }

  /** Adds a file, or all files of a directory. Returns false if the bundle has neither. */
  async add(path: string): Promise<boolean> {
    if (this.directories.has(path)) return true;
    if (await this.has(path)) {
      this.paths.add(path);
      return true;
    }
    const prefix = path === '.' ? '' : `${path}/`;
    const found = this.files.paths.filter(
      (file) => file.startsWith(prefix) && !GENERATED.test(file.slice(prefix.length)),
    );
    for (const file of found) this.paths.add(file);
    if (found.length > 0) this.directories.add(path);
    return found.length > 0;
  }

  /** Adds the file or directory that `source` refers to, relative to `directory`. Returns its path in the bundle. */
  async require(source: string, directory: string, reference: string): Promise<string> {
    const path = pathInBundle(source, directory, reference);
    if (!(await this.add(path))) throw notInBundle(source, reference);
    return path;
  }

  /** Hashes `declaration` with the paths and content of the added files. */
  async digest(declaration: unknown): Promise<string> {
    const digest = createHash('sha256').update(JSON.stringify(declaration));
    for (const path of [...this.paths].sort()) {
      const content = createHash('sha256');
      for (let offset = 0; ; offset += CHUNK_BYTES) {
        const chunk = (await this.files.read(path, CHUNK_BYTES, offset)) ?? new Uint8Array();
        content.update(chunk);
        if (chunk.length < CHUNK_BYTES) break;
      }
      digest.update(`\0${path}\0${content.digest('hex')}`);
    }
    return digest.digest('hex');
  }
}

export function pathInBundle(source: string, directory: string, reference: string): string {
  const portable = reference.replaceAll('\\', '/');
  const path = join(directory, portable, '.');
  if (/^(?:[/~]|[a-z]+:)/i.test(portable) || path.split('/')[0] === '..')
    throw new DependencyError(
      `${source} refers to ${quoted(withoutCredentials(reference))}, which is outside the bundle: copy it into the function's directory and use a relative path`,
    );
  return path;
}

export const notInBundle = (source: string, reference: string): DependencyError =>
  new DependencyError(
    `${source} refers to ${quoted(reference)}, which is not in the bundle: check the path and .fschedignore`,
  );

/** Matches the `user:password@` of HTTP URLs. */
export const URL_CREDENTIALS = /(?<=https?:\/\/)[^\s/"]+@/g;
export const withoutCredentials = (text: string): string => text.replace(URL_CREDENTIALS, '');
