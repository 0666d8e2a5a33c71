import { defaultsOf, RuntimeFinder } from '../../node/code/runtimes/installed.ts';

/** Finds the default interpreter of each language, ignoring interpreters installed by version managers. */
export const findRuntimes = async ({ searchPath }: { searchPath: string }) =>
  defaultsOf(await new RuntimeFinder({ searchPath, environment: {} }).scan());
