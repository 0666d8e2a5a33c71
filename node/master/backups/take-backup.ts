/** Writes one backup of the state and all volumes. `catalog.ts` explains the order. */
import type { BackupPlan } from '../../../protocols/schema/backup-plan.ts';
import { type Answer, messageOf } from '../../../protocols/schema/outcome.ts';
import type { Volume } from '../../../protocols/schema/volume.ts';
import { labelOf } from '../../../protocols/schema/volume-advice.ts';
import type { Clock, Logger, Random } from '../../base/lib/ports.ts';
import { archiveOf, STATE_FILE, volumeKeyOf } from '../../cluster/recovery/repository/catalog.ts';
import type { BackupRepository } from '../../cluster/recovery/repository/repository.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { receive } from '../volumes/transfers.ts';
import type { VolumeJob } from '../volumes/volume-job.ts';

/** A node has this long to copy a volume, so that one volume cannot hold up the others for good. */
export const copyLimitMs = ({ sizeBytes }: Pick<Volume, 'sizeBytes'>): number => 1_800_000 + sizeBytes / 2048;
const MAX_NAMED = 3;

/** The state as of one log entry. */
export interface OpenedState extends AsyncDisposable {
  readonly content: AsyncIterable<Uint8Array>;
  /** A file with the keys of its secrets, which exists until disposal. */
  readonly keyFile: string;
  /** The hashes of the files that no member had, once `content` has ended. */
  readonly missing: ReadonlySet<string>;
}

export interface TakeBackupDependencies {
  readonly stateStore: Pick<StateStore, 'volumes' | 'tenants' | 'tasks'>;
  readonly openState: () => Promise<Answer<OpenedState>>;
  readonly volumes: { open(volume: Volume, signal: AbortSignal): Pick<VolumeJob, 'ask'> & Disposable };
  readonly clock: Pick<Clock, 'after'>;
  readonly random: Pick<Random, 'id'>;
  readonly logger: Logger;
}

export function joinProblems(problems: readonly string[]): string | null {
  const more = problems.length > MAX_NAMED ? [`and ${problems.length - MAX_NAMED} more`] : [];
  return problems.length === 0 ? null : [...problems.slice(0, MAX_NAMED), ...more].join('; ');
}

/**
 * Resolves with what the backup lacks. A volume that cannot be read does not keep the others from being saved.
 * @throws if nothing was saved
 */
export async function takeBackup(
  { clusterId, series }: Pick<BackupPlan, 'clusterId' | 'series'>,
  repository: BackupRepository,
  deps: TakeBackupDependencies,
): Promise<string[]> {
  const { stateStore, openState, random } = deps;
  const id = random.id();
  const opened = await openState();
  if (!opened.ok) throw new Error(opened.error.message);
  await using state = opened.value;
  await repository.saveStream(id, { part: 'state' }, STATE_FILE, state.content);
  const withoutCode = stateStore.tasks().filter(({ sha256 }) => state.missing.has(sha256));
  const gaps = withoutCode.map(({ name, version }) => `no node has the code of ${name}@${version}`);
  for (const listed of stateStore.volumes.ready()) {
    // An import gives a volume another id and node.
    const volume = stateStore.volumes.named(listed);
    if (volume === undefined) continue;
    await saveVolume(id, volume, repository, deps).catch((error: unknown) => {
      if (stateStore.volumes.named(volume) !== undefined)
        gaps.push(`the volume ${labelOf(volume)} was not saved (${messageOf(error)})`);
    });
  }
  await repository.saveFile(id, { part: 'keys', clusterId, series }, state.keyFile);
  return gaps;
}

async function saveVolume(
  id: string,
  volume: Volume,
  repository: BackupRepository,
  { stateStore, volumes, clock, logger }: TakeBackupDependencies,
): Promise<void> {
  const key = volumeKeyOf(volume, stateStore.tenants);
  const late = new AbortController();
  using job = volumes.open(volume, late.signal);
  const cancel = clock.after(copyLimitMs(volume), () => late.abort());
  const copied = await job.ask({ type: 'snapshot' }).finally(cancel);
  if (!copied.ok)
    throw new Error(late.signal.aborted ? 'its node took too long to copy it' : copied.error.message);
  const { archiveBytes = 0, frozenMs } = copied.value;
  const part = { part: 'volume', ...key, sizeBytes: volume.sizeBytes } as const;
  await repository.saveStream(id, part, archiveOf(volume), receive(job, archiveBytes));
  logger.info({ tenant: volume.tenant, volume: volume.name, archiveBytes, frozenMs }, 'volume backed up');
}
