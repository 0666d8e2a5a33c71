/** Copies profiles to a new version from an earlier version that is the same program with different settings. */
import { isDeepStrictEqual } from 'node:util';
import { configOf, SETTINGS } from '../../../protocols/schema/function-config.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { Propose } from '../propose.ts';

type Draft = Omit<Task, 'id'>;
type Versions = Pick<StateStore, 'versionsOf' | 'profiles'>;

/**
 * Everything that decides what a version computes and what its input sizes mean. An environment variable can select a
 * model or a number of threads. Secrets are taken to be credentials, whose rotation changes no cache curve.
 */
const PARTS: Readonly<Record<string, (task: Draft) => unknown>> = {
  code: ({ fileName, sha256 }) => [fileName, sha256],
  handler: ({ deployment, entry, command }) => [deployment?.handler, entry, command],
  dependencies: ({ deployment }) => deployment?.dependencies?.lock,
  variables: ({ environment }) => environment,
  ...Object.fromEntries(
    SETTINGS.filter(([, { changesProgram }]) => changesProgram).map(([key]) => [
      key,
      (task: Draft) => configOf(task)[key],
    ]),
  ),
};

type ProgramPart = keyof typeof PARTS;
export const PROGRAM_PARTS = Object.keys(PARTS);

export const changedParts = (one: Draft, other: Draft): ProgramPart[] =>
  Object.entries(PARTS).flatMap(([part, read]) => (isDeepStrictEqual(read(one), read(other)) ? [] : [part]));

/** An earlier version that has profiles. The profiles carry over if `changed` is empty. */
export interface ProfileSource {
  readonly taskId: string;
  readonly version: number;
  readonly changed: readonly ProgramPart[];
}

/**
 * Returns the newest version that has profiles and is the same program as the draft. Otherwise returns the newest
 * version if it has profiles, or else null.
 * @param hasSameCode whether a file with another hash has the same code. This check is slow, so it is made only for
 * the newest version.
 */
export async function findProfileSource(
  stateStore: Versions,
  draft: Draft,
  hasSameCode: (newest: Task) => Promise<boolean> = async () => false,
): Promise<ProfileSource | null> {
  const versions = stateStore.versionsOf(draft.name, tenantOf(draft));
  const sources: ProfileSource[] = [];
  for (const task of versions.filter(({ id }) => stateStore.profiles(id).length > 0)) {
    const parts = changedParts(task, draft);
    const isRepacked = task === versions.at(-1) && parts.includes('code') && (await hasSameCode(task));
    const changed = parts.filter((part) => !(isRepacked && part === 'code'));
    sources.push({ taskId: task.id, version: task.version, changed });
  }
  const same = sources.findLast(({ changed }) => changed.length === 0);
  return same ?? sources.find(({ taskId }) => taskId === versions.at(-1)?.id) ?? null;
}

export interface CarryOver extends Omit<ProfileSource, 'taskId'> {
  /** The number of profiles that were copied. */
  readonly count: number;
}

/**
 * Copies the source's profiles to the task. Returns null if there was nothing to copy, or if the task already has
 * profiles. If the master fails before the copy, repeating the deployment makes the copy.
 */
export async function carryProfiles(
  { stateStore, propose }: { readonly stateStore: Versions; readonly propose: Propose },
  source: ProfileSource | null,
  task: Task,
): Promise<CarryOver | null> {
  if (source === null || stateStore.profiles(task.id).length > 0) return null;
  const { taskId, version, changed } = source;
  const profiles = changed.length === 0 ? stateStore.profiles(taskId) : [];
  await Promise.all(
    profiles.map((profile) => propose({ type: 'profile-put', profile: { ...profile, taskId: task.id } })),
  );
  return { version, changed, count: stateStore.profiles(task.id).length };
}
