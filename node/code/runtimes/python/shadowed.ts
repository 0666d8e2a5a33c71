/**
 * Finds the modules beside a handler that an import does not reach. As on Lambda, the bundle root, the standard library
 * and the dependencies come before them. This mirrors `fsched_loader.py`, and never executes the bundle's code.
 */
import { dirname, join } from 'node:path';
import { decodeText } from '../../bundle/text.ts';
import type { BundleFiles } from '../../bundle/types.ts';
import { BuildInputs } from '../../manifests/inputs.ts';
import { declaredNames, readPythonDeclaration } from '../../manifests/python/declaration.ts';
import { normalizeName } from '../../manifests/python/specifiers.ts';
import { importsOf } from './outline.ts';
import { STANDARD_MODULES } from './standard-modules.ts';

const MAX_FILES = 64;
const MAX_FILE_BYTES = 128 * 1024;
const MAX_WARNINGS = 5;

/** The top-level modules and packages of a directory, each with its file. */
function modulesIn(paths: readonly string[], directory: string): Map<string, string> {
  const prefix = directory === '.' ? '' : `${directory}/`;
  return new Map(
    paths.flatMap((path) => {
      const name =
        path.startsWith(prefix) && /^(\w+)(?:\/__init__)?\.py$/.exec(path.slice(prefix.length))?.[1];
      return name ? [[name, path] as const] : [];
    }),
  );
}

/** The names that the handler imports, directly or through the modules beside it. */
async function importsFrom(
  files: BundleFiles,
  handler: string,
  siblings: ReadonlyMap<string, string>,
): Promise<Set<string>> {
  const names = new Set<string>();
  const pending = new Set([handler]);
  for (const path of pending) {
    for (const name of importsOf(decodeText((await files.read(path, MAX_FILE_BYTES)) ?? new Uint8Array()))) {
      names.add(name);
      const sibling = siblings.get(name);
      if (sibling !== undefined && pending.size < MAX_FILES) pending.add(sibling);
    }
  }
  return names;
}

/** @param handler the handler's file, in a bundle whose dependency declaration is valid */
export async function shadowWarnings(files: BundleFiles, handler: string): Promise<string[]> {
  const { paths } = files;
  let base = dirname(handler);
  while (base !== '.' && paths.includes(join(base, '__init__.py'))) base = dirname(base);
  if (base === '.') return [];
  const siblings = modulesIn(paths, base);
  const imported = await importsFrom(files, handler, siblings);
  // Code that is written for the bundle root, or that imports its siblings relatively, means the other module.
  const isRelative = base === dirname(handler) && imported.values().some((name) => name.startsWith('.'));
  const [top = ''] = handler.split('/');
  if (isRelative || (imported.has(top) && !siblings.has(top))) return [];
  const ofRoot = modulesIn(paths, '.');
  // A directory with vendored packages follows the bundle root directly.
  const isVendored = paths.some(
    (path) => path.endsWith('.dist-info/METADATA') && dirname(dirname(path)) === base,
  );
  const declaration = await readPythonDeclaration(new BuildInputs(files), handler);
  const packages = new Set(declaration === null ? [] : declaredNames(declaration));
  const winnerOf = (name: string): string | undefined => {
    if (ofRoot.has(name) || isVendored) return ofRoot.get(name);
    if (STANDARD_MODULES.has(name)) return "the standard library's module";
    return packages.has(normalizeName(name)) ? 'the installed package' : undefined;
  };
  return [...siblings]
    .flatMap(([name, path]) => {
      const winner = imported.has(name) && path !== handler ? winnerOf(name) : undefined;
      if (winner === undefined) return [];
      return `${path} is shadowed: "import ${name}" finds ${winner} first; rename it, or deploy ${base} itself`;
    })
    .slice(0, MAX_WARNINGS);
}
