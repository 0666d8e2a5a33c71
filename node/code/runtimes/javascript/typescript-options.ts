/** Finds the compiler options that apply to a source file of a running function. */
import { readFileSync, realpathSync, statSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { orNull } from '../../../base/lib/or-null.ts';
import { packageNameOf } from './packages.ts';
import { type CompilerOptions, configFilesAt, mergeOptions, parseTsconfig } from './tsconfig.ts';

/** Returns the directory of an installed package, resolved from the file `parent`. */
export type FindPackage = (name: string, parent: string) => string | null;

const isFile = (path: string): boolean => orNull(() => statSync(path).isFile()) === true;

function locate(written: string, parent: string, findPackage: FindPackage): string | undefined {
  const reference = written.replace(/^[./]*node_modules\//, '');
  const name = packageNameOf(reference);
  if (name === undefined) return configFilesAt(join(dirname(parent), reference)).find(isFile);
  const directory = findPackage(name, parent);
  if (directory === null) return undefined;
  const manifest = join(directory, 'package.json');
  const exported = orNull(() => createRequire(manifest).resolve(reference));
  const field = reference === name && orNull(() => JSON.parse(readFileSync(manifest, 'utf8')).tsconfig);
  return [
    ...(exported?.endsWith('.json') ? [exported] : []),
    ...configFilesAt(join(directory, field || reference.slice(name.length))),
  ].find(isFile);
}

/**
 * Merges the options of an `extends` chain. Deployment refuses a broken chain. Here the error is only logged, because
 * versions that were deployed before that check existed must keep running.
 */
function readChain(chain: readonly string[], findPackage: FindPackage): CompilerOptions {
  const [path = ''] = chain;
  let options: CompilerOptions = {};
  try {
    const config = parseTsconfig(readFileSync(path, 'utf8'));
    for (const reference of config.bases) {
      const base = locate(reference, path, findPackage);
      if (base === undefined) console.error(`warning: ${path} extends ${reference}, which is missing`);
      else if (!chain.includes(realpathSync(base)))
        options = { ...options, ...readChain([realpathSync(base), ...chain], findPackage) };
    }
    return mergeOptions(options, config.options, path, chain.at(-1) ?? path);
  } catch (error) {
    console.error(`warning: cannot read ${path}: ${(error as Error).message}`);
    return options;
  }
}

/** The options of a tsconfig.json, or of the first project that it delegates to. */
export function readOptions(path: string, findPackage: FindPackage): CompilerOptions {
  const [project] = orNull(() => parseTsconfig(readFileSync(path, 'utf8')).delegates) ?? [];
  const delegate = project && configFilesAt(join(dirname(path), project)).find(isFile);
  return readChain([delegate || path], findPackage);
}

export interface SourceFile {
  readonly path: string;
  readonly text: string;
  readonly options: CompilerOptions;
  /**
   * Resolves an import to one of the function's own files, or to true for an installed package or a built-in module.
   */
  readonly resolve: (specifier: string, parent: string) => string | boolean;
}
