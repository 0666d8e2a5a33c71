/** Reads which files import which. */
import { globSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { ROOT } from './suites.ts';

export interface Import {
  /** A path relative to the repository, or the name of a package or built-in module. */
  readonly target: string;
  readonly isTypeOnly: boolean;
  readonly statement: string;
}

export const PRODUCT_FOLDERS: readonly string[] = ['cli', 'client', 'node', 'predictor', 'protocols'];
export const PRODUCT = `{${PRODUCT_FOLDERS}}/**/*.{ts,tsx,mjs}`;

/** The formatter gives every import one of these forms, and a parser would take ten times as long. */
const IMPORT =
  /(?:^(?:import|export) (type )?[^;'={]*?(?:\{[^}]*\} )?\bfrom |^import |\bimport\(\s*)['`]([^'`$]+)['`]/gm;

export const importsOf = (file: string, text: string): Import[] =>
  Array.from(text.matchAll(IMPORT), ([statement, type, name = '']) => ({
    target: name.startsWith('.') ? join(dirname(file), name) : name,
    isTypeOnly: type !== undefined,
    statement,
  }));

/** The values that an import takes. `*` stands for the whole module or its default export. */
export function namesImportedBy({ statement, isTypeOnly }: Import): string[] {
  if (isTypeOnly) return [];
  const [, list] = /^(?:import|export) \{([^}]*)\}/.exec(statement) ?? [];
  const names = list?.split(',').map((each) => each.trim().split(' ')[0] ?? '') ?? ['*'];
  return names.filter((name) => name !== '' && name !== 'type');
}

/** Returns the text of each file that matches. */
export const readSources = (...patterns: string[]): Map<string, string> =>
  new Map(globSync(patterns, { cwd: ROOT }).map((file) => [file, readFileSync(join(ROOT, file), 'utf8')]));
