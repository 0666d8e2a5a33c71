/**
 * Module hooks, preloaded into every Node function. They find packages in the separate dependency directory, resolve
 * imports as TypeScript and bundlers do, and compile TypeScript. The exports are for compiler-program.ts.
 */

import { existsSync, readFileSync, realpathSync, statSync } from 'node:fs';
import Module, { createRequire, isBuiltin, type LoadHookSync, type ResolveHookSync } from 'node:module';
import { dirname, join, resolve as resolvePath } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { COMPILED, dynamicImportOf, facadeOf } from './interop.ts';
import { importFromNodePath } from './layer-packages.ts';
import { IS_LEGACY } from './legacy.ts';
import { packageNameOf, WORKSPACE_MIRROR } from './packages.ts';
import { storedOutput } from './stored-output.ts';
import { isCommonJs, recordLoad } from './syntax.ts';
import { aliasTargets, type CompilerOptions } from './tsconfig.ts';
import { readOptions, type SourceFile } from './typescript-options.ts';
import type * as TypeScript from './typescript-program.ts';

export const root = realpathSync.native(process.env.FSCHED_CODE_DIR ?? '.');
const dependencies = process.env.FSCHED_DEPENDENCIES_DIR;
const compiledDirectory = process.env.FSCHED_COMPILED_DIR;
const rootUrl = pathToFileURL(join(root, '/')).href;
/** The directory in which the build installed the packages. It is a copy of the function's package workspace. */
const mirror = dependencies && join(dependencies, WORKSPACE_MIRROR);
const mirrorRoot = mirror && existsSync(mirror) ? realpathSync.native(mirror) : null;
const mirrorUrl = mirrorRoot === null ? null : pathToFileURL(join(mirrorRoot, '/')).href;
const EXTENSIONS = ['.ts', '.tsx', '.js', '.mts', '.mjs', '.cts', '.cjs', '.json'];
const RELATIVE = /^\.\.?(\/|$)/;
export const TYPESCRIPT = /\.(?:[cm]?ts|tsx)$/;

/** Whether the file is in the bundle, or is the installed copy of a workspace member. */
export const isOwn = (url: string): boolean =>
  url.startsWith(rootUrl) ||
  (mirrorUrl !== null && url.startsWith(mirrorUrl) && !url.includes('/node_modules/', mirrorUrl.length - 1));

/** The nearest `name` in the directories above `file`, within the bundle. */
function findAbove(file: string, name: string): string | null {
  const top = mirrorRoot !== null && file.startsWith(mirrorRoot) ? mirrorRoot : root;
  for (let directory = dirname(file); ; directory = dirname(directory)) {
    if (existsSync(join(directory, name))) return join(directory, name);
    if (directory.length <= top.length) return null;
  }
}

/** Finds the source file for an import that has no extension, or that says .js for a .ts file. */
function findSource(path: string): string | undefined {
  return [
    path.replace(/\.([cm]?)js$/, '.$1ts'),
    path.replace(/\.jsx?$/, '.tsx'),
    ...EXTENSIONS.map((extension) => path + extension),
    ...EXTENSIONS.map((extension) => join(path, `index${extension}`)),
  ].find((candidate) => existsSync(candidate) && statSync(candidate).isFile());
}

/**
 * Installed packages take precedence over packages in directories above the bundle, but not over vendored packages.
 */
export function installedParent(specifier: string, parent: string): string | null {
  const name = packageNameOf(specifier);
  if (dependencies === undefined || name === undefined) return null;
  const path = join('node_modules', name);
  // Each member of a workspace has its own packages.
  const mirrored = mirrorRoot !== null && join(mirrorRoot, parent.slice(root.length));
  if (mirrored && parent.startsWith(`${root}/`) && findAbove(mirrored, path) !== null) return mirrored;
  const isInstalled = existsSync(join(dependencies, path)) && findAbove(parent, path) === null;
  return isInstalled ? join(dependencies, 'index.js') : null;
}

function findPackage(name: string, parent: string): string | null {
  const paths = createRequire(installedParent(name, parent) ?? parent).resolve.paths(name) ?? [];
  return paths.map((directory) => join(directory, name)).find(existsSync) ?? null;
}

let typescript: typeof TypeScript | undefined;
export const loadTypeScript = (): typeof TypeScript => {
  typescript ??= require(join(__dirname, 'typescript-program.cjs')) as typeof TypeScript;
  return typescript;
};

const optionsByConfig = new Map<string, CompilerOptions>();

function optionsOf(file: string): CompilerOptions {
  const config = IS_LEGACY ? null : findAbove(file, 'tsconfig.json');
  if (config === null) return {};
  const options = optionsByConfig.get(config) ?? readOptions(config, findPackage);
  optionsByConfig.set(config, options);
  return options;
}

/** Finds the source file that a TypeScript file imports. Like tsc, it prefers x.ts to a stale x.js or an x.json. */
function findImported(specifier: string, parent: string): string | undefined {
  const targets = RELATIVE.test(specifier)
    ? [join(dirname(parent), specifier)]
    : aliasTargets(optionsOf(parent), specifier);
  return targets.map(findSource).find(Boolean);
}

const resolveForCompiler: SourceFile['resolve'] = (specifier, parent) => {
  const name = packageNameOf(specifier);
  if (isBuiltin(specifier) || specifier.startsWith('#')) return true;
  return findImported(specifier, parent) ?? (name !== undefined && findPackage(name, parent) !== null);
};

const resolved = (path: string) => ({ url: pathToFileURL(realpathSync(path)).href, shortCircuit: true });

