/** The step of a deployment that runs its build command, unless the same inputs have been built before. */

import { createHmac, randomUUID } from 'node:crypto';
import type { BlobRef } from '../../../protocols/schema/files.ts';
import { siteDirectoryOf } from '../../../protocols/schema/function.ts';
import { type Answer, fail, succeed } from '../../../protocols/schema/outcome.ts';
import type { Secret } from '../../../protocols/schema/secret.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { fitsSystem, systemOf } from '../../base/lib/system-platform.ts';
import { type SecretService, STALE_KEY } from '../access/secret-service.ts';
import { unavailable } from '../propose.ts';
import { hashOf } from './build-products.ts';
import type { BuildOrder, BuildService } from './build-service.ts';
import { type BuildOptions, buildDependencies, type DeployBuildDependencies } from './deploy-build.ts';
import { isNamed } from './deploy-changes.ts';
import type { Draft, DraftDependencies } from './draft-types.ts';
import { platformsFor } from './platform-builds.ts';
import { withBuiltCode } from './sketch-code.ts';
import { secretsStamp, withUsedSecrets } from './version-secrets.ts';

export type CodeBuildDependencies = DraftDependencies &
  DeployBuildDependencies & {
    readonly builds: Pick<BuildService, 'findCode' | 'buildCode'>;
    readonly secretService: Pick<SecretService, 'seal'>;
  };

interface CodeBuildOptions extends BuildOptions {
  /**
   * The key under which secrets are hashed, or null if the caller may not learn whether they equal those of an earlier
   * build. It exists only in the master's memory, because a stored hash would let a short secret be guessed.
   */
  readonly secretKey: string | null;
}

/** Returns the draft with the built code and its handler. A draft without a pending build is returned as it is. */
export async function buildCode(
  draft: Draft,
  { secretKey, ...options }: CodeBuildOptions,
  deps: CodeBuildDependencies,
): Promise<Answer<Draft>> {
  const { pendingBuild, task: source } = draft;
  if (pendingBuild === undefined || source.deployment === undefined) return succeed(draft);
  const { command, runtime, digest } = pendingBuild;
  const installed = await buildDependencies(draft, options, deps);
  if (!installed.ok) return installed;
  const dependencies = installed.value;
  const all = withUsedSecrets(source, draft.secrets, deps);
  if (!all.ok) return all;
  const secrets = all.value.filter((each) =>
    source.settings?.buildSecrets?.some((name) => isNamed(each, name)),
  );
  const stamp = secretsStamp(source, deps.stateStore);
  const inputs = [digest, command, source.environment, dependencies?.lock, source.deployment.revision];
  // The builds of release 0.5.0, whose key lacks the second part, dropped the site's access rules.
  const site = siteDirectoryOf(source.settings);
  if (site !== undefined) inputs.push(site, 'with access rules');
  const ofSecrets = digestSecrets(secrets, secretKey);
  const candidates = platformsFor(source, runtime, deps)
    .filter((platform) => dependencies?.environments.some((each) => each.platform === platform) ?? true)
    .map((platform) => {
      const key = hashOf('build', platform, ofSecrets, ...inputs);
      return { platform, key, known: options.upgrade ? undefined : deps.builds.findCode(source, key) };
    });
  const chosen = candidates.find(({ known }) => known !== undefined) ?? candidates[0];
  if (chosen === undefined) {
    const message = `no node with ${runtime} accepts runs, so the code cannot be built; check "fsched status"`;
    return fail({ code: 'UNAVAILABLE', message, retryAfterSeconds: 2 });
  }
  const { platform, key, known } = chosen;
  const task = { ...source, deployment: { ...source.deployment, dependencies } };
  const file = known
    ? succeed(known)
    : await runBuild({ ...options, task, runtime, platform }, { command, key, secrets }, deps);
  if (!file.ok) return file;
  const system = systemOf(platform);
  const built = await withBuiltCode(
    { ...draft, pendingBuild },
    { file: file.value, key, system, ...stamp },
    deps,
  );
  if (!built.ok) return built;
  const unfit = deps.nodes().filter((node) => !fitsSystem(built.value.task.deployment, node));
  if (unfit.length > 0)
    options.onWarning?.(
      `the code was built for ${system}, so these nodes cannot run it: ${unfit.map(({ name }) => name).join(', ')}`,
    );
  return succeed({ ...built.value, inherited: dependencies ?? draft.inherited });
}

function digestSecrets(secrets: readonly Secret[], key: string | null): string | null {
  if (secrets.length === 0) return null;
  const hash = createHmac('sha256', key ?? randomUUID());
  for (const { name, value } of secrets) hash.update(`${name} ${value.length}\n`).update(value);
  return hash.digest('hex');
}

/** Runs the build as a staged task that has only the secrets that were named for the build. */
async function runBuild(
  order: BuildOrder,
  {
    command,
    key,
    secrets,
  }: { readonly command: string; readonly key: string; readonly secrets: readonly Secret[] },
  { builds, secretService, propose, discard }: CodeBuildDependencies,
): Promise<Answer<BlobRef>> {
  const sealed = await secretService.seal(`task ${order.task.id}`, secrets);
  if (!sealed.ok) return sealed;
  const task: Task = { ...order.task, secrets: sealed.value, staged: true };
  const staged = await propose({ type: 'task-create', task });
  if (!staged.ok) return unavailable(staged.error);
  if (!staged.value.ok) return fail(STALE_KEY);
  try {
    return await builds.buildCode({ ...order, task }, command, key);
  } finally {
    await discard(task.id);
  }
}
