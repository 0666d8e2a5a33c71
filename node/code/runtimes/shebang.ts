/** Reads `#!` lines, and names substitutes for an interpreter that a node lacks. Pure. */
import { basename } from 'node:path';

export const SHEBANG_BYTES = 512;

/**
 * Patterns for the names of compatible interpreters, keyed by the usual name. Python 2 is not compatible with Python
 * 3, and no shell replaces another shell.
 */
const FAMILIES: Readonly<Record<string, RegExp>> = {
  python3: /^(?:python|pypy)w?(?:3[\d.]*[mt]?)?$/,
  node: /^node(?:js)?\d*$/,
  ruby: /^ruby[\d.]*$/,
  perl: /^perl(?:5[\d.]*)?$/,
  lua: /^lua[\d.]*$/,
  php: /^php[\d.]*(?:-cli)?$/,
};

/** Returns the command in a `#!` line. Null if there is no such line, or if the line has a Windows path. */
export function shebangOf(head: Uint8Array): string | null {
  const [line = ''] = Buffer.from(head.subarray(0, SHEBANG_BYTES))
    .toString()
    .split(/[\r\n]/, 1);
  if (!line.startsWith('#!')) return null;
  const command = line
    .slice(2)
    .replaceAll('\t', ' ')
    .replace(/ (?:#|-\*-).*/, '')
    .trim();
  if (command === '' || /^"?[a-z]:[\\/]|[\p{Cc}\ufffd]/iu.test(command)) return null;
  const rest = /^(?:\S*\/)?env +(?:-S *|--split-string[= ])?(.+)/.exec(command)?.[1];
  if (rest === undefined) return command;
  // Commands are looked up in PATH anyway, so `env` is only needed for its options and assignments.
  return /^(?:-|\w+=)/.test(rest) ? `env ${rest}` : rest;
}

/**
 * Returns an interpreter's usual name: `python3` for `/home/ann/venv/bin/python`, and `bash` for
 * `/opt/homebrew/bin/bash`.
 */
export function usualNameOf(program: string): string {
  const name = basename(program);
  return Object.entries(FAMILIES).find(([, names]) => names.test(name))?.[0] ?? name;
}

/** Returns the names to look up in PATH, best first. A bare `python` is omitted, because it could be Python 2. */
export function substitutesFor(program: string): readonly string[] {
  return [...new Set([basename(program), usualNameOf(program)])].filter((name) => name !== 'python');
}
