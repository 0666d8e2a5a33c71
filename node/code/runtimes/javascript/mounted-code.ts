/**
 * A sandbox also mounts the code's directories in the working directory, so each file has two paths. Node identifies a
 * module by its real path, so `require(path.resolve('models/user'))` would load a second copy with separate state.
 */
import { statSync } from 'node:fs';
import Module from 'node:module';
import { pathToFileURL } from 'node:url';

function isSameFile(first: string, second: string): boolean {
  const [a, b] = [first, second].map((url) => statSync(new URL(url), { throwIfNoEntry: false }));
  return a !== undefined && a.ino === b?.ino && a.dev === b.dev;
}

export function resolveToCodeDirectory(codeDirectory: string): void {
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
