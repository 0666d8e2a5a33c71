/** Restores volumes from the repository: those of a function on request, or all in a cluster that was restored. */

import {
  type Answer,
  type ApiFailure,
  conflict,
  fail,
  messageOf,
  notFound,
  succeed,
} from '../../../protocols/schema/outcome.ts';
import type { Volume } from '../../../protocols/schema/volume.ts';
import { labelOf, nameVolumes, volumeCommand } from '../../../protocols/schema/volume-advice.ts';
import { formatIso } from '../../base/lib/format.ts';
import { PeriodicService } from '../../base/lib/periodic.ts';
import type { Clock, Logger } from '../../base/lib/ports.ts';
import {
  archiveOf,
  copiesBy,
  fittingCopies,
  isCopyOf,
  isCurrent,
  isOwn,
  newestCopies,
  type SavedBackup,
  type SavedVolume,
  volumeKeyOf,
} from '../../cluster/recovery/repository/catalog.ts';
import { withRemedy } from '../../cluster/recovery/repository/restic-error.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { Name } from '../../cluster/state/table.ts';
import { mountedWith, userOf } from '../../cluster/state/volumes.ts';
import type { Archive, ImportRequest, VolumeTransfers } from '../volumes/transfers.ts';
import type { VolumeView } from '../volumes/volume-service.ts';
import { joinProblems } from './plan.ts';
import type { PlanStore } from './plan-store.ts';

const TICK_MS = 1000;
const UNREADABLE = 'the backups cannot be read';
export const RETRY_MS = 15_000;
/** Reading the catalog takes a second of CPU time, and any tenant may ask for it. */
export const CATALOG_MS = 30_000;

export interface VolumeRestoresDependencies {
  readonly stateStore: Pick<StateStore, 'volumes' | 'tenants' | 'tasks' | 'taskNamed' | 'restoration'>;
  readonly plans: PlanStore;
  readonly transfers: Pick<VolumeTransfers, 'import'>;
  /** The nodes that are up. */
  readonly nodes: () => readonly unknown[];
  readonly clock: Clock;
  readonly logger: Logger;
}

export interface RestoreRequest extends Pick<ImportRequest, 'tenant' | 'name' | 'force' | 'signal'> {
  /** The only volume that gets files. Without it, all volumes of the function are restored. */
  readonly target: string | undefined;
  readonly atMs: number | undefined;
}

export interface RestoredVolume {
  readonly view: VolumeView;
  readonly savedAtMs: number;
  /** The names of the other volumes that were restored. */
  readonly others: readonly string[];
}

/** A volume that gets the files of a copy. */
interface Part extends Name {
  readonly copy: SavedVolume;
  /** The id that the volume had when the restore began. */
  readonly replaced: string | undefined;
  readonly sizeBytes: number;
}

export class VolumeRestores extends PeriodicService {
  readonly #deps: VolumeRestoresDependencies;
  readonly #stopped = new AbortController();
  #catalog: { readonly atMs: number; readonly backups: Promise<Answer<readonly SavedBackup[]>> } | null =
    null;
  #users = 0;
  #upkeep: Promise<unknown> = Promise.resolve();
  #nextTryMs = 0;
  #problem: string | null = null;

  constructor(dependencies: VolumeRestoresDependencies) {
    super(dependencies.clock, TICK_MS);
    this.#deps = dependencies;
  }

  override stop(): void {
    super.stop();
    this.#stopped.abort(new Error('the master has stopped'));
  }

