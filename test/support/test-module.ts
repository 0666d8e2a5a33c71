/**
 * Runs the unit tests of one module in one process. Loading the program and its libraries takes a second or two, far
 * longer than most test files, so one process per file would double the suite's time.
 */
import { readdirSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { describe, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { ROOT, testsOf } from '../suites.ts';

/**
 * Runs the test files in the directory named after `file`: `mesh.test.ts` runs those in `mesh/`. If `TEST_SUITES` is
 * set, only the files of those suites run.
 */
export function testModule(file: string): void {
  const parent = dirname(file);
  const moduleName = basename(file, '.test.ts');
  const names = readdirSync(parent, { withFileTypes: true });
  for (const entry of names.filter((entry) => entry.isDirectory())) {
    if (!names.some(({ name }) => name === `${entry.name}.test.ts`))
      throw new Error(
        `the tests in ${join(parent, entry.name)} never run: add ${entry.name}.test.ts beside it`,
      );
  }
  const suites = process.env.TEST_SUITES?.split(',');
  const selected = suites && testsOf(suites).map((each) => join(ROOT, each));
  // An async suite starts its tests only after its body resolves, so loading cannot stall a running test.
  describe(moduleName, async () => {
    const files = readdirSync(join(parent, moduleName), { recursive: true, encoding: 'utf8' });
    for (const name of files.filter((name) => name.endsWith('.test.ts')).sort()) {
      const path = join(parent, moduleName, name);
      if (selected !== undefined && !selected.includes(path)) continue;
      await import(pathToFileURL(path).href).catch((error) => {
        test(`${name} can be loaded`, () => {
          throw error;
        });
      });
    }
  });
}
