/** Writes one backup of the state and all volumes. `catalog.ts` explains the order. */
import { type Answer, type ApiFailure, fail, messageOf } from '../../../protocols/schema/outcome.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import type { Volume } from '../../../protocols/schema/volume.ts';
import { labelOf } from '../../../protocols/schema/volume-advice.ts';
import type { Clock, Logger, Random } from '../../base/lib/ports.ts';
import {
  archiveOf,
  type SavedBackup,
  STATE_FILE,
  volumeKeyOf,
} from '../../cluster/recovery/repository/catalog.ts';
import type { BackupRepository } from '../../cluster/recovery/repository/repository.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { receive } from '../volumes/transfers.ts';
import type { VolumeJob } from '../volumes/volume-job.ts';
import type { VolumeService } from '../volumes/volume-service.ts';

/** A node has this long to copy a volume, so that one volume cannot hold up the others for good. */
export const copyLimitMs = ({ sizeBytes }: Pick<Volume, 'sizeBytes'>): number => 1_800_000 + sizeBytes / 2048;
const MAX_NAMED = 3;
const DEPLOYED = 'may not fit the saved code, because its function was deployed during the backup';
const STAGED = '*';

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
  readonly volumes: Pick<VolumeService, 'open' | 'view'>;
  readonly clock: Pick<Clock, 'after'>;
  readonly random: Pick<Random, 'id'>;
  readonly logger: Logger;
}

/** Lists the versions that mount a volume, as text that can be compared. */
const mounting = ({ tenant, name }: Volume, tasks: readonly Task[]): string =>
  tasks
    .filter((task) => tenantOf(task) === tenant && task.settings?.volumes?.some((each) => each.name === name))
    .map(({ id, staged }) => (staged ? STAGED : id))
    .join();

export function joinProblems(problems: readonly string[]): string | null {
  const more = problems.length > MAX_NAMED ? [`and ${problems.length - MAX_NAMED} more`] : [];
  return problems.length === 0 ? null : [...problems.slice(0, MAX_NAMED), ...more].join('; ');
}

/**
 * Resolves with what the backup lacks. A volume that cannot be read does not keep the others from being saved.
 * @throws if nothing was saved
 */
export async function takeBackup(
  {
    number,
    clusterId,
    series,
    keepSeconds,
  }: Required<Pick<SavedBackup, 'number' | 'clusterId' | 'series' | 'keepSeconds'>>,
  repository: BackupRepository,
  deps: TakeBackupDependencies,
  onUnsaved: (volume: Volume) => void,
): Promise<string[]> {
  const { stateStore, openState, random } = deps;
  const id = random.id();
  const versionsBefore = [...stateStore.tasks()];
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
    const problem = await saveVolume(id, volume, repository, deps).then(
      // A restore would give the earlier code a volume that a release command has migrated.
      (versions) =>
        versions === mounting(volume, versionsBefore) && !versions.includes(STAGED) ? null : DEPLOYED,
      (error: unknown) => {
        onUnsaved(volume);
        return `was not saved (${messageOf(error)})`;
      },
    );
    if (problem !== null && stateStore.volumes.named(volume) !== undefined)
      gaps.push(`the volume ${labelOf(volume)} ${problem}`);
  }
  const isComplete = gaps.length === 0;
  await repository.saveFile(
    id,
    { part: 'keys', number, clusterId, series, isComplete, keepSeconds },
    state.keyFile,
  );
  return gaps;
}

/** The result of a backup is shown until the next one. By then a remedy such as an import could replace newer files. */
const causeOf = ({ code, message }: ApiFailure, { nodeName }: Volume): string =>
  code === 'UNAVAILABLE' ? `its node ${nodeName} did not respond` : message;

/** Resolves with the versions that mounted the volume when it was copied. */
async function saveVolume(
  id: string,
  volume: Volume,
  repository: BackupRepository,
  { stateStore, volumes, clock, logger }: TakeBackupDependencies,
): Promise<string> {
  // The older files would become the newest backup, and the last one with the newer files would expire.
  if ((await volumes.view(volume)).status === 'went-back')
    throw new Error('it went back in time: see "fsched volume list"');
  const key = volumeKeyOf(volume, stateStore.tenants);
  const late = new AbortController();
  using job = volumes.open(volume, late.signal);
  const ask: VolumeJob['ask'] = async (step) => {
    const answer = await job.ask(step);
    return answer.ok ? answer : fail({ ...answer.error, message: causeOf(answer.error, volume) });
  };
  const cancel = clock.after(copyLimitMs(volume), () => late.abort());
  const copied = await ask({ type: 'snapshot' }).finally(cancel);
  if (!copied.ok)
    throw new Error(late.signal.aborted ? 'its node took too long to copy it' : copied.error.message);
  const versions = mounting(volume, stateStore.tasks());
  const { archiveBytes = 0, frozenMs } = copied.value;
  const part = { part: 'volume', ...key, sizeBytes: volume.sizeBytes } as const;
  await repository.saveStream(id, part, archiveOf(volume), receive({ ask }, archiveBytes));
  logger.info({ tenant: volume.tenant, volume: volume.name, archiveBytes, frozenMs }, 'volume backed up');
  return versions;
}
