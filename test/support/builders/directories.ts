/** Temporary directories with given content. */
import { mkdirSync, mkdtempDisposableSync, realpathSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import type { TestContext } from 'node:test';

export type FileContents = Readonly<Record<string, string | Uint8Array>>;

/** Creates a directory with these files, for `using`. */
export function scratch(files: FileContents = {}) {
  const directory = mkdtempDisposableSync(join(realpathSync(tmpdir()), 'fsched-files-'));
  const at = (...names: string[]) => join(directory.path, ...names);
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(at(name)), { recursive: true });
    writeFileSync(at(name), content);
  }
  return { ...directory, at };
}

/** Creates a directory with these files and returns its path. The directory is removed after the test. */
export function directoryWith(t: TestContext, files: FileContents = {}): string {
  const { path, remove } = scratch(files);
  t.after(() => remove());
  return path;
}
