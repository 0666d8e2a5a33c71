/** Only a function's newest version serves calls with its volume, so calls that waited for a deploy go to that one. Pure. */
import type { Alias } from '../../../protocols/schema/alias.ts';
import { isServer } from '../../../protocols/schema/function.ts';
import type { ApiFailure } from '../../../protocols/schema/outcome.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import type { ResolvedTask } from './types.ts';

export interface Superseded extends ApiFailure {
  /** The version to call instead, unless the caller has chosen one. */
  readonly successor?: Task;
  /** The names of the aliases that lead to the successor. */
  readonly aliases?: readonly string[];
}

/** A call was authorized and encoded for these. */
const termsOf = (task: Task): string =>
  JSON.stringify([isServer(task), task.settings?.url, task.settings?.urlPayload]);

/** Returns null if the version may serve calls. */
export function superseded(
  task: Task,
  newest: Task | undefined,
  aliases: readonly Alias[] = [],
): Superseded | null {
  const [volume] = task.settings?.volumes ?? [];
  if (volume === undefined || newest === undefined || newest.id === task.id) return null;
  const moved = aliases.filter(({ taskId }) => taskId === null || taskId === newest.id);
  return {
    code: 'UNAVAILABLE',
    message: `only the newest version of ${task.name} can use the volume ${volume.name}: call that one, or roll back; the call did not start`,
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
