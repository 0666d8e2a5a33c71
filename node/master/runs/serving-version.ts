/**
 * Decides which version executes a run once a function with a volume has a new one. The release command may have
 * migrated the volume, so the replaced code must not write to it. Pure.
 */
import { type Alias, isAliasName } from '../../../protocols/schema/alias.ts';
import type { Needs } from '../../../protocols/schema/fields.ts';
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import type { RunSpec, VersionFields } from '../../../protocols/schema/run.ts';
import { parseOccurrenceKey } from '../../../protocols/schema/schedule.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import { isShutOut, reaches, shutOutAdvice } from '../../calls/routing/successor.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { adaptCall } from '../inputs/function-call.ts';
import { withCpuShare } from './cpu-share.ts';
import { reportedVersionOf } from './event-spec.ts';

export type Redirection =
  | { readonly type: 'move'; readonly from: Task; readonly to: Task }
  /** A run waits while its alias points to a version that cannot use the volume. */
  | { readonly type: 'wait' | 'fail'; readonly reason: string };

type Addressed = Pick<RunSpec, 'taskId' | 'purpose' | 'qualifier' | 'isExact' | 'mayUseReplaced'> &
  Partial<Pick<RunSpec, 'idempotencyKey'>>;
type State = Pick<StateStore, 'task' | 'taskNamed' | 'aliases'>;

/** Returns null if the run may execute on its version. */
export function redirectionOf(run: Addressed, stateStore: State): Redirection | null {
  const { purpose, qualifier } = run;
  const from = stateStore.task(run.taskId);
  if (from === undefined || from.staged || purpose === 'build' || run.mayUseReplaced) return null;
  const tenant = tenantOf(from);
  const newest = stateStore.taskNamed(from.name, tenant);
  if (newest === undefined || newest.id === from.id) return null;
  const refusal = (remedy: string): Redirection | null =>
    isShutOut(from, newest)
      ? { type: 'fail', reason: `only the newest version of ${from.name} can use a volume: ${remedy}` }
      : null;
  // Nobody is there to send a scheduled command again.
  const mayMove = purpose === 'run' || parseOccurrenceKey(run.idempotencyKey ?? '') !== null;
  if (!mayMove || run.isExact || (qualifier !== undefined && !isAliasName(qualifier)))
    return refusal(`this run is for an earlier one, so send it to ${from.name} again, without a version`);
  if (qualifier === undefined) return moveTo(from, newest);
  const alias = stateStore.aliases.get({ tenant, functionName: from.name, name: qualifier });
  if (alias === undefined) return refusal(`the alias ${qualifier} was deleted, so send the run again`);
  return followAlias(from, alias, newest, stateStore);
}

function followAlias(from: Task, alias: Alias, newest: Task, stateStore: State): Redirection | null {
  if (reaches(alias, from) && !isShutOut(from, newest)) return null;
  const main = (alias.taskId === null ? undefined : stateStore.task(alias.taskId)) ?? newest;
  return isShutOut(main, newest) ? { type: 'wait', reason: shutOutAdvice(alias) } : moveTo(from, main);
}

/** Code from before the volume would write its data to files that are then deleted. */
const moveTo = (from: Task, to: Task): Redirection | null =>
  (from.settings?.volumes ?? to.settings?.volumes) ? { type: 'move', from, to } : null;

/**
 * Replaces what a run has taken from its version. A value that differs from the version's came with the request, and
 * stays. Fails if the new version would refuse the request.
 */
export function fieldsAfterMove(
  spec: RunSpec,
  { from, to }: { readonly from: Task; readonly to: Task },
  defaultTimeLimitMs: number,
  stateStore: Pick<StateStore, 'versionsOf'>,
): Outcome<VersionFields, string> {
  if (spec.purpose === 'exec') {
    const memoryBytes = to.needs?.memoryBytes;
    const { command, timeLimitMs } = spec;
    return succeed({
      taskId: to.id,
      command,
      timeLimitMs,
      ...(memoryBytes !== undefined && { needs: { memoryBytes } }),
    });
  }
  const call = adaptCall(spec, from, to);
  if (!call.ok) return fail(`a new version of ${to.name} has its volume, and cannot take it: ${call.error}`);
  const limitOf = ({ settings }: Task): number => settings?.timeLimitMs ?? defaultTimeLimitMs;
  const own = Object.entries(spec.needs ?? {}).filter(
    ([key, value]) => from.needs?.[key as keyof Needs] !== value,
  );
  const needs: Needs = { ...to.needs, ...Object.fromEntries(own) };
  const { concurrency: _, ...alone } = { ...spec, outputs: [], ...call.value };
  const { concurrency } = spec.choice === null || spec.yields ? withCpuShare(alone, to, null) : {};
  const { asyncEvent, qualifier } = spec;
  const hasOwnLimit = asyncEvent?.timeLimitMs !== undefined || spec.timeLimitMs !== limitOf(from);
  return succeed({
    taskId: to.id,
    ...call.value,
    timeLimitMs: hasOwnLimit ? spec.timeLimitMs : limitOf(to),
    ...(Object.keys(needs).length > 0 && { needs }),
    ...(concurrency !== undefined && { concurrency }),
    ...(asyncEvent && {
      asyncEvent: {
        ...asyncEvent,
        ...(asyncEvent.executedVersion && { executedVersion: reportedVersionOf(to, qualifier, stateStore) }),
      },
    }),
  });
}
