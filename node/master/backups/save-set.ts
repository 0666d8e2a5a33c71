/** Saves the volumes of one function, reads them back, and judges them. */
import { Readable } from 'node:stream';
import { type ApiFailure, fail, messageOf } from '../../../protocols/schema/outcome.ts';
import { sumOf } from '../../../protocols/schema/statistics.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import type { Volume } from '../../../protocols/schema/volume.ts';
import { LONGEST_TIMER_MS } from '../../base/lib/paused-time.ts';
import type { Clock, Logger } from '../../base/lib/ports.ts';
import {
  archiveOf,
  type SavedBackup,
  type SavedFile,
  SET_FILE,
  type VolumeKey,
  volumeKeyOf,
} from '../../cluster/recovery/repository/catalog.ts';
import type { BackupRepository } from '../../cluster/recovery/repository/repository.ts';
import { withRemedy } from '../../cluster/recovery/repository/restic-error.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { mountedWith } from '../../cluster/state/volumes.ts';
import { receive } from '../volumes/transfers.ts';
import type { VolumeJob } from '../volumes/volume-job.ts';
import type { VolumeService } from '../volumes/volume-service.ts';
import { REPLACE } from './upkeep.ts';
import type { VolumeRestores } from './volume-restores.ts';

/** A node has this long to copy volumes of this total size. */
export const copyLimitMs = ({ sizeBytes }: Pick<Volume, 'sizeBytes'>): number =>
  Math.min(1_800_000 + sizeBytes / 2048, LONGEST_TIMER_MS);
/** A node removes the archives of a job that gets no request for a few minutes. */
const KEEP_ALIVE_MS = 60_000;
const DEPLOYED = 'may not fit the saved code, because its function was deployed during the backup';
/** restic's errors name the repository, which is not a tenant's business. */
export const NOT_STORED = 'was not saved (the repository failed: "fsched backups" tells an admin why)';
const STAGED = '*';

export interface Destination {
  readonly repository: BackupRepository;
  /** The backups before this one, newest first. */
  readonly earlier: readonly SavedBackup[];
  /** Resolves with why a saved file cannot be read. */
  readonly readBack: (part: SavedFile) => Promise<string[]>;
}

export interface SetOptions extends Destination {
  /** The id of the backup. */
  readonly id: string;
  /** The versions that existed before the state was saved. */
  readonly versionsBefore: readonly Task[];
  readonly signal: AbortSignal;
  /** Resolves once the sets that began earlier no longer have copies on a node, and with whether there were any. */
  readonly awaitSpace: (node: string) => Promise<boolean>;
}

export interface SetDependencies {
  readonly stateStore: Pick<StateStore, 'volumes' | 'tenants' | 'tasks' | 'taskNamed'>;
  readonly volumes: Pick<VolumeService, 'open' | 'view'>;
  readonly restores: Pick<VolumeRestores, 'use'>;
  readonly clock: Pick<Clock, 'after' | 'every'>;
  readonly logger: Logger;
}

export interface SetResult {
  /** What is wrong with a volume, by its name, as the rest of a sentence. The set is complete if nothing is. */
  readonly gaps: ReadonlyMap<string, string>;
  /** The failures of the repository. */
  readonly problems: readonly string[];
}

/** What a node has made of a volume. */
interface Archive extends Pick<VolumeKey, 'tenantSinceMs'> {
  readonly bytes: number;
  readonly frozenMs: number | undefined;
}

/** Lists the versions that mount a volume, as text that can be compared. */
const mounting = ({ tenant, name }: Volume, tasks: readonly Task[]): string =>
  tasks
    .filter((task) => tenantOf(task) === tenant && task.settings?.volumes?.some((each) => each.name === name))
    .map(({ id, staged }) => (staged ? STAGED : id))
    .join();

/** The result of a backup is shown until the next one. By then a remedy such as an import could replace newer files. */
const causeOf = ({ code, message }: ApiFailure, { nodeName }: Volume): string =>
  code === 'UNAVAILABLE' ? `its node ${nodeName} did not respond` : message;

const lacksSpace = (error: unknown): boolean =>
  // biome-ignore lint/plugin: The volume's node may run an earlier release, which reports only this text.
  messageOf(error).endsWith(' to spare');

export class SetSaver {
  readonly #gaps = new Map<string, string>();
  readonly #problems: string[] = [];
  readonly #saved = new Map<Volume, SavedFile>();
  readonly #group: readonly Volume[];
  readonly #setId: string;
  readonly #options: SetOptions;
  readonly #deps: SetDependencies;

  constructor(group: readonly Volume[], options: SetOptions, dependencies: SetDependencies) {
    this.#group = group;
    this.#setId = String(group[0]?.id);
    this.#options = options;
    this.#deps = dependencies;
  }

