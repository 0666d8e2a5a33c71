/** Completes the settings of a deployment with what its project declares, unless they or the code say what to run. */

import { readJson } from '../../../protocols/input/text.ts';
import { type FunctionConfig, PROCFILE } from '../../../protocols/schema/function-config.ts';
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { revisionHas } from '../../../protocols/schema/runtime-revision.ts';
import type { BundleFiles } from '../../code/bundle/types.ts';
import { ONLY_DEVELOPMENT } from '../../code/plans/node.ts';
import { isDevelopmentNote } from '../../code/plans/node-notes.ts';
import { type BuildPlan, planBuild, planNotes, planProject } from '../../code/plans/plan.ts';
import { Project } from '../../code/plans/project.ts';
import { findSite, type SitePlan, siteAdvice } from '../../code/plans/site.ts';
import { siteConflictOf } from '../../code/runtimes/static/detect.ts';
import type { Derived } from './deploy-types.ts';
import type { Configured } from './procfile.ts';

const MAX_MANIFEST_BYTES = 256 * 1024;

function withPlan(
  { config, warnings, derived }: Configured,
  { serve, builds, notes }: BuildPlan,
): Configured {
  const chosen = config.build === undefined ? builds : [];
  const build = chosen.map(({ command }) => command).join(' && ');
  const isRelevant = (note: string): boolean =>
    !(config.release !== undefined && note.includes('--release')) &&
    !(config.build !== undefined && note.includes('--build') && !isDevelopmentNote(note)) &&
    !(config.runtime !== undefined && note.includes('--runtime'));
  return {
    config: { ...config, ...(build !== '' && { build }), ...(serve && { serve: serve.command }) },
    warnings: [...warnings, ...notes.filter(isRelevant)],
    derived: [
      ...chosen.map(({ command, source }): Derived => ({ setting: 'build', value: command, source })),
      ...(serve ? [{ setting: 'serve', value: serve.command, source: serve.source } as const] : []),
      ...derived,
    ],
  };
}

async function withSite(project: Project, read: Configured, site: SitePlan): Promise<Configured> {
  const { directory, source } = site;
  const builds = [site.build ?? []].flat();
  const notes = [...site.notes, ...(await planNotes(project, builds))];
  if (read.config.build !== undefined) notes.push(`to store only the site, add --static ${directory}`);
  const { config, warnings, derived } = withPlan(read, { builds, notes });
  const fallback = config.static_fallback === undefined ? site.fallback : undefined;
  return {
    config: { ...config, static: directory, ...(fallback && { static_fallback: fallback }) },
    warnings,
    derived: [
      ...derived,
      { setting: 'static', value: directory, source },
      ...(fallback ? [{ setting: 'static_fallback', value: fallback, source } as const] : []),
    ],
  };
}

/** Whether the settings rule out a handler, so that the server can be derived before a given build command has run. */
export const needsServer = (config: FunctionConfig): boolean =>
  (config.processes ?? config.scale ?? config.health_path ?? config.port ?? config.event_path) !== undefined;

const mayHaveOnlyWorkers = (config: FunctionConfig): boolean =>
  config.scale !== undefined &&
  !(
    config.url ||
    config.port ||
    config.health_path ||
    config.event_path ||
    config.min_instances ||
    config.always_on
  );

/** Returns the likely remedies if the settings name nothing to start, and the deployment fails. */
export async function detectionAdvice(files: BundleFiles, config: FunctionConfig): Promise<string[]> {
  if ((config.static ?? siteConflictOf(config)) !== undefined) return [];
  const bytes = await files.read('package.json', MAX_MANIFEST_BYTES);
  const json = bytes !== null && bytes.length < MAX_MANIFEST_BYTES ? readJson(bytes) : null;
  if (json?.ok === false) return [`package.json ${json.error}`];
  const site = await findSite(new Project(files), files.paths);
  return site === null ? [] : [siteAdvice(site)];
}

/** Adds the build that the commands of a Procfile need. */
export async function withDerivedBuild(
  files: BundleFiles,
  read: Configured,
  revision: number,
): Promise<Configured> {
  const { config, derived } = read;
  const usesProcfile =
    derived.some(({ setting }) => setting === 'serve') ||
    (config.serve === undefined && config.scale !== undefined);
  if (!usesProcfile || !revisionHas(config.runtime_revision ?? revision, 'platformConventions')) return read;
  const commands = [config.serve ?? [], Object.values(config.processes ?? {})].flat();
  return withPlan(read, await planBuild(new Project(files, config.environment), commands));
}

/** Plans a project that has no handler. The value is null if no rule recognizes it. */
export async function withDerivedServer(
  files: BundleFiles,
  read: Configured,
  revision: number,
): Promise<Outcome<Configured | null, string>> {
  const { config, unstartedWorker: type } = read;
  if (config.scale !== undefined && files.paths.includes(PROCFILE)) return succeed(null);
  // The start script of such a project usually starts a worker.
  if (type !== undefined)
    return fail(`${PROCFILE} has no web process: add one, or run only workers with --scale ${type}=1`);
  const project = new Project(files, config.environment);
  const plan = await planProject(project, mayHaveOnlyWorkers(config));
  const mayBeSite =
    (plan.ok ? plan.value === null : plan.error.startsWith(ONLY_DEVELOPMENT)) && !siteConflictOf(config);
  const site = mayBeSite ? await findSite(project, files.paths) : null;
  // Beside an unknown build command, index.html may be its input.
  if (site !== null && site.doubt === undefined && (site.build !== undefined || config.build === undefined))
    return succeed(await withSite(project, read, site));
  if (!plan.ok) return plan;
  const isWeb = !Object.values(config.processes ?? {}).includes(plan.value?.serve?.command ?? '');
  if (plan.value !== null && isWeb) return succeed(withPlan(read, plan.value));
  return succeed(config.scale === undefined ? null : await withDerivedBuild(files, read, revision));
}
