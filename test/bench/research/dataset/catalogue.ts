/** Reads and validates the catalogue of the data set's functions, `../functions/catalogue.json`. */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';

export type Language = 'c' | 'python' | 'javascript';

export interface CatalogueFunction {
  /**
   * The function's source file is `NAME.c`, `NAME.py` or `NAME.js`. The file's first line describes the function and
   * its input size.
   */
  readonly name: string;
  readonly language: Language;
  readonly kind: string;
  readonly sizes: readonly number[];
}

const LANGUAGES: Readonly<Record<Language, string>> = { c: '.c', python: '.py', javascript: '.js' };

export function sourceName({ name, language }: CatalogueFunction): string {
  return name + LANGUAGES[language];
}

/** Reads `catalogue.json` in `folder`. Throws an error that names the entry if an entry is invalid or duplicated. */
export async function readCatalogue(folder: string): Promise<readonly CatalogueFunction[]> {
  const path = join(folder, 'catalogue.json');
  const entries: unknown = JSON.parse(await readFile(path, 'utf8'));
  if (!Array.isArray(entries)) throw new Error(`${path} must contain a JSON array`);
  const functions = entries.map((entry: unknown, index) => {
    if (!isFunction(entry))
      throw new Error(`${path}: entry ${index + 1} is not a valid function: ${JSON.stringify(entry)}`);
    return entry;
  });
  const names = functions.map(({ name }) => name);
  const twice = names.find((name, index) => names.indexOf(name) !== index);
  if (twice !== undefined) throw new Error(`${path}: the function "${twice}" is listed twice`);
  return functions;
}

function isFunction(entry: unknown): entry is CatalogueFunction {
  if (typeof entry !== 'object' || entry === null) return false;
  const { name, language, kind, sizes } = entry as Record<string, unknown>;
  return (
    typeof name === 'string' &&
    /^[a-z][a-z0-9_]*$/.test(name) &&
    typeof language === 'string' &&
    Object.hasOwn(LANGUAGES, language) &&
    typeof kind === 'string' &&
    areSizes(sizes) &&
    sizes.length > 0
  );
}

function areSizes(value: unknown): value is number[] {
  return (
    Array.isArray(value) &&
    value.every(
      (size, index) => Number.isSafeInteger(size) && size > 0 && (index === 0 || size > value[index - 1]),
    )
  );
}
