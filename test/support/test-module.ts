/**
 * Runs several test files in one process. Loading the program and its libraries takes a second or two, far longer than
 * most test files, so one process per file would double the suite's time.
 */
import { describe, test } from 'node:test';
import { pathToFileURL } from 'node:url';

export function testModule(name: string, paths: readonly string[]): void {
  // An async suite starts its tests only after its body resolves, so loading cannot stall a running test.
  describe(name, async () => {
    for (const path of paths)
      await import(pathToFileURL(path).href).catch((error) => {
        test(`${path} can be loaded`, () => {
          throw error;
        });
      });
  });
}
