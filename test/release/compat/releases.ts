/** The releases, and helpers for the tests that run those which upgrade.ts has built. */
import assert from 'node:assert/strict';

interface Release {
  readonly name: string;
  readonly commit: string;
  readonly level: number;
}

export const LAST_RELEASE: Release = { name: '0.7.1', commit: '9f609e71', level: 11 };

/** Those from which a rolling upgrade can start, oldest first. */
export const RELEASES: readonly Release[] = [{ name: '0.7.0', commit: '529fe7c9', level: 10 }, LAST_RELEASE];

/** The releases that upgrade.ts has built for this run, each with the path of its bundle. */
export const builtReleases = (): (Release & { readonly program: string })[] =>
  JSON.parse(process.env.TEST_RELEASES ?? assert.fail('run this test with: npm run test:upgrade'));
