/** Temporary directories with given content. */
import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import type { TestContext } from 'node:test';

export type FileContents = Readonly<Record<string, string | Uint8Array>>;

/** Creates a directory with these files and returns its path. The directory is removed after the test. */
export function directoryWith(t: TestContext, files: FileContents = {}): string {
  const directory = realpathSync(mkdtempSync(join(tmpdir(), 'fsched-files-')));
  t.after(() => rmSync(directory, { recursive: true, force: true }));
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(join(directory, name)), { recursive: true });
    writeFileSync(join(directory, name), content);
  }
  return directory;
}
