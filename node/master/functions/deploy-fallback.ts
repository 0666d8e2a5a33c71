/**
 * Decides whether a new function that fails at the latest runtime revision is tried at revision 3, so that deploy
 * scripts written for release 0.3.0 work on a new cluster. Pure.
 */
import { isDeepStrictEqual } from 'node:util';
import { FEATURES, supports } from '../../../protocols/schema/features.ts';
import { featuresOf, PROCFILE } from '../../../protocols/schema/function-config.ts';
import type { ApiFailure } from '../../../protocols/schema/outcome.ts';
import { LATEST_REVISION } from '../../../protocols/schema/runtime-revision.ts';
import type { RevisedRequest } from './deploy-revision.ts';
import type { DeployProgress, Prepared, VersionRequest } from './deploy-types.ts';
import type { Draft } from './draft-types.ts';
import type { HerokuFiles } from './heroku-files.ts';

type Stage = DeployProgress['stage'];

const FALLBACK_REVISION = 3;
/** The failures that the code can cause. Any other may pass, and must not decide a function's revision. */
const LASTING: readonly ApiFailure['code'][] = ['BAD_REQUEST', 'UNPROCESSABLE', 'TOO_LARGE'];
/** Revision 4 replaces these programs with stand-ins. */
const STAND_INS = /\b(?:yarn|pnpm|poetry|uv|pipenv|pdm)\b/;
/** The clauses of an error that are untrue once the function is deployed. */
const NOT_DEPLOYED =
  /, so (?:the function is unchanged|nothing was deployed \(--no-verify skips this check\))/;

export const NOT_VERIFIED = `the server was not started (--no-verify); if it fails but worked with fsched 0.3.0, deploy with --runtime-revision ${FALLBACK_REVISION}`;
export const RELEASED_IN_VAIN = `runtime revision ${FALLBACK_REVISION} failed too, after it started the release command`;

/** Returns the request for the second attempt, or null if there is none. `failure` is null if none is known. */
export function fallbackRequest(
  request: VersionRequest,
  failure: ApiFailure | null,
  featureLevel: number,
): RevisedRequest | null {
  const isCode = !('changes' in request) && request.config.image === undefined;
  return isCode &&
    (failure === null || LASTING.includes(failure.code)) &&
    supports(featureLevel, 'runtimeFallbacks')
    ? { ...request, initialRevision: FALLBACK_REVISION }
    : null;
}

/** Whether the function is new, selects no revision, and starts in a way that 0.3.0 supported. */
export function mayFallBack({ task: { settings = {} }, previous, derived = [] }: Draft): boolean {
  // Other settings of level 6 can come from a template that 0.3.0 accepted.
  const isNewer = featuresOf(settings).some(
    (feature) => feature === 'backgroundWork' || !supports(FEATURES.runtimeFallbacks.level, feature),
  );
  const isDetected = derived.some(({ source }) => source !== PROCFILE);
  return previous === undefined && settings.runtimeRevision === undefined && !isNewer && !isDetected;
}

/** Whether the revisions differ in anything that this code has met by `stage`. If not, a second attempt is futile. */
export function differBy(stage: Stage, latest: Draft, earlier: Draft, files: HerokuFiles): boolean {
  const inputsOf = ({ task, declared }: Draft) => [
    task.settings?.build,
    task.deployment?.interpreter,
    declared?.manifest,
  ];
  if (!isDeepStrictEqual(inputsOf(latest), inputsOf(earlier))) return true;
  const { settings: { build = '', serve, release } = {}, deployment } = latest.task;
  if (stage !== 'release' && stage !== 'verify') return stage === 'build' && STAND_INS.test(build);
  if (STAND_INS.test([build, serve, release].join()) || /\bpip3?\b/.test(build)) return true;
  const language = latest.declared?.runtime ?? latest.pendingBuild?.runtime ?? deployment?.handler?.language;
  return serve !== undefined && (language === 'node' || files.profiles.size + files.programs.length > 0);
}

/** Whether the second attempt got further than the first one, which failed at `stage`. */
export const isBetter = (stage: Stage, draft: Draft, { task, verification }: Prepared): boolean =>
  // A server can also be detected after the build.
  task.settings?.serve === draft.task.settings?.serve &&
  (stage === 'verify' ? verification === 'loaded' : verification !== 'failed');

export function fallbackWarnings({ task }: Draft, stage: Stage, { message }: ApiFailure): string[] {
  const lacks =
    task.settings?.serve === undefined
      ? 'runtime.txt'
      : 'a derived build, NODE_ENV=production, .profile or runtime.txt';
  const wasReleased = stage === 'verify' && task.settings?.release !== undefined;
  return [
    `${task.name} failed at runtime revision ${LATEST_REVISION}: ${message.replace(NOT_DEPLOYED, '')}`,
    `${task.name} gets runtime revision ${FALLBACK_REVISION} instead, and runs as on fsched 0.3.0, without ${lacks}; correct that failure, and deploy with --runtime-revision ${LATEST_REVISION}`,
    ...(wasReleased
      ? [`the release command ran only at revision ${LATEST_REVISION}; "fsched exec" can repeat it`]
      : []),
    ...(stage === 'release' ? ['the release command ran again: check what its failed run has changed'] : []),
  ];
}
