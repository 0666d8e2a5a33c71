/** Prepares a version, and does so again at the earlier runtime revision where `deploy-fallback.ts` allows it. */
import { type Answer, type ApiFailure, fail, succeed } from '../../../protocols/schema/outcome.ts';
import { draftVersion } from './deploy-draft.ts';
import {
  differBy,
  fallbackRequest,
  fallbackWarnings,
  isBetter,
  mayFallBack,
  NOT_VERIFIED,
  RELEASED_IN_VAIN,
} from './deploy-fallback.ts';
import type { DeployProgress, OnProgress, Prepared, VersionRequest } from './deploy-types.ts';
import type { Draft, DraftDependencies } from './draft-types.ts';
import { readHerokuFiles } from './heroku-files.ts';

/** Builds, releases and loads a draft. */
export type Attempt = (
  request: VersionRequest,
  draft: Answer<Draft>,
  onProgress: OnProgress,
) => Promise<Answer<Prepared>>;

/** Adds advice to the first line of a failure. Only that line stays in view if a command's output follows it. */
export const withHeadline = (error: ApiFailure, advice: readonly string[]): Answer<never> =>
  fail({ ...error, message: error.message.replace(/:?$/m, (colon) => ['', ...advice].join('; ') + colon) });

async function draftEarlier(
  request: VersionRequest,
  failure: ApiFailure | null,
  deps: DraftDependencies,
): Promise<Draft | null> {
  const earlier = fallbackRequest(request, failure, deps.stateStore.featureLevel);
  const draft = earlier && (await draftVersion(earlier, deps));
  return draft?.ok && mayFallBack(draft.value) ? draft.value : null;
}

/** Returns the draft at the earlier revision, with its warnings, or null if the failure stands. */
export async function draftFallback(
  request: VersionRequest,
  stage: DeployProgress['stage'],
  failure: ApiFailure,
  deps: DraftDependencies,
): Promise<Draft | null> {
  const draft = await draftEarlier(request, failure, deps);
  return draft && { ...draft, warnings: [...fallbackWarnings(draft, stage, failure), ...draft.warnings] };
}

/**
 * Whether verification could have moved this server to the earlier revision. It is not started to find out: on 0.4.0,
 * such a deploy can precede the database or the secret that the server needs in production.
 */
async function missesFallback(
  request: VersionRequest,
  latest: Draft,
  deps: DraftDependencies,
): Promise<boolean> {
  if (request.verify !== false || latest.previous !== undefined || latest.task.settings?.serve === undefined)
    return false;
  const earlier = await draftEarlier(request, null, deps);
  return earlier !== null && differBy('verify', latest, earlier, await readHerokuFiles(earlier.task, deps));
}

/** A new handler that fails to load is still prepared. Its last warning has the reason. */
function failureOf(prepared: Answer<Prepared>): ApiFailure | null {
  if (!prepared.ok) return prepared.error;
  const { verification, warnings } = prepared.value;
  return verification === 'failed' ? { code: 'UNPROCESSABLE', message: warnings.at(-1) ?? '' } : null;
}

/**
 * The release command starts again only if it has reported a failure, as it would in the user's next deploy. If both
 * attempts fail, the result is that of the first.
 */
export async function prepareWithFallback(
  request: VersionRequest,
  { attempt, onProgress }: { readonly attempt: Attempt; readonly onProgress: OnProgress | undefined },
  deps: DraftDependencies,
): Promise<Answer<Prepared>> {
  const steps: DeployProgress[] = [];
  const report: OnProgress = (progress) => {
    steps.push(progress);
    onProgress?.(progress);
  };
  const releases = (): number =>
    steps.filter(({ stage, runId }) => stage === 'release' && runId !== null).length;
  const latest = await draftVersion(request, deps);
  const isUnchecked = latest.ok && (await missesFallback(request, latest.value, deps));
  const first = await attempt(request, latest, report);
  if (first.ok && isUnchecked)
    return succeed({ ...first.value, warnings: [...first.value.warnings, NOT_VERIFIED] });
  const failure = failureOf(first);
  if (failure === null || (latest.ok && latest.value.previous !== undefined)) return first;
  const { stage, runId } = steps.at(-1) ?? { stage: 'inspect', runId: null };
  const state = deps.stateStore.run(runId ?? '')?.state;
  if (state === 'cancelled' || state === 'lost' || (stage === 'release' && state !== 'failed')) return first;
  const earlier = await draftFallback(request, stage, failure, deps);
  if (earlier === null) return first;
  if (latest.ok && !differBy(stage, latest.value, earlier, await readHerokuFiles(earlier.task, deps)))
    return first;

  const released = releases();
  // A deployment finds its release run by the job's id, so a second run needs another one.
  const release =
    stage === 'release'
      ? { jobId: request.jobId && `${request.jobId} again` }
      : { skipsRelease: request.skipsRelease || released > 0 };
  const second = await attempt({ ...request, ...release }, succeed(earlier), report);
  // After a failover, the client must repeat the request.
  const counts = second.ok ? isBetter(stage, earlier, second.value) : deps.stopped.aborted;
  const unused = counts ? first : second;
  if (unused.ok) await unused.value[Symbol.asyncDispose]();
  if (counts) return second;
  // A failed deployment is recorded with the last stage that it reported.
  onProgress?.({ stage, runId });
  return releases() > released ? withHeadline(failure, [RELEASED_IN_VAIN]) : first;
}
