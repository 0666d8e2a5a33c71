/** Imports the function's module and finds its handler. */
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { type HandlerFunction, type LoadedHandler, neverSettled } from './invoke.ts';
import { runtimeError } from './results.ts';
import { locateSyntaxError } from './syntax.ts';

const {
  FSCHED_CODE_DIR: root = '',
  FSCHED_HANDLER_FILE: file = '',
  FSCHED_HANDLER_NAME: name = '',
} = process.env;

export const neverLoaded = (): Error => neverSettled(`a top-level await in ${file}`);

export async function loadHandler(): Promise<LoadedHandler> {
  const path = join(root, file);
  let exported: { default?: unknown } | null;
  try {
    exported = require(path);
  } catch (error) {
    if ((error as NodeJS.ErrnoException | null)?.code !== 'ERR_REQUIRE_ASYNC_MODULE')
      throw locateSyntaxError(error);
    exported = await import(pathToFileURL(path).href).catch((cause) => {
      if (cause?.code !== 'ERR_REQUIRE_ASYNC_MODULE' || !file.endsWith('.ts')) throw cause;
      throw runtimeError(
        'Runtime.ImportModuleError',
        `${file} imports a module with top-level await: set "type": "module" in package.json`,
      );
    });
  }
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
