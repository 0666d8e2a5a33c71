/** Writes one backup of the state and all volumes. `catalog.ts` explains the order. */
import { type Answer, type ApiFailure, fail, messageOf } from '../../../protocols/schema/outcome.ts';
import { sumOf } from '../../../protocols/schema/statistics.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import type { Volume } from '../../../protocols/schema/volume.ts';
import { labelOf, nameVolumes } from '../../../protocols/schema/volume-advice.ts';
import { LONGEST_TIMER_MS } from '../../base/lib/paused-time.ts';
import type { Clock, Logger, Random } from '../../base/lib/ports.ts';
import {
  archiveOf,
  type SavedBackup,
  STATE_FILE,
  volumeKeyOf,
} from '../../cluster/recovery/repository/catalog.ts';
import type { BackupRepository } from '../../cluster/recovery/repository/repository.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { mountedWith } from '../../cluster/state/volumes.ts';
import { volumeGroups } from '../volumes/groups.ts';
import { receive } from '../volumes/transfers.ts';
import type { VolumeJob } from '../volumes/volume-job.ts';
import type { VolumeService } from '../volumes/volume-service.ts';

/** A node has this long to copy volumes of this total size, so that they cannot hold up the others for good. */
export const copyLimitMs = ({ sizeBytes }: Pick<Volume, 'sizeBytes'>): number =>
  Math.min(1_800_000 + sizeBytes / 2048, LONGEST_TIMER_MS);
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
  readonly stateStore: Pick<StateStore, 'volumes' | 'tenants' | 'tasks' | 'taskNamed'>;
  readonly openState: () => Promise<Answer<OpenedState>>;
  readonly volumes: Pick<VolumeService, 'open' | 'view'>;
  readonly clock: Pick<Clock, 'after'>;
  readonly random: Pick<Random, 'id'>;
  readonly logger: Logger;
}

export interface BackupHooks {
  readonly onUnsaved: (volume: Volume) => void;
  /** Resolves with why the parts that this backup has saved so far cannot be read. */
  readonly readBack: (id: string) => Promise<string[]>;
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
  { onUnsaved, readBack }: BackupHooks,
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
  const saver = new VolumeSaver({ id, versionsBefore }, { ...deps, repository, onUnsaved });
  for (const group of volumeGroups(stateStore)) await saver.save(group);
  gaps.push(...saver.gaps);
  gaps.unshift(...(await readBack(id)));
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

interface SaverOptions {
  /** The id of the backup. */
  readonly id: string;
  /** The versions that existed before the state was saved. */
  readonly versionsBefore: readonly Task[];
}

interface SaverDependencies extends TakeBackupDependencies {
  readonly repository: BackupRepository;
  readonly onUnsaved: (volume: Volume) => void;
}

/** Saves the volumes of one backup, and collects what is wrong with them. */
class VolumeSaver {
  readonly gaps: string[] = [];
  readonly #options: SaverOptions;
  readonly #deps: SaverDependencies;

  constructor(options: SaverOptions, dependencies: SaverDependencies) {
    this.#options = options;
    this.#deps = dependencies;
  }

  /** Saves the volumes as of one moment, or else each one that it can. Resolves with those that were saved. */
  async save(listed: readonly Volume[]): Promise<Volume[]> {
    const { stateStore, volumes } = this.#deps;
    const current: Volume[] = [];
    // An import gives a volume another id and node.
    for (const volume of listed.flatMap((each) => stateStore.volumes.named(each) ?? [])) {
      // The older files would become the newest backup, and the last one with the newer files would expire.
      if ((await volumes.view(volume)).status === 'went-back')
        this.#noteUnsaved(volume, 'it went back in time: see "fsched volume list"');
      else current.push(volume);
    }
    const saved: Volume[] = [];
    // A function cannot run while its volumes are on several nodes.
    for (const group of Map.groupBy(current, ({ node }) => node).values())
      saved.push(...(await this.#saveTogether(group).catch((error) => this.#saveApart(group, error))));
    return saved;
  }

  /** @throws if the node did not copy them all, in which case none was saved */
  async #saveTogether(group: readonly Volume[]): Promise<Volume[]> {
    const { stateStore, volumes, repository, clock, logger } = this.#deps;
    const { id, versionsBefore } = this.#options;
    const [first, ...others] = group;
    if (first === undefined) return [];
    const tenantKey = volumeKeyOf(first, stateStore.tenants);
    const late = new AbortController();
    using job = volumes.open(first, late.signal);
    const askAbout =
      (volume: Volume): VolumeJob['ask'] =>
      async (step) => {
        const answer = await job.ask(step, volume);
        return answer.ok ? answer : fail({ ...answer.error, message: causeOf(answer.error, volume) });
      };
    const limitMs = copyLimitMs({ sizeBytes: sumOf(group, ({ sizeBytes }) => sizeBytes) });
    const cancel = clock.after(limitMs, () => late.abort());
    const copied = await askAbout(first)({ type: 'snapshot', others }).finally(cancel);
    if (!copied.ok)
      throw new Error(late.signal.aborted ? 'its node took too long to copy it' : copied.error.message);
    const { archiveBytes: firstBytes = 0, otherArchiveBytes = [], frozenMs } = copied.value;
    if (otherArchiveBytes.length < others.length) throw new Error(`upgrade fsched on node ${first.nodeName}`);
    const versionsAtCopy = [...stateStore.tasks()];
    const saved: Volume[] = [];
    for (const [at, volume] of group.entries()) {
      const { tenant, name, sizeBytes } = volume;
      const archiveBytes = [firstBytes, ...otherArchiveBytes][at] ?? 0;
      const mounted = mountedWith(volume, stateStore).map((each) => each.name);
      const part = { part: 'volume', ...tenantKey, name, sizeBytes, group: mounted } as const;
      try {
        await repository.saveStream(
          id,
          part,
          archiveOf(volume),
          receive({ ask: askAbout(volume) }, archiveBytes),
        );
      } catch (error) {
        this.#noteUnsaved(volume, error);
        continue;
      }
      saved.push(volume);
      logger.info({ tenant, volume: name, archiveBytes, frozenMs }, 'volume backed up');
      // A restore would give the earlier code a volume that a release command has migrated.
      const versions = mounting(volume, versionsAtCopy);
      if (versions !== mounting(volume, versionsBefore) || versions.includes(STAGED))
        this.#note(volume, DEPLOYED);
    }
    return saved;
  }

  /** Copies of different moments are better than none, and one damaged volume must not cost the others theirs. */
  async #saveApart(group: readonly Volume[], error: unknown): Promise<Volume[]> {
    const saved: Volume[] = [];
    for (const volume of group)
      if (group.length === 1) this.#noteUnsaved(volume, error);
      else saved.push(...(await this.save([volume])));
    if (saved.length > 1)
      this.gaps.push(
        `${nameVolumes(saved)} may not fit each other, because they could not be copied at one moment (${messageOf(error)})`,
      );
    return saved;
  }

  #noteUnsaved(volume: Volume, error: unknown): void {
    this.#deps.onUnsaved(volume);
    this.#note(volume, `was not saved (${messageOf(error)})`);
  }

  /** A volume that was deleted meanwhile is no gap. */
  #note(volume: Volume, problem: string): void {
    if (this.#deps.stateStore.volumes.named(volume) !== undefined)
      this.gaps.push(`the volume ${labelOf(volume)} ${problem}`);
  }
}
