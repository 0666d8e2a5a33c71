/**
 * Creates, grows and deletes volumes. A row precedes the files on the node and outlasts them, so the next master can
 * clean up whatever this one leaves unfinished.
 */
import type { CapacityNotice } from '../../../protocols/schema/capacity.ts';
import { type Answer, conflict, notFound, succeed } from '../../../protocols/schema/outcome.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import type { Volume, VolumeChange, VolumeUsage } from '../../../protocols/schema/volume.ts';
import { pause } from '../../base/lib/pause.ts';
import type { Cancel } from '../../base/lib/ports.ts';
import { TenantMutex } from '../../base/lib/tenant-shares.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { Name } from '../../cluster/state/table.ts';
import { mountsIn, userOf } from '../../cluster/state/volumes.ts';
import { unknownTenant } from '../access/tenants.ts';
import { unavailable } from '../propose.ts';
import { type Condition, conditionOf } from './condition.ts';
import { type Host, placeVolume, type Wanted } from './placement.ts';
import { VolumeHealth, type VolumeHealthDependencies } from './volume-health.ts';
import { VolumeJob, type VolumeJobDependencies } from './volume-job.ts';

export const SWEEP_MS = 10_000;
/** A member that has just joined or restarted, or has a new master, reports its capacity within this time. */
export const REPORT_WAIT_MS = 5000;
const REPORT_POLL_MS = 50;

export interface VolumeServiceDependencies extends VolumeJobDependencies, VolumeHealthDependencies {
  readonly stateStore: StateStore;
  /** The nodes that are up. */
  readonly nodes: () => readonly CapacityNotice[];
}

export interface VolumeView extends Condition {
  readonly volume: Volume;
  readonly functionName: string | null;
  readonly usage?: VolumeUsage | undefined;
  /** Why it is damaged. */
  readonly problem?: string;
}

export interface NewVolume {
  readonly wanted: Wanted;
  readonly replaces?: Volume | undefined;
  readonly fill?: (job: VolumeJob) => Promise<Answer<unknown>>;
}

export interface Creation {
  readonly hosts: readonly Host[];
  readonly signal?: AbortSignal;
  /** Makes the volumes appear as having gone back in time: from `mark`, to the time of their files. */
  readonly outdated?: { readonly savedAtMs: number; readonly mark: number } | undefined;
}

/** The files of a volume in another status cannot be exported, or may have writes that no other copy has. */
const REPLACEABLE: readonly Condition['status'][] = ['ready', 'full', 'node-drained'];

export class VolumeService {
  readonly health: VolumeHealth;
  readonly #deps: VolumeServiceDependencies;
  readonly #stopped = new AbortController();
  readonly #placing = new TenantMutex();
  /** The ids of the rows that are being created or removed. */
  readonly #busy = new Set<string>();
  readonly #claims = new Set<Task>();
  #timer: Cancel | undefined;

  constructor(dependencies: VolumeServiceDependencies) {
    this.#deps = dependencies;
    this.health = new VolumeHealth(dependencies);
  }

