/** Writes one backup of the state and all volumes. `catalog.ts` explains the order. */
import type { Answer } from '../../../protocols/schema/outcome.ts';
import type { Random } from '../../base/lib/ports.ts';
import { type SavedBackup, STATE_FILE } from '../../cluster/recovery/repository/catalog.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { Destination } from './save-set.ts';
import type { SetsResult, VolumeSets } from './volume-sets.ts';

/** The state as of one log entry. */
export interface OpenedState extends AsyncDisposable {
  readonly content: AsyncIterable<Uint8Array>;
  /** A file with the keys of its secrets, which exists until disposal. */
  readonly keyFile: string;
  /** The hashes of the files that no member had, once `content` has ended. */
  readonly missing: ReadonlySet<string>;
}

export interface TakeBackupDependencies {
  readonly stateStore: Pick<StateStore, 'tasks'>;
  readonly openState: () => Promise<Answer<OpenedState>>;
  readonly sets: Pick<VolumeSets, 'save'>;
  readonly random: Pick<Random, 'id'>;
}

export interface TakenBackup extends SetsResult {
  /** Whether the state and the keys could be read back. */
  readonly isReadable: boolean;
  readonly isStateComplete: boolean;
  /** The result of the sets that were not finished in time. */
  readonly late: Promise<SetsResult>;
}

/** @throws if nothing was saved */
export async function takeBackup(
  {
    number,
    clusterId,
    series,
    keepSeconds,
    repositoryId,
  }: Required<Pick<SavedBackup, 'number' | 'clusterId' | 'series' | 'keepSeconds'>> & {
    readonly repositoryId: string;
  },
  destination: Destination,
  { stateStore, openState, sets, random }: TakeBackupDependencies,
): Promise<TakenBackup> {
  const { repository, readBack } = destination;
  const id = random.id();
  const versionsBefore = [...stateStore.tasks()];
  const opened = await openState();
  if (!opened.ok) throw new Error(opened.error.message);
  await using state = opened.value;
  const saved = await repository.saveStream(id, { part: 'state' }, STATE_FILE, state.content);
  const unreadable = await readBack(saved);
  const withoutCode = stateStore
    .tasks()
    .filter(({ sha256 }) => state.missing.has(sha256))
    .map(({ name, version }) => `no node has the code of ${name}@${version}`);
  const hasState = unreadable.length + withoutCode.length === 0;
  const volumes = await sets.save({ id, repositoryId, versionsBefore, ...destination }, async (progress) => {
    const verdict = {
      isComplete: hasState && progress.areAllSaved,
      ...(hasState && { sets: progress.sets }),
    };
    const part = { part: 'keys', number, clusterId, series, keepSeconds, ...verdict } as const;
    unreadable.push(...(await readBack(await repository.saveFile(id, part, state.keyFile))));
    return unreadable.length === 0;
  });
  const isReadable = unreadable.length === 0;
  return {
    ...volumes,
    problems: [...new Set([...unreadable, ...withoutCode, ...volumes.problems])],
    isReadable,
    isStateComplete: hasState && isReadable,
  };
}