  /** Never rejects. */
  async save(): Promise<SetResult> {
    const { stateStore } = this.#deps;
    try {
      await this.#saveCurrent(this.#group);
      // A volume that was deleted meanwhile is no gap.
      for (const volume of this.#group) if (!stateStore.volumes.named(volume)) this.#gaps.delete(volume.name);
      if (this.#saved.size > 0) await this.#conclude();
    } catch (error) {
      this.#noteNotStored(this.#group, withRemedy(error, REPLACE));
    }
    return { gaps: this.#gaps, problems: this.#problems };
  }

  async #conclude(): Promise<void> {
    const { id, repository, readBack, signal } = this.#options;
    using _use = await this.#deps.restores.use();
    for (const [volume, file] of this.#saved)
      for (const problem of await readBack(file)) this.#noteNotStored([volume], problem);
    signal.throwIfAborted();
    const part = { part: 'set', setId: this.#setId, isComplete: this.#gaps.size === 0 } as const;
    const names = Buffer.from(Array.from(this.#saved.keys(), ({ name }) => `${name}\n`).join(''));
    await repository.saveStream(id, part, SET_FILE, Readable.from([names]));
  }

  /** Saves the volumes as of one moment, or else each one that it can. */
  async #saveCurrent(listed: readonly Volume[]): Promise<void> {
    // An import gives a volume another id and node.
    const current = listed.flatMap((each) => this.#deps.stateStore.volumes.named(each) ?? []);
    // A function cannot run while its volumes are on several nodes.
    for (const [node, group] of Map.groupBy(current, (each) => each.node))
      await this.#saveTogether(group)
        .catch(async (error) => {
          if (!lacksSpace(error) || !(await this.#options.awaitSpace(node))) throw error;
          await this.#saveTogether(group);
        })
        .catch((error) => this.#saveApart(group, error));
  }

  /** @throws if the node did not copy them all, in which case none was saved */
  async #saveTogether(listed: readonly Volume[]): Promise<void> {
    const { volumes, restores, clock } = this.#deps;
    using cleanup = new DisposableStack();
    const late = new AbortController();
    cleanup.defer(() => late.abort());
    const signal = AbortSignal.any([late.signal, this.#options.signal]);
    const limitMs = copyLimitMs({ sizeBytes: sumOf(listed, ({ sizeBytes }) => sizeBytes) });
    const cancel = clock.after(limitMs, () => late.abort());
    cleanup.defer(cancel);
    const group: Volume[] = [];
    // The older files would become the newest backup, and the last one with the newer files would expire.
    for (const volume of listed)
      if ((await volumes.view(volume, undefined, signal)).status === 'went-back')
        this.#noteUnsaved(volume, 'it went back in time: see "fsched volume list"');
      else group.push(volume);
    const [first, ...others] = group;
    if (first === undefined) return;
    const tenantKey = volumeKeyOf(first, this.#deps.stateStore.tenants);
    using job = volumes.open(first, signal);
    const copied = await job.ask({ type: 'snapshot', others }).finally(cancel);
    if (!copied.ok)
      throw new Error(
        late.signal.aborted ? 'its node took too long to copy it' : causeOf(copied.error, first),
      );
    const { archiveBytes = 0, otherArchiveBytes = [], frozenMs } = copied.value;
    if (otherArchiveBytes.length < others.length) throw new Error(`upgrade fsched on node ${first.nodeName}`);
    for (const volume of group) {
      // A restore would give the earlier code a volume that a release command has migrated.
      const versions = mounting(volume, this.#deps.stateStore.tasks());
      if (versions !== mounting(volume, this.#options.versionsBefore) || versions.includes(STAGED))
        this.#gaps.set(volume.name, DEPLOYED);
    }
    const stopAsking = clock.every(KEEP_ALIVE_MS, () => void job.ask({ type: 'read', offset: 0 }));
    using _use = await restores.use().finally(stopAsking);
    for (const [at, volume] of group.entries())
      await this.#store(volume, job, {
        ...tenantKey,
        bytes: [archiveBytes, ...otherArchiveBytes][at] ?? 0,
        frozenMs,
      });
  }

  async #store(volume: Volume, job: VolumeJob, { tenantSinceMs, bytes, frozenMs }: Archive): Promise<void> {
    const { stateStore, logger } = this.#deps;
    const { id, repository } = this.#options;
    const { tenant, name, sizeBytes } = volume;
    const group = mountedWith(volume, stateStore).map((each) => each.name);
    const part = {
      part: 'volume',
      tenant,
      name,
      tenantSinceMs,
      sizeBytes,
      group,
      setId: this.#setId,
    } as const;
    let hasNodeFailed = false;
    const ask: VolumeJob['ask'] = async (step) => {
      const answer = await job.ask(step, volume);
      hasNodeFailed = !answer.ok || !answer.value.chunk?.length;
      return answer.ok ? answer : fail({ ...answer.error, message: causeOf(answer.error, volume) });
    };
    try {
      this.#saved.set(
        volume,
        await repository.saveStream(id, part, archiveOf(volume), receive({ ask }, bytes)),
      );
      logger.info({ tenant, volume: name, archiveBytes: bytes, frozenMs }, 'volume stored');
    } catch (error) {
      if (hasNodeFailed) this.#noteUnsaved(volume, error);
      else this.#noteNotStored([volume], withRemedy(error, REPLACE));
    }
  }

  /** Copies of different moments are better than none, and one damaged volume must not cost the others theirs. */
  async #saveApart(group: readonly Volume[], error: unknown): Promise<void> {
    for (const volume of group)
      if (group.length === 1) this.#noteUnsaved(volume, error);
      else await this.#saveCurrent([volume]);
    const saved = [...this.#saved.keys()].filter(({ name }) => group.some((each) => each.name === name));
    const apart = `may not fit its function's others, because they could not be copied at one moment (${messageOf(error)})`;
    if (saved[0] !== undefined && saved.length > 1) this.#gaps.set(saved[0].name, apart);
  }

  #noteUnsaved({ name }: Volume, error: unknown): void {
    this.#gaps.set(name, `was not saved (${messageOf(error)})`);
  }

  #noteNotStored(volumes: readonly Volume[], problem: string): void {
    for (const { name } of volumes) this.#gaps.set(name, NOT_STORED);
    this.#problems.push(problem);
  }
}
