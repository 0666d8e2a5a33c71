/** The files in which compiler-program.ts stores compiled TypeScript. Nothing here is slow to load, as node:crypto is. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { orNull } from '../../../base/lib/or-null.ts';
import type { SourceFile } from './typescript-options.ts';
import type { Output } from './typescript-program.ts';

/** An import that the compiler has followed, and what it found. */
export type Import = readonly [specifier: string, parent: string, fingerprint: string];
export const IMPORTS_KEY = 'imports';

/** FNV-1a. */
function checksum(text: string): string {
  let sum = 0x811c9dc5 | 0;
  for (let index = 0; index < text.length; index++) sum = Math.imul(sum ^ text.charCodeAt(index), 0x01000193);
  return (sum >>> 0).toString(16);
}

export const keyOf = ({ path, text, options }: SourceFile, isModule: boolean): string =>
  JSON.stringify([path, text, options, isModule]);

export const fingerprintOf = (target: string | boolean): string =>
  typeof target === 'string' ? `${target} ${checksum(readFileSync(target, 'utf8'))}` : String(target);

export function store(directory: string, key: string, value: Output | Import[]): void {
  const json = JSON.stringify(value);
  writeFileSync(join(directory, checksum(key)), [key, json, checksum(json)].join('\n'));
}

function read<T>(directory: string, key: string): T | null {
  const text = orNull(() => readFileSync(join(directory, checksum(key)), 'utf8')) ?? '';
  const [storedKey, json = '', sum] = text.split('\n');
  return storedKey === key && sum === checksum(json) ? JSON.parse(json) : null;
}

function hasSameImports(directory: string, resolve: SourceFile['resolve']): boolean {
  const imports = read<Import[]>(directory, IMPORTS_KEY);
  if (imports === null) return false;
  return imports.every(
    ([specifier, parent, found]) => orNull(() => fingerprintOf(resolve(specifier, parent))) === found,
  );
}

let isCurrent: boolean | undefined;

/** Returns null if the output is missing or damaged, or if the function has changed what it was made from. */
export function storedOutput(directory: string, file: SourceFile, isModule: boolean): Output | null {
  const output = read<Output>(directory, keyOf(file, isModule));
  if (!output?.hasSourceMap || !file.options.emitDecoratorMetadata) return output;
  // Decorator metadata also depends on the imported files.
  isCurrent ??= hasSameImports(directory, file.resolve);
  return isCurrent ? output : null;
}
