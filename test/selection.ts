/** Decides which long tests `.ci/run` leaves out, because their area has not changed since the last release. */
import picomatch from 'picomatch';
import { findUsers, isModule, isProduct, withUsers } from './affected.ts';

export interface Area {
  /** Patterns of the files that deal with the outside system. The area also has what these files import. */
  readonly sources: readonly string[];
  /** Patterns of test files, without `test/` and `.test.ts`. */
  readonly tests: readonly string[];
}

export interface Tree {
  readonly version: string;
  readonly releasedVersion: string;
  /** The files that differ from the last release, or null if git cannot tell. */
  readonly changed: readonly string[] | null;
  /** The text of each module. */
  readonly modules: ReadonlyMap<string, string>;
  /** The tests to choose from. */
  readonly tests: readonly string[];
}

/**
 * A module with this many users outside an area, such as the clock or the test cluster, is shared: the tests that
 * always run cover it, so it is no part of the area. Otherwise nearly every change would reach every area.
 */
export const SHARED_FROM_USERS = 10;

export const matchTests = ({ tests }: Area): ((file: string) => boolean) =>
  picomatch(tests.map((each) => `test/${each}.test.ts`));

/** Returns why no test may be left out, or null. */
export function doubtOf({ version, releasedVersion, changed }: Tree): string | null {
  if (version !== releasedVersion) return `${version} is a new release`;
  if (changed === null) return `git cannot list the changes since ${releasedVersion}`;
  return changed.includes('package-lock.json') ? `the libraries have changed since ${releasedVersion}` : null;
}

/** Returns the tests to leave out, by area. A test of several areas runs if one of them has changed. */
export function leftOut(areas: Readonly<Record<string, Area>>, tree: Tree): Map<string, string[]> {
  const { changed, modules } = tree;
  if (changed === null || doubtOf(tree) !== null) return new Map();
  const usersOf = findUsers(changed, modules);
  const listed = Object.entries(areas).map(([name, area]) => {
    const isOwn = matchTests(area);
    return { name, sources: area.sources, tests: tree.tests.filter((file) => isOwn(file)) };
  });
  const general = new Set(tree.tests).difference(new Set(listed.flatMap(({ tests }) => tests)));
  const needed = listed.flatMap(({ sources, tests }) => {
    const isNamed = picomatch([...sources]);
    const isOutside = (file: string): boolean => general.has(file) || (isProduct(file) && !isNamed(file));
    const isShared = (file: string): boolean =>
      isModule(file) && usersOf(file).filter(isOutside).length >= SHARED_FROM_USERS;
    const reached = withUsers(changed, (file) => (isShared(file) ? [] : usersOf(file)));
    return reached.values().some((file) => isNamed(file)) ? tests : tests.filter((file) => reached.has(file));
  });
  const rows = listed.map(
    ({ name, tests }) => [name, tests.filter((file) => !needed.includes(file))] as const,
  );
  return new Map(rows.filter(([, tests]) => tests.length > 0));
}