  start(): void {
    this.health.start();
    this.#timer = this.#deps.clock.every(SWEEP_MS, () => {
      for (const volume of this.#deps.stateStore.volumes.all()) void this.#remove(volume);
    });
  }

  stop(): void {
    this.health.stop();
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

  /** @param tasks at least those that mount the volume */
  userOf(name: Name, tasks: readonly Task[] = this.#tasks()): Task | undefined {
    return userOf(name, tasks, (task) => this.#deps.stateStore.taskNamed(task.name, tenantOf(task)));
  }

  #tasks(): Task[] {
    return [...this.#claims, ...this.#deps.stateStore.tasks()];
  }

  /** The wanted nodes that are up. If there is none, it waits for the members that have not reported. */
  async hosts(isWanted: (node: CapacityNotice) => boolean): Promise<CapacityNotice[]> {
    const { stateStore, nodes, clock } = this.#deps;
    const { signal } = this.#stopped;
    const endMs = clock.monotonicMs() + REPORT_WAIT_MS;
    const isAwaited = (): boolean => !nodes().some(isWanted) && nodes().length < stateStore.members().length;
    while (isAwaited() && clock.monotonicMs() < endMs && !signal.aborted)
      await pause(clock, REPORT_POLL_MS, signal);
    return nodes().filter(isWanted);
  }

  open(volume: Volume, signal?: AbortSignal): VolumeJob {
    return new VolumeJob(
      { volume, signal: AbortSignal.any([this.#stopped.signal, signal ?? []].flat()) },
      this.#deps,
    );
  }

  list(isVisible: (volume: Volume) => boolean): Promise<VolumeView[]> {
    const mountsOf = mountsIn(this.#tasks());
    return Promise.all(
      this.#deps.stateStore.volumes
        .ready()
        .filter(isVisible)
        .map((volume) => this.view(volume, mountsOf(volume))),
    );
  }

  async view(volume: Volume, tasks?: readonly Task[], signal?: AbortSignal): Promise<VolumeView> {
    using job = this.open(volume, signal);
    const answer = await job.ask({ type: 'usage' });
    const isUp = answer.ok || answer.error.code === 'CONFLICT';
    if (isUp) await this.health.check(volume.node, [volume]);
    const usage = answer.ok ? answer.value.usage : undefined;
    const facts = this.health.factsOf(volume, isUp);
    const problem = facts.problem ?? (isUp && !answer.ok ? answer.error.message : undefined);
    const damage = problem !== undefined && { problem };
    return {
      volume,
      functionName: this.userOf(volume, tasks)?.name ?? null,
      usage,
      ...(damage && { problem: answer.ok ? `volume ${volume.name}: ${problem}` : answer.error.message }),
      ...conditionOf(volume, { ...facts, ...damage, ...(usage?.isFull && { usedShare: 1 }) }),
    };
  }

  /** Lets a function use its volume although that went back in time. */
  async accept(name: Name): Promise<Answer<VolumeView>> {
    const found = this.find(name);
    if (!found.ok) return found;
    await this.health.check(found.value.node, [found.value], true);
    const view = await this.view(found.value);
    return REPLACEABLE.includes(view.status)
      ? succeed(view)
      : conflict(`nothing was accepted: ${view.warning}`);
  }

  /**
   * The volumes appear on one node, or replace their namesakes, in one log entry once all are complete. Resolves with
   * the first. Several need the feature `jointRestores`.
   */
  async create(
    volumes: readonly NewVolume[],
    { hosts, signal, outdated }: Creation,
  ): Promise<Answer<Volume>> {
    using cleanup = new DisposableStack();
    const rows: Volume[] = [];
    const own = outdated && { mark: Math.min(outdated.savedAtMs, outdated.mark - 1) };
    for (const { wanted, fill } of volumes) {
      const row = await this.#place({ ...wanted, ...own }, rows, hosts, cleanup);
      if (!row.ok) return row;
      using job = this.open(row.value, signal);
      const created = await job.ask({ type: 'create' });
      const filled = created.ok && fill ? await fill(job) : created;
      if (!filled.ok) return filled;
      // A check with the lower mark would let the node raise its own.
      rows.push({ ...row.value, ...(outdated && { mark: outdated.mark }) });
    }
    if (outdated !== undefined) {
      const marks = rows.map(({ id }) => ({ id, mark: outdated.mark }));
      const raised = await this.#deps.propose({ type: 'volume-marks', marks });
      if (!raised.ok) return unavailable(raised.error);
    }
    const [first, ...others] = await Array.fromAsync(rows, (row, at) =>
      this.#readying(row, volumes[at]?.replaces),
    );
    if (first === undefined) throw new RangeError('no volume is wanted');
    const ready = await this.#put(first.volume, 'creating', {
      ...first,
      ...(others.length > 0 && { others }),
    });
    // A node that is away may have newer data than the archive, so it keeps its files.
    for (const { replaces } of ready.ok ? volumes : [])
      if (replaces && !(await this.#remove(replaces)))
        await this.#deps.propose({ type: 'volume-forget', id: replaces.id });
    return ready;
  }

  /** Commits the row of a new volume. Unless that is ready when `cleanup` is disposed, it is removed. */
  #place(
    wanted: Wanted & Pick<Volume, 'mark'>,
    beside: readonly Volume[],
    hosts: readonly Host[],
    cleanup: DisposableStack,
  ): Promise<Answer<Volume>> {
    const { stateStore, random, clock } = this.#deps;
    const id = random.id();
    this.#busy.add(id);
    cleanup.defer(() => {
      this.#busy.delete(id);
      void this.#remove({ id });
    });
    return this.#placing.take(wanted.tenant, async () => {
      const host = placeVolume(wanted, hosts, stateStore, beside);
      if (!host.ok) return host;
      const { node, name: nodeName } = host.value;
      return this.#put(
        { ...wanted, id, node, nodeName, createdAtMs: clock.nowMs(), state: 'creating' },
        null,
      );
    });
  }

  async #readying(row: Volume, replaces: Volume | undefined): Promise<VolumeChange> {
    const { stateStore } = this.#deps;
    const keepsFiles =
      replaces !== undefined &&
      !REPLACEABLE.includes((await this.view(stateStore.volumes.get(replaces) ?? replaces)).status);
    return {
      volume: { ...row, state: 'ready' },
      ...(replaces && { replaces: replaces.id }),
      ...(keepsFiles && { keepsFiles }),
    };
  }

  async grow(volume: Volume, sizeBytes: number): Promise<Answer<Volume>> {
    const larger = { ...volume, sizeBytes };
    const hosts = await this.hosts(({ node }) => node === volume.node);
    const fits = placeVolume(larger, hosts, this.#deps.stateStore);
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

  async #put(
    volume: Volume,
    from: Volume['state'] | null,
    more: Partial<VolumeChange> & { readonly others?: readonly VolumeChange[] } = {},
  ): Promise<Answer<Volume>> {
    const outcome = await this.#deps.propose({
      type: 'volume-put',
      volume,
      from,
      ...more,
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
      if (volume.state === 'creating') {
        // Only a ready volume gets a mark. Its row is then from a log that `fsched recover` found incomplete.
        const [report] = await this.health.check(volume.node, [volume]);
        if (report === undefined && stateStore.member(volume.node)) return false;
        const keepsFiles = (report?.mark ?? 0) > (volume.mark ?? 0);
        const deleted = await this.#put(
          { ...volume, state: 'deleted' },
          'creating',
          keepsFiles ? { keepsFiles } : {},
        );
        if (!deleted.ok || keepsFiles) return deleted.ok;
      }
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
