/**
 * Creates, grows and deletes volumes. A row precedes the files on the node and outlasts them, so the next master can
 * clean up whatever this one leaves unfinished.
 */
import type { CapacityNotice } from '../../../protocols/schema/capacity.ts';
import { type Answer, conflict, notFound, succeed } from '../../../protocols/schema/outcome.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import type { Volume, VolumeUsage } from '../../../protocols/schema/volume.ts';
import { Mutex } from '../../base/lib/mutex.ts';
import type { Cancel, Clock } from '../../base/lib/ports.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { Name } from '../../cluster/state/table.ts';
import { userOf } from '../../cluster/state/volumes.ts';
import { unknownTenant } from '../access/tenants.ts';
import { type Propose, unavailable } from '../propose.ts';
import { type Host, placeVolume, type Wanted } from './placement.ts';
import { VolumeJob, type VolumeJobDependencies } from './volume-job.ts';

export const SWEEP_MS = 10_000;

export interface VolumeServiceDependencies extends VolumeJobDependencies {
  readonly stateStore: StateStore;
  /** The nodes that are up. */
  readonly nodes: () => readonly CapacityNotice[];
  readonly propose: Propose;
  readonly clock: Clock;
}

export interface VolumeView {
  readonly volume: Volume;
  readonly functionName: string | null;
  readonly status: 'ready' | 'full' | 'node-drained' | 'node-away' | 'node-removed' | 'damaged';
  readonly usage?: VolumeUsage | undefined;
  readonly problem?: string;
}

export interface Creation {
  readonly hosts: readonly Host[];
  readonly replaces?: Volume | undefined;
  readonly signal?: AbortSignal;
  readonly fill?: (job: VolumeJob) => Promise<Answer<unknown>>;
}

export class VolumeService {
  readonly #deps: VolumeServiceDependencies;
  readonly #stopped = new AbortController();
  readonly #placing = new Mutex();
  /** The ids of the rows that are being created or removed. */
  readonly #busy = new Set<string>();
  readonly #claims = new Set<Task>();
  #timer: Cancel | undefined;

  constructor(dependencies: VolumeServiceDependencies) {
    this.#deps = dependencies;
  }

