/** Imports the function's module and finds its handler. */

import { statSync } from 'node:fs';
import Module from 'node:module';
import { join, relative } from 'node:path';
import { pathToFileURL } from 'node:url';
import { type HandlerFunction, type LoadedHandler, neverSettled } from './invoke.ts';
import { retyped, runtimeError } from './results.ts';
import { locateSyntaxError } from './syntax.ts';

const {
  FSCHED_CODE_DIR: root = '',
  FSCHED_HANDLER_FILE: file = '',
  FSCHED_HANDLER_NAME: name = '',
} = process.env;

const codeOf = (error: unknown): unknown => Object(error).code;

export const neverLoaded = (): Error => neverSettled(`a top-level await in ${file}`);

export async function importModule(path: string): Promise<{ default?: unknown } | null> {
  try {
    return require(path);
  } catch (error) {
    if (codeOf(error) !== 'ERR_REQUIRE_ASYNC_MODULE') throw locateSyntaxError(error);
    return import(pathToFileURL(path).href).catch((cause) => {
      if (cause?.code !== 'ERR_REQUIRE_ASYNC_MODULE' || !path.endsWith('.ts')) throw cause;
      throw runtimeError(
        'Runtime.ImportModuleError',
        `${relative(root, path)} imports a module with top-level await: set "type": "module" in package.json`,
      );
    });
  }
}

export async function loadHandler(): Promise<LoadedHandler> {
  resolveToCodeDirectory(root);
  const exported = await importModule(join(root, file)).catch((error: unknown) => {
    if (error instanceof SyntaxError) throw retyped('Runtime.UserCodeSyntaxError', error);
    throw codeOf(error) === 'MODULE_NOT_FOUND' ? retyped('Runtime.ImportModuleError', error) : error;
  });
  for (const start of [exported, exported?.default, { default: exported }]) {
    let owner: unknown;
    let found: unknown = start;
    for (const key of name.split('.')) [owner, found] = [found, Object(found)[key]];
    if (typeof found === 'function') return { handler: found as HandlerFunction, owner };
  }
  throw runtimeError(
    'Runtime.HandlerNotFound',
    `${file} exports no function ${name}: export it, or deploy with --handler FILE:FUNCTION`,
  );
}

function isSameFile(first: string, second: string): boolean {
  const [a, b] = [first, second].map((url) => statSync(new URL(url), { throwIfNoEntry: false }));
  return a !== undefined && a.ino === b?.ino && a.dev === b.dev;
}

/**
 * A sandbox also mounts the code's directories in the working directory, so each file has two paths. Node identifies a
 * module by its real path, so `require(path.resolve('models/user'))` would load a second copy with separate state.
 */
function resolveToCodeDirectory(codeDirectory: string): void {
  const workUrl = pathToFileURL(`${process.cwd()}/`).href;
  const codeUrl = pathToFileURL(`${codeDirectory}/`).href;
  Module.registerHooks?.({
    resolve(specifier, context, next) {
      const resolved = next(specifier, context);
      if (!resolved.url.startsWith(workUrl)) return resolved;
      const url = codeUrl + resolved.url.slice(workUrl.length);
      return isSameFile(url, resolved.url) ? { ...resolved, url } : resolved;
    },
  });
}
