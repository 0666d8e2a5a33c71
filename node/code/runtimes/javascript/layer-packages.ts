/** As on Lambda, `import` searches NODE_PATH in a function with layers. Node itself does that only for `require`. */
import { existsSync } from 'node:fs';
import Module from 'node:module';
import { delimiter, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { packageNameOf } from './packages.ts';

export function importFromNodePath(): void {
  const directories = process.env.NODE_PATH?.split(delimiter) ?? [];
  Module.registerHooks?.({
    resolve(specifier, context, next) {
      try {
        return next(specifier, context);
      } catch (error) {
        const name = packageNameOf(specifier);
        const { code, url } = error as { code?: string; url?: string };
        // With `url`, the package was found and lacks the file.
        const isMissing = code === 'ERR_MODULE_NOT_FOUND' && url === undefined && name !== undefined;
        const directory = isMissing && directories.find((each) => existsSync(join(each, name)));
        if (!directory) throw error;
        return next(specifier, { ...context, parentURL: pathToFileURL(directory).href });
      }
    },
  });
}