const resolveFile: ResolveHookSync = (specifier, context, next) => {
  if (context.parentURL === undefined || !isOwn(context.parentURL) || isBuiltin(specifier))
    return next(specifier, context);
  const parent = fileURLToPath(context.parentURL);
  const isRelative = RELATIVE.test(specifier);
  const isRequire = [...context.conditions].includes('require');
  const installed = installedParent(specifier, parent);
  const source = TYPESCRIPT.test(parent) && findImported(specifier, parent);
  if (source) return resolved(source);
  try {
    if (installed === null) return next(specifier, context);
    // The default resolver of require() ignores parentURL.
    if (isRequire) return resolved(createRequire(installed).resolve(specifier));
    return next(specifier, { ...context, parentURL: pathToFileURL(installed).href });
  } catch (error) {
    const { url, code } = error as { url?: string; code?: string };
    // An import that was compiled to require() may name a package that only has `import` exports.
    if (code === 'ERR_PACKAGE_PATH_NOT_EXPORTED' && TYPESCRIPT.test(parent) && isRequire)
      return next(specifier, { ...context, conditions: [...context.conditions, 'import'] });
    const missing = isRelative ? resolvePath(dirname(parent), specifier) : url && fileURLToPath(url);
    const found = missing && findSource(missing);
    if (found) return resolved(found);
    throw error;
  }
};

/** The URLs of the TypeScript files that run as CommonJS. Their static imports have become calls of `require`. */
const compiledToCommonJs = new Set<string | undefined>();

const resolve: ResolveHookSync = (specifier, context, next) => {
  // This comes first, because `next` changes the context.
  const isDynamic = compiledToCommonJs.has(context.parentURL) && ![...context.conditions].includes('require');
  const found = resolveFile(specifier, context, next);
  if (specifier.endsWith(`${COMPILED}=`)) return found;
  return isDynamic && found.url.startsWith('file:') && context.importAttributes?.type === undefined
    ? { url: dynamicImportOf(found.url), shortCircuit: true }
    : found;
};

export function declaresModule(path: string): boolean {
  if (!/\.tsx?$/.test(path)) return path.endsWith('.mts');
  const manifest = findAbove(path, 'package.json');
  return manifest !== null && JSON.parse(readFileSync(manifest, 'utf8').trim()).type === 'module';
}

const compiledForImport = new Map<string, string>();

/**
 * When an ES module imports a CommonJS file, Node reads that file again without the hooks and only strips its types.
 * This makes Node run the compiled `source` instead.
 */
function keepForRequire(path: string, source: string): void {
  if (compiledForImport.size === 0) {
    const run = Reflect.get(Module.prototype, '_compile');
    Reflect.set(
      Module.prototype,
      '_compile',
      function (this: Module, text: string, file: string, format?: string) {
        const compiled = compiledForImport.get(file);
        return compiled === undefined
          ? run.call(this, text, file, format)
          : run.call(this, compiled, file, 'commonjs');
      },
    );
  }
  compiledForImport.set(path, source);
}

export const sourceFileOf = (path: string): SourceFile => ({
  path,
  text: readFileSync(path, 'utf8'),
  options: optionsOf(path),
  resolve: resolveForCompiler,
});

let usesSourceMaps = false;
let usesCompileCache = false;

function compile(file: SourceFile, isModule: boolean): TypeScript.Output {
  const stored = compiledDirectory ? storedOutput(compiledDirectory, file, isModule) : null;
  const output = stored ?? loadTypeScript().compile(file, isModule);
  if (output.hasSourceMap && !usesSourceMaps) Module.setSourceMapsSupport(true);
  usesSourceMaps ||= output.hasSourceMap;
  return output;
}

const load: LoadHookSync = (url, context, next) => {
  if (!isOwn(url)) return next(url, context);
  const path = fileURLToPath(url);
  recordLoad(path);
  // The cache has only what the function's own files import, so it would slow down a program such as npm.
  if (compiledDirectory && !usesCompileCache) Module.enableCompileCache(compiledDirectory);
  usesCompileCache = true;
  if (TYPESCRIPT.test(path)) {
    const { format, source } = compile(sourceFileOf(path), declaresModule(path));
    const isImport = ![...context.conditions].includes('require');
    const wasImported = compiledForImport.has(path) || isImport;
    if (format === 'commonjs') compiledToCommonJs.add(pathToFileURL(path).href);
    if (format === 'commonjs' && wasImported) keepForRequire(path, source);
    const facade = format === 'commonjs' && isImport ? facadeOf(url, source) : undefined;
    if (facade !== undefined) return { format: 'module', source: facade, shortCircuit: true };
    return { format, source, shortCircuit: true };
  }
  if (path.endsWith('.json')) return next(url, { ...context, importAttributes: { type: 'json' } });
  // Do not let an unrelated package.json above the node's data directory decide the module format.
  if (context.format && path.endsWith('.js') && findAbove(path, 'package.json') === null)
    return next(url, { ...context, format: isCommonJs(readFileSync(path, 'utf8')) ? 'commonjs' : 'module' });
  return next(url, context);
};

if (process.env.FSCHED_LAYERS_DIR !== undefined) importFromNodePath();
// Before Node 22.15, packages are found through the node_modules link beside package.json.
Module.registerHooks?.({ resolve, load });

const programs = [root, dependencies].flatMap((directory) =>
  directory ? join(directory, 'node_modules/.bin') : [],
);
const searchPath = [
  ...programs.filter(existsSync),
  dirname(process.execPath),
  ...(process.env.PATH?.split(':') ?? []),
];
process.env.PATH = [...new Set(searchPath)].join(':');
