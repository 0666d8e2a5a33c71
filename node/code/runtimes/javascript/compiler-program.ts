/**
 * Stores a function's compiled TypeScript and fills Node's compile cache, without running any of its code:
 * compiler-program.cjs OUTPUT MAX_BYTES MAX_CPU_SECONDS. Of packages, only the files that the code imports are compiled.
 */
import { readdirSync, readFileSync, renameSync } from 'node:fs';
import Module, { createRequire } from 'node:module';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { orNull } from '../../../base/lib/or-null.ts';
import type * as Loader from './loader-program.ts';
import { fingerprintOf, IMPORTS_KEY, type Import, keyOf, store } from './stored-output.ts';
import type { SourceFile } from './typescript-options.ts';

const [output = '', maxBytes, maxSeconds] = process.argv.slice(2);
const loader: typeof Loader = require(join(__dirname, 'loader-program.cjs'));
const typescript = loader.loadTypeScript();
const internal = (name: string) => Object(process.getBuiltinModule(`internal/${name}`));

const SOURCE = /(?<!\.d)\.(?:[cm]?[jt]s|tsx)$/;
/** A false or missed match only costs time. */
const IMPORT = /(require\(|\bimport\(?|\bfrom)\s?["']([^"'\s]{1,256})["']/g;
const BLOCK_BYTES = 4096;
const imports = new Map<string, Import>();

function* ownFiles(directory: string): Generator<string> {
  for (const entry of readdirSync(directory, { withFileTypes: true })) {
    const path = join(directory, entry.name);
    if (entry.isDirectory() && entry.name !== 'node_modules') yield* ownFiles(path);
    else if (entry.isFile()) yield path;
  }
}

/** Returns the JavaScript that Node gets for a file. */
function transpile(path: string): string {
  if (!loader.TYPESCRIPT.test(path)) return readFileSync(path, 'utf8');
  const file = loader.sourceFileOf(path);
  const resolve: SourceFile['resolve'] = (specifier, parent) => {
    const target = file.resolve(specifier, parent);
    const key = `${specifier}\0${parent}`;
    if (!imports.has(key)) imports.set(key, [specifier, parent, fingerprintOf(target)]);
    return target;
  };
  const isModule = loader.declaresModule(path);
  const compiled = typescript.compile({ ...file, resolve }, isModule);
  store(output, keyOf(file, isModule), compiled);
  return compiled.source;
}

/** Node's public interfaces fill the cache only by running a module. If these change, the cache stays empty. */
function addToCache(path: string, source: string): void {
  const { compileFunctionForCJSLoader } = internal('test/binding').internalBinding('contextify');
  if (!path.endsWith('.mjs') && orNull(() => compileFunctionForCJSLoader(source, path, false, false))) return;
  internal('modules/esm/utils').compileSourceTextModule(pathToFileURL(path).href, source, 'user');
}

/** Returns the source of the function's files, and of all that they import. */
function readSources(resolveImport: (specifier: string, parentUrl: string) => string): Map<string, string> {
  const paths = new Set(ownFiles(loader.root));
  const sources = new Map<string, string>();
  let freeBytes = Number(maxBytes);
  for (const path of paths) {
    const source = SOURCE.test(path) ? orNull(() => transpile(path)) : null;
    if (source === null) continue;
    freeBytes -= 2 * source.length + BLOCK_BYTES;
    if (freeBytes < 0 || process.cpuUsage().user > 1e6 * Number(maxSeconds)) break;
    sources.set(path, source);
    const parentUrl = pathToFileURL(path).href;
    for (const [, keyword, specifier = ''] of source.matchAll(IMPORT)) {
      const target = orNull(() =>
        keyword === 'require('
          ? createRequire(
              (loader.isOwn(parentUrl) && loader.installedParent(specifier, path)) || path,
            ).resolve(specifier)
          : fileURLToPath(resolveImport(specifier, parentUrl)),
      );
      if (target !== null) paths.add(target);
    }
  }
  return sources;
}

async function main(): Promise<void> {
  const resolver = 'data:text/javascript,export default import.meta.resolve';
  const sources = readSources((await import(resolver)).default);
  store(output, IMPORTS_KEY, [...imports.values()]);
  if (Module.registerHooks === undefined) return;
  // This comes late, so that the TypeScript compiler stays out of the cache.
  Module.enableCompileCache(output);
  for (const [path, source] of sources) orNull(() => addToCache(path, source));
  Module.flushCompileCache();
  // The directory's name ends with the uid. The node adds a link for the uid of each process.
  const directory = Module.getCompileCacheDir() ?? '';
  renameSync(directory, directory.replace(new RegExp(`-${process.getuid?.()}$`), '-UID'));
}

void main();
