/** Restores volumes from the repository: one at a tenant's request, or all of them in a cluster that was restored. */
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
import { labelOf } from '../../../protocols/schema/volume-advice.ts';
import { formatIso } from '../../base/lib/format.ts';
import { PeriodicService } from '../../base/lib/periodic.ts';
import type { Clock, Logger } from '../../base/lib/ports.ts';
import {
  archiveOf,
  finishedBy,
  isCopyOf,
  isOwn,
  newestCopy,
  type SavedBackup,
  type SavedVolume,
  volumeKeyOf,
} from '../../cluster/recovery/repository/catalog.ts';
import { withRemedy } from '../../cluster/recovery/repository/restic-error.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { ImportRequest, VolumeTransfers } from '../volumes/transfers.ts';
import type { VolumeView } from '../volumes/volume-service.ts';
import type { PlanStore } from './plan-store.ts';
import { joinProblems } from './take-backup.ts';

const TICK_MS = 1000;
const UNREADABLE = 'the backups cannot be read';
export const RETRY_MS = 15_000;
/** Reading the catalog takes a second of CPU time, and any tenant may ask for it. */
export const CATALOG_MS = 30_000;

export interface VolumeRestoresDependencies {
  readonly stateStore: Pick<StateStore, 'volumes' | 'tenants'>;
  readonly plans: PlanStore;
  readonly transfers: Pick<VolumeTransfers, 'import'>;
  /** The nodes that are up. */
  readonly nodes: () => readonly unknown[];
  readonly clock: Clock;
  readonly logger: Logger;
}

export interface RestoreRequest extends Pick<ImportRequest, 'tenant' | 'name' | 'force' | 'signal'> {
  /** The name of the volume that gets the files. */
  readonly target: string;
  readonly atMs: number | undefined;
}

export interface RestoredVolume {
  readonly view: VolumeView;
  readonly savedAtMs: number;
}

export class VolumeRestores extends PeriodicService {
  readonly #deps: VolumeRestoresDependencies;
  readonly #stopped = new AbortController();
  #catalog: { readonly atMs: number; readonly backups: Promise<Answer<readonly SavedBackup[]>> } | null =
    null;
  #readers = 0;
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

  /** Pruning rewrites the data that a restore reads, so `work` is left out during one, and later ones wait for it. */
  async unlessRestoring<T>(work: () => Promise<T>): Promise<T | null> {
    if (this.#readers > 0 || this.#deps.plans.plan?.restoring) return null;
    const done = work();
    this.#upkeep = done.catch(() => null);
    return done;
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
    const backups = await this.list();
    if (!backups.ok) return backups;
    const copy = newestCopy(
      finishedBy(backups.value, atMs),
      volumeKeyOf(request, this.#deps.stateStore.tenants),
    );
    if (copy === undefined) {
      const when = atMs === undefined ? '' : ` that was finished by ${formatIso(atMs)}`;
      return notFound(
        `there is no backup of the volume ${labelOf(request)}${when}; see "fsched backups list"`,
      );
    }
    const view = await this.#import(copy, { ...request, name: target });
    return view.ok ? succeed({ view: view.value, savedAtMs: copy.atMs }) : view;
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
    if (at < 0) return ['the repository no longer has that backup: use "fsched volume restore"'];
    const problems: string[] = [];
    for (const volume of this.#pending()) {
      const copy = newestCopy(listed.value.slice(at), volumeKeyOf(volume, stateStore.tenants));
      // The operator may have imported newer files meanwhile.
      if (copy === undefined || stateStore.volumes.named(volume)?.id !== volume.id) continue;
      const { tenant, name } = volume;
      const imported = await this.#import(copy, { tenant, name, force: true, signal: this.#stopped.signal });
      if (imported.ok)
        logger.info({ tenant, volume: name, savedAt: formatIso(copy.atMs) }, 'volume restored');
      else problems.push(imported.error.message);
    }
    return problems;
  }

  async #readCatalog(): Promise<Answer<readonly SavedBackup[]>> {
    const repository = this.#deps.plans.connect({ signal: this.#stopped.signal, isBackground: false });
    if (!repository.ok) return repository;
    return repository.value.catalog().then(({ backups }) => succeed(backups), unreadable);
  }

  async #import(
    copy: SavedVolume,
    wanted: Omit<RestoreRequest, 'target' | 'atMs'>,
  ): Promise<Answer<VolumeView>> {
    const { stateStore, plans, transfers } = this.#deps;
    const signal = AbortSignal.any([wanted.signal, this.#stopped.signal]);
    const repository = plans.connect({ signal, isBackground: false });
    if (!repository.ok) return repository;
    const read = (): AsyncIterable<Uint8Array> => repository.value.read(copy.snapshot, archiveOf(copy));
    const { repositoryId } = plans.plan ?? {};
    let failure: unknown;
    async function* content(): AsyncGenerator<Uint8Array> {
      try {
        yield* read();
      } catch (error) {
        failure = error;
        throw error;
      }
    }
    const attempt = async (sizeBytes: number): Promise<Answer<VolumeView>> =>
      stateStore.volumes.named(wanted)?.id === replaced?.id
        ? transfers.import({ ...wanted, signal, sizeBytes, node: undefined, content: content() })
        : conflict(`the volume ${labelOf(wanted)} was replaced meanwhile`);
    const replaced = stateStore.volumes.named(wanted);
    const sizeBytes = Math.max(copy.sizeBytes, replaced?.sizeBytes ?? 0);
    this.#readers++;
    try {
      await this.#upkeep;
      const first = await attempt(sizeBytes);
      // A directory can exceed its size, and an image needs some of its own for the file system.
      const imported = !first.ok && isTooSmall(first.error) ? await attempt(2 * sizeBytes) : first;
      if (failure === undefined) return imported;
      if (!signal.aborted) await plans.setSuspect(repositoryId, true);
      return unreadable(withRemedy(failure, '--at selects an earlier backup'));
    } finally {
      this.#readers--;
    }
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
