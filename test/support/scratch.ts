import { mkdirSync, mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';

/** Creates a temporary directory with these files, for `using`. */
export function scratch(files: Readonly<Record<string, string>> = {}) {
  const directory = mkdtempDisposableSync(join(tmpdir(), 'fsched-test-'));
  const at = (...names: string[]) => join(directory.path, ...names);
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(at(name)), { recursive: true });
    writeFileSync(at(name), text);
  }
  return { ...directory, at };
}
