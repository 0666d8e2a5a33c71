/**
 * Prepares the functions of a project. A function with a volume answers no call from its release command until the
 * commit. So it waits, already built, until the others have loaded.
 */
import pMap from 'p-map';
import { type ApiFailure, fail, succeed } from '../../../protocols/schema/outcome.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { SIBLING_FAILED } from '../functions/deploy-commit.ts';
import type { DeployService } from '../functions/deploy-service.ts';
import type { OnProgress, Prepared, VersionRequest } from '../functions/deploy-types.ts';
import type { ProjectFunction, ProjectRequest } from './types.ts';

const PREPARED_AT_ONCE = 4;

interface Dependencies {
  readonly stateStore: Pick<StateStore, 'taskNamed'>;
  readonly deploys: Pick<DeployService, 'prepare'>;
  /** Gets each prepared version, which it must discard unless that is committed. */
  readonly uncommitted: AsyncDisposableStack;
  readonly onProgress: OnProgress | undefined;
}

function orderOf(project: ProjectRequest, wanted: ProjectFunction): VersionRequest {
  const { tenant, upgrade, verify, jobId, authorize, skipsRelease, mayKeepSecrets = false } = project;
  const { name, alias: _, config, from, ...code } = wanted;
  const trust = project.untrusted && { untrusted: project.untrusted };
  const common = { tenant, verify, jobId, authorize, skipsRelease, mayKeepSecrets, ...trust };
  return from === undefined
    ? { ...code, ...common, upgrade, config: { ...config, name } }
    : { ...common, name, from, changes: {} };
}

/** After a failure no further preparation starts, but those in progress are awaited, so that they can be discarded. */
export async function prepareFunctions(
  request: ProjectRequest,
  { stateStore, deploys, uncommitted, onProgress }: Dependencies,
): Promise<{ readonly prepared: readonly Prepared[]; readonly failures: readonly ApiFailure[] }> {
  const failures: ApiFailure[] = [];
  const prepared = new Map<ProjectFunction, Prepared>();
  const prepare = async (each: ProjectFunction, more?: Pick<VersionRequest, 'afterBuild'>): Promise<void> => {
    if (failures.length > 0) return;
    const outcome = await deploys.prepare({ ...orderOf(request, each), ...more }, onProgress);
    if (outcome.ok) prepared.set(each, uncommitted.use(outcome.value));
    else if (outcome.error !== SIBLING_FAILED) failures.push({ ...outcome.error, functionName: each.name });
  };
  const { last = [], first = [] } = Object.groupBy(request.functions, ({ name }) =>
    stateStore.taskNamed(name, request.tenant)?.settings?.volumes ? 'last' : 'first',
  );
  // With verification, a finished build stays available in its staged version, where later functions reuse it.
  // Without it, functions can share a build only while the build runs, so all functions are prepared at once.
  const concurrency = request.verify === false ? Number.POSITIVE_INFINITY : PREPARED_AT_ONCE;
  await pMap(first, (each) => prepare(each), { concurrency, stopOnError: false });
  const builds = last.map((each) => ({ each, ...Promise.withResolvers<void>() }));
  const prepareLast = ({ each, resolve }: (typeof builds)[number]): Promise<void> => {
    const afterBuild = async () => {
      resolve();
      await Promise.all(builds.map(({ promise }) => promise));
      return failures.length > 0 ? fail(SIBLING_FAILED) : succeed(undefined);
    };
    return prepare(each, { afterBuild }).finally(resolve);
  };
  await pMap(builds, prepareLast, { stopOnError: false });
  return { prepared: request.functions.flatMap((each) => prepared.get(each) ?? []), failures };
}
