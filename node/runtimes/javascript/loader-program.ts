/**
 * Module hooks, preloaded into every Node function. They find packages in the separate dependency directory, resolve
 * imports as TypeScript and bundlers do, and compile TypeScript.
 */
import { existsSync, readFileSync, realpathSync, statSync } from 'node:fs';
import {
  createRequire,
  isBuiltin,
  type LoadHookSync,
  type ResolveHookSync,
  registerHooks,
} from 'node:module';
import { dirname, join, resolve as resolvePath } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { isCommonJs, recordLoad } from './syntax.ts';
import type * as TypeScript from './typescript-program.ts';

const root = realpathSync.native(process.env.FSCHED_CODE_DIR ?? '.');
const dependencies = process.env.FSCHED_DEPENDENCIES_DIR;
const rootUrl = pathToFileURL(join(root, '/')).href;
const EXTENSIONS = ['.ts', '.js', '.mts', '.mjs', '.cts', '.cjs', '.json'];
const TYPESCRIPT = /\.[cm]?ts$/;

/** The nearest `name` in the directories above `file`, within the bundle. */
function findAbove(file: string, name: string): string | null {
  for (let directory = dirname(file); ; directory = dirname(directory)) {
    if (existsSync(join(directory, name))) return join(directory, name);
    if (directory.length <= root.length) return null;
  }
}

/** The file that an import without an extension, or with .js for .ts, refers to. */
function findSource(path: string): string | undefined {
  return [
    path.replace(/\.([cm]?)js$/, '.$1ts'),
    ...EXTENSIONS.map((extension) => path + extension),
    ...EXTENSIONS.map((extension) => join(path, `index${extension}`)),
  ].find((candidate) => existsSync(candidate) && statSync(candidate).isFile());
}

/** Installed packages come after vendored ones, but before any in the directories above the bundle. */
function installedParent(specifier: string, parent: string): string | null {
  const name = /^(@[^/]+\/)?[^./#][^/]*/.exec(specifier)?.[0];
  if (dependencies === undefined || name === undefined) return null;
  const path = join('node_modules', name);
  const isInstalled = existsSync(join(dependencies, path)) && findAbove(parent, path) === null;
  return isInstalled ? join(dependencies, 'index.js') : null;
}

const resolved = (path: string) => ({ url: pathToFileURL(realpathSync(path)).href, shortCircuit: true });

const resolve: ResolveHookSync = (specifier, context, next) => {
  if (!context.parentURL?.startsWith(rootUrl) || isBuiltin(specifier)) return next(specifier, context);
  const parent = fileURLToPath(context.parentURL);
  const isRelative = /^\.\.?(\/|$)/.test(specifier);
  const isRequire = [...context.conditions].includes('require');
  const installed = installedParent(specifier, parent);
  // As for the compiler, x.ts comes before a stale x.js or an x.json beside it.
  const source = isRelative && TYPESCRIPT.test(parent) && findSource(join(dirname(parent), specifier));
  if (source) return resolved(source);
  try {
    if (installed === null) return next(specifier, context);
    // The default resolver of require() ignores parentURL.
    if (isRequire) return resolved(createRequire(installed).resolve(specifier));
    return next(specifier, { ...context, parentURL: pathToFileURL(installed).href });
  } catch (error) {
    const { url, code } = error as { url?: string; code?: string };
    // An import that was compiled to require() may name a package that is only for import.
    if (code === 'ERR_PACKAGE_PATH_NOT_EXPORTED' && TYPESCRIPT.test(parent) && isRequire)
      return next(specifier, { ...context, conditions: [...context.conditions, 'import'] });
    const missing = isRelative ? resolvePath(dirname(parent), specifier) : url && fileURLToPath(url);
    const found = missing && findSource(missing);
    if (found) return resolved(found);
    throw error;
  }
};

function declaresModule(path: string): boolean {
  if (!path.endsWith('.ts')) return path.endsWith('.mts');
  const manifest = findAbove(path, 'package.json');
  return manifest !== null && JSON.parse(readFileSync(manifest, 'utf8').trim()).type === 'module';
}

const load: LoadHookSync = (url, context, next) => {
  if (!url.startsWith(rootUrl)) return next(url, context);
  const path = fileURLToPath(url);
  recordLoad(path);
  if (TYPESCRIPT.test(path)) {
    const { compile }: typeof TypeScript = require(join(__dirname, 'typescript-program.cjs'));
    return { ...compile(path, readFileSync(path, 'utf8'), declaresModule(path)), shortCircuit: true };
  }
  if (path.endsWith('.json')) return next(url, { ...context, importAttributes: { type: 'json' } });
  // A package.json above the node's data directory must not decide the format.
  if (context.format && path.endsWith('.js') && findAbove(path, 'package.json') === null)
    return next(url, { ...context, format: isCommonJs(readFileSync(path, 'utf8')) ? 'commonjs' : 'module' });
  return next(url, context);
};

registerHooks({ resolve, load });

const programs = [root, dependencies].flatMap((directory) =>
  directory ? join(directory, 'node_modules/.bin') : [],
);
const searchPath = [
  ...programs.filter(existsSync),
  dirname(process.execPath),
  ...(process.env.PATH?.split(':') ?? []),
];
process.env.PATH = [...new Set(searchPath)].join(':');
