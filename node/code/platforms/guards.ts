/** Finds the access rules that fsched would not enforce for a function's pages, whichever way it serves them. */
import type { FunctionConfig } from '../../../protocols/schema/function-config.ts';
import type { BundleFiles } from '../bundle/types.ts';
import { Project } from '../plans/project.ts';
import { checkForeignRules } from '../runtimes/static/foreign-rules.ts';
import { readFetch } from './read.ts';

/** See `checkForeignRules`. A Fetch project's reader names the files that it does not apply. */
export async function checkPages(
  files: BundleFiles,
  config: FunctionConfig,
  awaitsBuild: boolean,
): ReturnType<typeof checkForeignRules> {
  if (config.fetch === undefined) return checkForeignRules(files, config, awaitsBuild);
  const read = await readFetch(new Project(files, config.environment), config.fetch, true);
  if (!read.ok || read.value.plan.assets === undefined) return {};
  const { assets, functions } = read.value.plan;
  const site = { ...config, static: assets.directory };
  const served = functions.map(({ file }) => file);
  const { access } = await checkForeignRules(files, site, awaitsBuild, served);
  return access === undefined ? {} : { access };
}