  get healthWarning(): string | null {
    const names = this.#pending().map(labelOf).join(', ');
    if (names === '') return null;
    return `these volumes are being restored from the backup: ${names}${this.#problem ? `; ${this.#problem}` : ''}`;
  }

  /** Whether the volumes of a restored cluster are being imported, and nothing has gone wrong with that. */
  get isImporting(): boolean {
    return this.#problem === null && this.#pending().length > 0;
  }

  forgetCatalog(): void {
    this.#catalog = null;
  }

  get isInUse(): boolean {
    return this.#users > 0;
  }

  /** Pruning locks the repository and rewrites its data, so `work` is left out during a use, and later ones wait for it. */
  async unlessInUse<T>(work: () => Promise<T>): Promise<T | null> {
    if (this.isInUse) return null;
    const done = work();
    this.#upkeep = done.catch(() => null);
    return done;
  }

  /** Waits for the end of any pruning, and allows no other until disposal. */
  async use(): Promise<Disposable> {
    this.#users++;
    await this.#upkeep;
    return { [Symbol.dispose]: () => void this.#users-- };
  }

  /** This cluster's backups, newest first. Each has only the volumes of today's tenants. */
  async list(): Promise<Answer<SavedBackup[]>> {
    const { stateStore, plans, clock } = this.#deps;
    if (this.#catalog === null || clock.monotonicMs() - this.#catalog.atMs > CATALOG_MS)
      this.#catalog = { atMs: clock.monotonicMs(), backups: this.#readCatalog() };
    const found = await this.#catalog.backups;
    if (!found.ok) return found;
    const isOwned = (copy: SavedVolume): boolean => isCopyOf(copy, volumeKeyOf(copy, stateStore.tenants));
    const own = found.value.filter((each) => plans.plan !== null && isOwn(each, plans.plan));
    return succeed(own.map((each) => ({ ...each, volumes: each.volumes.filter(isOwned) })));
  }

  async restore({ target, atMs, ...request }: RestoreRequest): Promise<Answer<RestoredVolume>> {
    const { stateStore } = this.#deps;
    const backups = await this.list();
    if (!backups.ok) return backups;
    const group = target === undefined ? mountedWith(request, stateStore) : [request];
    const alone = `to restore only ${request.name}, add --as ${request.name}`;
    // The owner of a deleted volume does not expect its restore to replace any files.
    const existing = group.find((each) => stateStore.volumes.named(each) !== undefined);
    if (existing !== undefined && existing.name !== request.name)
      return conflict(
        `one function mounts ${nameVolumes(group)}: replace all these volumes with ${volumeCommand('restore', existing, '--force')}; ${alone}`,
      );
    const finished = copiesBy(backups.value, atMs);
    const [copy, ...others] = this.#copiesOf(
      group,
      finished,
      target === undefined ? fittingCopies : newestCopies,
    );
    if (copy === undefined || others.length + 1 < group.length) {
      const when = atMs === undefined ? '' : ` that was finished by ${formatIso(atMs)}`;
      const advice =
        group.length > 1 ? `; one function mounts them, so one backup must have them all; ${alone}` : '';
      return notFound(
        `there is no backup of ${nameVolumes(group)}${when}; see "fsched backups list"${advice}`,
      );
    }
    const former = target === undefined ? this.#savedWith([copy, ...others], finished) : [];
    // The client has asked its user only about today's group, and another function may mount the rest by now.
    if (former.length > group.length) {
      const [fitting = copy] = this.#copiesOf(former, finished);
      const command = volumeCommand(
        'restore',
        request,
        '--at',
        formatIso(fitting.atMs),
        '--as',
        request.name,
      );
      return conflict(
        `${nameVolumes(former)} ${copy.group ? 'were' : 'may have been'} backed up as those of one function, so restoring only some could mix their data: restore each one from the same backup, starting with ${command}`,
      );
    }
    const view = await this.#import(copy, others, { ...request, name: target ?? request.name });
    if (!view.ok) return view;
    return succeed({ view: view.value, savedAtMs: copy.atMs, others: others.map(({ name }) => name) });
  }

  protected async tick(): Promise<void> {
    const { plans, nodes, clock, logger } = this.#deps;
    const restoring = plans.plan?.restoring;
    if (!restoring || clock.monotonicMs() < this.#nextTryMs || nodes().length === 0) return;
    this.#nextTryMs = Number.POSITIVE_INFINITY;
    this.#problem = joinProblems(await this.#restoreAll(restoring.backup));
    if (this.#problem === null) await plans.change((plan) => ({ ...plan, restoring: null }));
    else if (!this.#stopped.signal.aborted)
      logger.error({ problem: this.#problem }, 'volumes are not restored yet');
    this.#nextTryMs = clock.monotonicMs() + RETRY_MS;
  }

  /** The volumes that are still on the nodes of the original cluster. */
  #pending(): Volume[] {
    const { stateStore, plans } = this.#deps;
    const restoring = plans.plan?.restoring;
    return restoring ? stateStore.volumes.ready().filter(({ node }) => restoring.nodes.includes(node)) : [];
  }

  async #restoreAll(backup: string): Promise<string[]> {
    const { stateStore, logger } = this.#deps;
    if (this.#pending().length === 0) return [];
    const listed = await this.list();
    if (!listed.ok) return [listed.error.message];
    const at = listed.value.findIndex(({ id }) => id === backup);
    const restored = listed.value[at];
    if (restored === undefined)
      return ['the repository no longer has that backup: use "fsched volume restore"'];
    const problems: string[] = [];
    for (const volume of this.#pending().sort((a, b) => a.sizeBytes - b.sizeBytes)) {
      // Its function does not start before all of these copies are on one node.
      const copies = this.#copiesOf(mountedWith(volume, stateStore), listed.value.slice(at));
      const copy = copies.find(({ name }) => name === volume.name);
      // The operator may have imported newer files meanwhile.
      if (copy === undefined || stateStore.volumes.named(volume)?.id !== volume.id) continue;
      const { tenant, name } = volume;
      const imported = await this.#import(copy, [], {
        tenant,
        name,
        force: true,
        signal: this.#stopped.signal,
        // Older files must not serve as if they were current, and writes to them could not be merged with newer ones.
        ...(!isCurrent(copy, restored) && {
          outdated: { savedAtMs: copy.atMs, mark: stateStore.restoration?.takenAtMs ?? restored.atMs },
        }),
      });
      if (imported.ok)
        logger.info({ tenant, volume: name, savedAt: formatIso(copy.atMs) }, 'volume restored');
      else problems.push(imported.error.message);
    }
    return problems;
  }

  #copiesOf(group: readonly Name[], backups: readonly SavedBackup[], choose = fittingCopies): SavedVolume[] {
    const keys = group.map((each) => volumeKeyOf(each, this.#deps.stateStore.tenants));
    return choose(backups, keys);
  }

  /**
   * Returns the volumes of some copies, and those that shared a function with them at the time of the backup. If the
   * backup does not say, that may be any volume that no function mounts now.
   */
  #savedWith(copies: readonly SavedVolume[], backups: readonly SavedBackup[]): Name[] {
    const { stateStore } = this.#deps;
    const isUnused = (volume: Name): boolean =>
      !userOf(volume, stateStore.tasks(), ({ name }) => stateStore.taskNamed(name, volume.tenant));
    const all = copies.flatMap((copy): Name[] => {
      const { tenant, group } = copy;
      const saved = backups.find(({ volumes }) => volumes.includes(copy))?.volumes ?? [];
      return (
        group?.map((name) => ({ tenant, name })) ??
        saved.filter((each) => each.tenant === tenant && isUnused(each))
      );
    });
    return [...new Map([...copies, ...all].map((each) => [each.name, each])).values()];
  }

  async #readCatalog(): Promise<Answer<readonly SavedBackup[]>> {
    const repository = this.#deps.plans.connect({ signal: this.#stopped.signal, isBackground: false });
    if (!repository.ok) return repository;
    return repository.value.catalog().then(({ backups }) => succeed(backups), unreadable);
  }

  /** Gives the first copy to the wanted volume, and the others to the volumes of their own names. */
  async #import(
    first: SavedVolume,
    others: readonly SavedVolume[],
    wanted: Omit<RestoreRequest, 'target' | 'atMs'> & Pick<ImportRequest, 'outdated'>,
  ): Promise<Answer<VolumeView>> {
    const { stateStore, plans, transfers } = this.#deps;
    const signal = AbortSignal.any([wanted.signal, this.#stopped.signal]);
    const repository = plans.connect({ signal, isBackground: false });
    if (!repository.ok) return repository;
    const read = (copy: SavedVolume): AsyncIterable<Uint8Array> =>
      repository.value.read(copy.snapshot, archiveOf(copy));
    const { repositoryId } = plans.plan ?? {};
    const partOf = (copy: SavedVolume, name = copy.name): Part => {
      const volume = { tenant: wanted.tenant, name };
      const { id: replaced, sizeBytes = 0 } = stateStore.volumes.named(volume) ?? {};
      return { ...volume, copy, replaced, sizeBytes: Math.max(copy.sizeBytes, sizeBytes) };
    };
    const main = partOf(first, wanted.name);
    const rest = others.map((copy) => partOf(copy));
    const enlarged = new Set<Part>();
    let lastRead = main;
    let failure: unknown;
    async function* contentOf(part: Part): AsyncGenerator<Uint8Array> {
      lastRead = part;
      try {
        yield* read(part.copy);
      } catch (error) {
        failure = error;
        throw error;
      }
    }
    const opened = (part: Part): Archive => ({
      name: part.name,
      sizeBytes: part.sizeBytes * (enlarged.has(part) ? 2 : 1),
      content: contentOf(part),
    });
    const attempt = async (): Promise<Answer<VolumeView>> => {
      const changed = [main, ...rest].find((part) => stateStore.volumes.named(part)?.id !== part.replaced);
      if (changed !== undefined) return conflict(`the volume ${labelOf(changed)} was replaced meanwhile`);
      const archives = { ...opened(main), others: rest.map(opened) };
      const imported = await transfers.import({ ...wanted, ...archives, signal, node: undefined });
      if (imported.ok || !isTooSmall(imported.error) || enlarged.has(lastRead)) return imported;
      // A directory can exceed its size, and an image needs some of its own for the file system.
      enlarged.add(lastRead);
      return attempt();
    };
    using _use = await this.use();
    const imported = await attempt();
    if (failure === undefined) return imported;
    if (!signal.aborted) await plans.setSuspect(repositoryId, true);
    return unreadable(withRemedy(failure, '--at selects an earlier backup'));
  }
}

/** restic's errors name the repository, which is not a tenant's business. */
const unreadable = (error: unknown): Answer<never> =>
  fail({
    code: 'CONFLICT',
    message: `${UNREADABLE}: ${messageOf(error)}`,
    tenantMessage: `${UNREADABLE}: ask the cluster's operator`,
  });

const isTooSmall = ({ message }: ApiFailure): boolean =>
  // biome-ignore lint/plugin: The volume's node may run an earlier release, which reports only this text.
  message.includes('the archive does not fit');