  start(): void {
    this.#timer = this.#deps.clock.every(SWEEP_MS, () => {
      for (const volume of this.#deps.stateStore.volumes.all()) void this.#remove(volume);
    });
  }

  stop(): void {
    this.#timer?.();
    this.#stopped.abort();
  }

  find(name: Name): Answer<Volume> {
    const volume = this.#deps.stateStore.volumes.named(name);
    return volume
      ? succeed(volume)
      : notFound(`there is no volume ${name.name} in tenant ${name.tenant}; see "fsched volume list"`);
  }

  /** Makes a version a user of its volumes during its deploy, which stages it only later or not at all. */
  claim(task: Task): Cancel {
    const staged: Task = { ...task, staged: true };
    this.#claims.add(staged);
    return () => void this.#claims.delete(staged);
  }

  isClaimedBy(task: Task): boolean {
    return this.#claims.values().some((each) => each.name === task.name && tenantOf(each) === tenantOf(task));
  }

  userOf(name: Name): Task | undefined {
    const { stateStore } = this.#deps;
    return userOf(name, [...this.#claims, ...stateStore.tasks()], (task) =>
      stateStore.taskNamed(task.name, tenantOf(task)),
    );
  }

  open(volume: Volume, signal?: AbortSignal): VolumeJob {
    return new VolumeJob(
      { volume, signal: AbortSignal.any([this.#stopped.signal, signal ?? []].flat()) },
      this.#deps,
    );
  }

  list(isVisible: (volume: Volume) => boolean): Promise<VolumeView[]> {
    return Promise.all(
      this.#deps.stateStore.volumes
        .ready()
        .filter(isVisible)
        .map((volume) => this.view(volume)),
    );
  }

  async view(volume: Volume): Promise<VolumeView> {
    const { stateStore } = this.#deps;
    const known = { volume, functionName: this.userOf(volume)?.name ?? null };
    if (stateStore.member(volume.node) === undefined) return { ...known, status: 'node-removed' };
    using job = this.open(volume);
    const answer = await job.ask({ type: 'usage' });
    if (!answer.ok)
      return {
        ...known,
        status: answer.error.code === 'CONFLICT' ? 'damaged' : 'node-away',
        problem: answer.error.message,
      };
    const { usage } = answer.value;
    return {
      ...known,
      usage,
      status: stateStore.isDrained(volume.node) ? 'node-drained' : usage?.isFull ? 'full' : 'ready',
    };
  }

  /** The volume appears, or replaces its namesake, only once it is complete. */
  async create(wanted: Wanted, { hosts, replaces, signal, fill }: Creation): Promise<Answer<Volume>> {
    const { stateStore, random, clock, propose } = this.#deps;
    const id = random.id();
    this.#busy.add(id);
    using cleanup = new DisposableStack();
    cleanup.defer(() => {
      this.#busy.delete(id);
      void this.#remove({ id });
    });
    const row = await this.#placing.take(async () => {
      const host = placeVolume(wanted, hosts, stateStore);
      if (!host.ok) return host;
      const { node, name: nodeName } = host.value;
      return this.#put(
        { ...wanted, id, node, nodeName, createdAtMs: clock.nowMs(), state: 'creating' },
        null,
      );
    });
    if (!row.ok) return row;
    const job = cleanup.use(this.open(row.value, signal));
    const created = await job.ask({ type: 'create' });
    const filled = created.ok && fill ? await fill(job) : created;
    const ready = filled.ok
      ? await this.#put({ ...row.value, state: 'ready' }, 'creating', replaces?.id)
      : filled;
    // A node that is away may have newer data than the archive, so it keeps its files.
    if (ready.ok && replaces && !(await this.#remove(replaces)))
      await propose({ type: 'volume-forget', id: replaces.id });
    return ready;
  }

  async grow(volume: Volume, sizeBytes: number): Promise<Answer<Volume>> {
    const { stateStore, nodes } = this.#deps;
    const larger = { ...volume, sizeBytes };
    const fits = placeVolume(
      larger,
      nodes().filter(({ node }) => node === volume.node),
      stateStore,
    );
    if (!fits.ok) return fits;
    using job = this.open(larger);
    const grown = await job.ask({ type: 'grow' });
    return grown.ok ? this.#put(larger, 'ready') : grown;
  }

  /** If its node is away, the files are deleted when that returns. */
  async delete(name: Name): Promise<Answer<Volume>> {
    const found = this.find(name);
    if (found.ok && this.userOf(name)) return this.#refusal(name, true);
    const deleted = found.ok ? await this.#put({ ...found.value, state: 'deleted' }, 'ready') : found;
    if (deleted.ok) await this.#remove(deleted.value);
    return deleted;
  }

  async #put(volume: Volume, from: Volume['state'] | null, replaces?: string): Promise<Answer<Volume>> {
    const outcome = await this.#deps.propose({
      type: 'volume-put',
      volume,
      from,
      ...(replaces && { replaces }),
    });
    if (!outcome.ok) return unavailable(outcome.error);
    if (outcome.value.ok) return succeed(volume);
    if (outcome.value.code === 'NOT_FOUND') return unknownTenant(volume.tenant);
    return this.#refusal(volume, outcome.value.code === 'IN_USE');
  }

  #refusal(volume: Name, isInUse: boolean): Answer<never> {
    const user = isInUse && this.userOf(volume)?.name;
    return conflict(
      user
        ? `${user} uses the volume ${volume.name}: delete that function first, or run "fsched update ${user} --unset volume"`
        : `the volume ${volume.name} was changed meanwhile; try again`,
    );
  }

  /** Removes the files and the row of a volume that is deleted or abandoned. Returns false if that failed. */
  async #remove({ id }: Pick<Volume, 'id'>): Promise<boolean> {
    const { stateStore, propose } = this.#deps;
    const volume = stateStore.volumes.get({ id });
    if (volume === undefined || volume.state === 'ready' || this.#busy.has(id)) return true;
    this.#busy.add(id);
    try {
      if (volume.state === 'creating' && !(await this.#put({ ...volume, state: 'deleted' }, 'creating')).ok)
        return false;
      using job = stateStore.member(volume.node) && this.open(volume);
      return (
        (await job?.ask({ type: 'remove' }))?.ok !== false &&
        (await propose({ type: 'volume-forget', id })).ok
      );
    } finally {
      this.#busy.delete(id);
    }
  }
}
