/** Converts a submission into an asynchronous event's run, and a failed event back into a submission. Pure. */

import type { AsyncEvent } from '../../../protocols/schema/async-event.ts';
import { isDeletedName, originalName } from '../../../protocols/schema/deleted-name.ts';
import { executedVersionOf } from '../../../protocols/schema/lambda.ts';
import { type Answer, conflict, succeed } from '../../../protocols/schema/outcome.ts';
import type { Run, RunSpec } from '../../../protocols/schema/run.ts';
import { pickRunOptions } from '../../../protocols/schema/run-options.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import { eventSettingsOf, referenceOfOutlet } from '../../cluster/state/event-settings.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { SubmitRequest } from '../requests.ts';

/** Lambda retries after one minute, and after two more. */
const BACKOFF_MS = 60_000;

type EventFields = Pick<RunSpec, 'asyncEvent' | 'functionName' | 'retry' | 'startByMs'>;

const retryOf = (times: number): Pick<RunSpec, 'retry'> =>
  times === 0 ? {} : { retry: { times, backoffMs: BACKOFF_MS, exits: null, timeouts: true } };

/** What a direct call would report as its version. A task without a number is a $LATEST that has been replaced. */
export function reportedVersionOf(
  task: Task,
  qualifier: string | undefined,
  stateStore: Pick<StateStore, 'versionsOf'>,
): string {
  const numbered = stateStore.versionsOf(task.name, tenantOf(task)).find(({ id }) => id === task.id);
  return numbered ? executedVersionOf(numbered, qualifier !== undefined) : '$LATEST';
}

/** Returns the fields that make a run an asynchronous event. The request's own options take precedence. */
export function eventFieldsOf(
  request: SubmitRequest,
  task: Task,
  { qualifier, createdAtMs }: Pick<RunSpec, 'qualifier' | 'createdAtMs'>,
  stateStore: Pick<StateStore, 'lambdaResources' | 'versionsOf'>,
): EventFields {
  const { asyncEvent: asked, timeLimitMs, maxSlowdown } = request;
  if (asked === undefined) return {};
  const settings = eventSettingsOf(stateStore.lambdaResources, task, qualifier ?? null);
  const { eventRetries = asked.defaultRetries ?? 0, eventMaxAgeSeconds } = settings;
  const { startByMs, finishByMs: _finish, after: _after, ...options } = pickRunOptions(request);
  const retry = options.retry === undefined && !asked.isOnce ? retryOf(eventRetries) : {};
  const hasRecord = (settings.onSuccess ?? settings.onFailure) !== undefined;
  const hasMaxAge = startByMs === undefined && eventMaxAgeSeconds !== undefined;
  return {
    ...retry,
    ...(hasMaxAge && { startByMs: createdAtMs + 1000 * eventMaxAgeSeconds }),
    functionName: task.name,
    asyncEvent: {
      ...asked,
      ...(Object.keys(options).length > 0 && { options }),
      ...(timeLimitMs != null && { timeLimitMs }),
      ...(maxSlowdown !== null && { maxSlowdown }),
      ...(hasMaxAge && { hasMaxAge }),
      ...(hasRecord && { executedVersion: reportedVersionOf(task, qualifier, stateStore) }),
    },
  };
}

/** Returns the run without retries that its request did not state, for comparison with a repeated request. */
export function asRequested(spec: RunSpec, request: Pick<SubmitRequest, 'asyncEvent'>): RunSpec {
  const { retry: _, ...rest } = spec;
  const isOwn = spec.asyncEvent ? spec.asyncEvent.options?.retry : !request.asyncEvent?.defaultRetries;
  return isOwn ? spec : rest;
}

/** Headers are ASCII, so no client can send this key. */
export const replayKeyOf = (runId: string): string => `↻ ${runId}`;

/**
 * Returns the submission that replays a failed event, without the event itself. An event that was sent to an alias
 * goes to that alias again, and any other to the newest version.
 * @param to an alias or a version that replaces this choice
 */
export function replayOf({ spec }: Run, to?: string): Answer<Omit<SubmitRequest, 'parameters'>> {
  const { id, functionName = '', qualifier = '', inputs, outputs, callers, asyncEvent = {} } = spec;
  if (spec.secrets.length > 0)
    return conflict(
      `run ${id} had secrets of its own, which are not retained; submit its event again with them`,
    );
  if (isDeletedName(functionName) && to === undefined)
    return conflict(
      `the function of run ${id} was deleted; to give its event to a new ${originalName(functionName)}, name a version or alias with --to`,
    );
  const {
    options,
    timeLimitMs,
    maxSlowdown,
    hasMaxAge: _age,
    executedVersion: _version,
    ...asked
  }: AsyncEvent = asyncEvent;
  const alias = /^\d*$/.test(qualifier) ? null : qualifier;
  return succeed({
    ...options,
    ...(inputs && { inputs }),
    ...(outputs && { outputs }),
    ...(callers && { callers }),
    ...(spec.untrusted && { untrusted: true }),
    tenant: tenantOf(spec),
    functionName: referenceOfOutlet({ functionName: originalName(functionName), qualifier: to ?? alias }),
    timeLimitMs: timeLimitMs ?? null,
    maxSlowdown: maxSlowdown ?? null,
    secrets: [],
    idempotencyKey: replayKeyOf(id),
    asyncEvent: { ...asked, isReplay: true },
  });
}
