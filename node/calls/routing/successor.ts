/** Only a function's newest version serves calls with its volume, so calls that waited for a deploy go to that one. Pure. */
import { type Alias, referenceOf } from '../../../protocols/schema/alias.ts';
import { isServer } from '../../../protocols/schema/function.ts';
import type { ApiFailure } from '../../../protocols/schema/outcome.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { DEFAULT_TENANT } from '../../../protocols/schema/tenant.ts';
import type { ResolvedTask } from './types.ts';

/** The most aliases that a refusal names. */
const MAX_NAMED = 3;

export interface Superseded extends ApiFailure {
  /** The version to call instead, unless the caller has chosen one. */
  readonly successor?: Task;
  /** The names of the aliases that lead to the successor. */
  readonly aliases?: readonly string[];
}

/** A call was authorized and encoded for these. */
const termsOf = (task: Task): string =>
  JSON.stringify([isServer(task), task.settings?.url, task.settings?.urlPayload]);

/** Whether an alias names the version, as its main one or its canary. */
export const reaches = (
  { taskId, canary }: Pick<Alias, 'taskId' | 'canary'>,
  { id }: { readonly id: string },
): boolean => id === taskId || id === canary?.taskId;

/** Whether a version mounts a volume, but is not the newest. */
export const isShutOut = (task: Task, newest: Task | undefined): boolean =>
  task.settings?.volumes?.[0] !== undefined && newest !== undefined && newest.id !== task.id;

const moveCommandOf = (alias: Alias): string =>
  `"fsched alias set ${referenceOf(alias)} latest${alias.tenant === DEFAULT_TENANT ? '' : ` --tenant ${alias.tenant}`}"`;

export const shutOutAdvice = (alias: Alias): string =>
  `${referenceOf(alias)} points to an earlier version, but only the newest can use a volume, so its calls get 503 and its events wait: run ${moveCommandOf(alias)}`;

/** Returns null if the version may serve calls. */
export function superseded(
  task: Task,
  newest: Task | undefined,
  aliases: readonly Alias[] = [],
): Superseded | null {
  if (newest === undefined || !isShutOut(task, newest)) return null;
  const pinned = aliases.filter((alias) => reaches(alias, task));
  const remedies = pinned.map((alias) => `, or run ${moveCommandOf(alias)}`).slice(0, MAX_NAMED);
  const moved = aliases.filter(({ taskId }) => taskId === null || taskId === newest.id);
  return {
    code: 'UNAVAILABLE',
    message: `only the newest version of ${task.name} can use the volume ${task.settings?.volumes?.[0]?.name}: call ${task.name} without a version${remedies.join('')}; the call did not start`,
    ...(termsOf(task) === termsOf(newest) && { successor: newest, aliases: moved.map(({ name }) => name) }),
  };
}

/** Returns the version that takes a refused call, or null if the name that was called does not lead there. */
export function successorOf(
  { selection }: ResolvedTask,
  { successor, aliases }: Superseded,
): ResolvedTask | null {
  if (successor === undefined || selection === undefined) return successor ?? null;
  const { qualifier } = selection;
  return aliases?.includes(qualifier)
    ? { ...successor, selection: { qualifier, versions: [successor] } }
    : null;
}

/** Learns of the version that takes over a call, before the call starts there. */
export type OnFollow = (successor: ResolvedTask) => void;
