/** Temporary directories with given content. */
import { mkdirSync, mkdtempDisposableSync, realpathSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { after, type TestContext } from 'node:test';

export type FileContents = Readonly<Record<string, string | Uint8Array>>;

/** Writes files into a directory, with their parent directories, and returns the directory. */
export function writeFiles(directory: string, files: FileContents, mode = 0o666): string {
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(join(directory, name)), { recursive: true });
    writeFileSync(join(directory, name), content, { mode });
  }
  return directory;
}

/** Creates a directory with these files, for `using`. */
export function scratch(files: FileContents = {}) {
  const directory = mkdtempDisposableSync(join(realpathSync(tmpdir()), 'fsched-files-'));
  writeFiles(directory.path, files);
  return { ...directory, at: (...names: string[]) => join(directory.path, ...names) };
}

/** Creates a directory with these files and returns its path. The directory is removed after the test. */
export function directoryWith(t: TestContext, files: FileContents = {}): string {
  const { path, remove } = scratch(files);
  t.after(() => remove());
  return path;
}

/** Like `directoryWith`, for all tests of the calling file or `describe` block. */
export function sharedDirectory(files: FileContents = {}): string {
  const { path, remove } = scratch(files);
  after(() => remove());
  return path;
}
