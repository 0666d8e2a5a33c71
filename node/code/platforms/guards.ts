/** Finds the access rules that fsched would not enforce for a function's pages, whichever way it serves them. */

import type { FunctionConfig } from '../../../protocols/schema/function-config.ts';
import type { BundleFiles } from '../bundle/types.ts';
import { Project } from '../plans/project.ts';
import { checkForeignRules } from '../runtimes/static/foreign-rules.ts';
import { prefixOf } from '../runtimes/static/public-paths.ts';
import { readFetch, spellingOf } from './read.ts';

/** See `checkForeignRules`. A Fetch project's reader names the files that it does not apply. */
export async function checkPages(
  files: BundleFiles,
  config: FunctionConfig,
  awaitsBuild: boolean,
): ReturnType<typeof checkForeignRules> {
  if (config.fetch === undefined) return checkForeignRules(files, config, awaitsBuild);
  if (config.static !== undefined) {
    // Beside a module, no other file with rules is applied.
    const applied = ['_headers', '_redirects'].map((name) => prefixOf(config.static ?? '') + name);
    const paths = files.paths.filter(
      (path) => path !== spellingOf(config.fetch ?? '') && !applied.includes(path),
    );
    return checkForeignRules({ paths, read: (...range) => files.read(...range) }, config, awaitsBuild);
  }
  const read = await readFetch(new Project(files, config.environment), config.fetch, true);
  if (!read.ok || read.value.plan.assets === undefined) return {};
  const { assets, functions } = read.value.plan;
  const site = { ...config, static: assets.directory };
  const served = functions.map(({ file }) => file);
  const { access } = await checkForeignRules(files, site, awaitsBuild, served);
  return access === undefined ? {} : { access };
}
