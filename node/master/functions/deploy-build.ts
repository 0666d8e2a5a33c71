/** The second step of a deployment: finds or builds the dependencies of the future version. */

import type { CapacityNotice } from '../../../protocols/schema/capacity.ts';
import type { Dependencies } from '../../../protocols/schema/function.ts';
import { type Answer, fail, succeed } from '../../../protocols/schema/outcome.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { type Propose, unavailable } from '../propose.ts';
import type { BuildOrder, BuildService } from './build-service.ts';
import type { Draft } from './draft-types.ts';
import { platformsFor } from './platform-builds.ts';

export interface DeployBuildDependencies {
  readonly stateStore: Pick<StateStore, 'tenants'>;
  /** The nodes that accept runs. */
  readonly nodes: () => readonly CapacityNotice[];
  readonly builds: Pick<BuildService, 'find' | 'resolve' | 'install'>;
  /** Deletes a task and cancels its runs. */
  readonly discard: (taskId: string) => Promise<Answer<unknown>>;
  readonly propose: Propose;
}

/** Extracts the interpreter from a platform name: `cpython-313` from `cpython-313-x86_64-glibc2.36`. */
const interpreterOf = (platform: string): string | undefined => /^[a-z]+-\d+/.exec(platform)?.[0];

export type BuildOptions = { readonly upgrade: boolean } & Omit<BuildOrder, 'task' | 'runtime' | 'platform'>;

export async function buildDependencies(
  draft: Draft,
  options: BuildOptions,
  deps: DeployBuildDependencies,
): Promise<Answer<Dependencies | null>> {
  const { isOnlySdk, warnings = [] } = draft.declared ?? {};
  const built = await findOrBuild(draft, options, deps);
  if (built.ok) for (const warning of warnings) options.onWarning?.(warning);
  // If the AWS SDK is the only dependency, a failed build is just a warning. The function's author asked for no build,
  // and the function may find the SDK on the nodes, or not need the SDK.
  if (built.ok || !isOnlySdk || !['UNPROCESSABLE', 'CONFLICT'].includes(built.error.code)) return built;
  const { message, symptoms: { build } = {} } = built.error;
  const [reason = ''] = (build ? `${build.summary}: ${build.details}` : message).split('\n', 1);
  options.onWarning?.(`the function uses the AWS SDK, which could not be provided: ${reason}`);
  return succeed(null);
}

async function findOrBuild(
  { task, declared, inherited }: Draft,
  { upgrade, ...listeners }: BuildOptions,
  { builds, nodes, stateStore, propose, discard }: DeployBuildDependencies,
): Promise<Answer<Dependencies | null>> {
  if (declared === null) return succeed(null);
  const { runtime, manifest, source } = declared;
  const platforms = platformsFor(task, runtime, { nodes, stateStore });
  // An update or a rollback keeps the exact package versions, even if the function's dependencies have been upgraded
  // since.
  const own = inherited?.runtime === runtime && inherited.manifest === manifest ? inherited : undefined;
  const known = upgrade ? undefined : (own ?? builds.find(task, runtime, manifest));
  if (known?.environments.some(({ platform }) => platforms.includes(platform))) return succeed(known);
  const [platform] = platforms;
  if (platform === undefined) {
    const message = `no node with ${runtime} accepts runs, so ${source} cannot be installed; check "fsched status"`;
    return fail({ code: 'UNAVAILABLE', message, retryAfterSeconds: 2 });
  }
  const staged = await propose({ type: 'task-create', task: { ...task, staged: true } });
  if (!staged.ok) return unavailable(staged.error);
  try {
    const order = { task, runtime, platform, upgrade, ...listeners };
    // Package versions that were resolved for another interpreter version may not exist for this interpreter.
    const isResolved = known?.environments.some(
      (each) => interpreterOf(each.platform) === interpreterOf(platform),
    );
    const lock = known && isResolved ? succeed(known.lock) : await builds.resolve(order, manifest);
    if (!lock.ok) return lock;
    const built = await builds.install(order, lock.value);
    return built.ok ? succeed({ runtime, manifest, lock: lock.value, environments: [built.value] }) : built;
  } finally {
    await discard(task.id);
  }
}
