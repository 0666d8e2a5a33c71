/** Completes the settings of a deployment with what its project declares, unless they or the code say what to run. */

import { PROCFILE } from '../../../protocols/schema/function-config.ts';
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { revisionHas } from '../../../protocols/schema/runtime-revision.ts';
import type { BundleFiles } from '../../code/bundle/types.ts';
import { type BuildPlan, planBuild, planProject } from '../../code/plans/plan.ts';
import { Project } from '../../code/plans/project.ts';
import type { Derived } from './deploy-types.ts';
import type { Configured } from './procfile.ts';

function withPlan(
  { config, warnings, derived }: Configured,
  { serve, builds, notes }: BuildPlan,
): Configured {
  const chosen = config.build === undefined ? builds : [];
  const build = chosen.map(({ command }) => command).join(' && ');
  const isRelevant = (note: string): boolean =>
    !(config.release !== undefined && note.includes('--release')) &&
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
  const plan = await planProject(new Project(files, config.environment));
  if (!plan.ok) return plan;
  const isWeb = !Object.values(config.processes ?? {}).includes(plan.value?.serve?.command ?? '');
  if (plan.value !== null && isWeb) return succeed(withPlan(read, plan.value));
  return succeed(config.scale === undefined ? null : await withDerivedBuild(files, read, revision));
}
