/** Gives this node's volumes to the processes that may use them. */
import { VERSION_REPLACED } from '../../../protocols/schema/attempt.ts';
import { fail, messageOf, succeed } from '../../../protocols/schema/outcome.ts';
import { DEFAULT_TENANT } from '../../../protocols/schema/tenant.ts';
import type { Volume } from '../../../protocols/schema/volume.ts';
import { KeyedMutex } from '../../base/lib/mutex.ts';
import { pause } from '../../base/lib/pause.ts';
import type { AcquireVolume } from '../process/volumes.ts';
import type { Workload } from '../workload.ts';
import { AccessQueue, type AccessQueueDependencies, REVIEW_MS } from './access-queue.ts';
import type { WhileFrozen } from './freeze.ts';
import type { RunTool } from './tools.ts';
import type { VolumeStore } from './volume-store.ts';

/** A dispatch can arrive before the log entry that gives this node the volume. */
export const STATE_LAG_MS = 2000;
/** How long a freeze waits for processes that have the volume, but do not run yet. */
export const START_WAIT_MS = 5000;

type Name = Pick<Volume, 'tenant' | 'name'>;

export interface NodeVolumesDependencies extends AccessQueueDependencies {
  readonly self: string;
  readonly store: Pick<VolumeStore, 'open' | 'initialize' | 'readMark'>;
  readonly named: (name: Name) => Volume | undefined;
  readonly runTool: RunTool;
  readonly whileFrozen: WhileFrozen;
}

/** A process that has volumes, or is getting them one after another. */
interface Writer {
  readonly keys: Set<string>;
  readonly mounted: Volume[];
  /** The pid of its program once that runs. While it waits for a volume, it cannot write to those that it has. */
  state: 'waiting' | 'starting' | number;
}

const keyOf = ({ tenant, name }: Name): string => `${tenant} ${name}`;

export class NodeVolumes {
  readonly #deps: NodeVolumesDependencies;
  /** By name, because an import replaces the storage while processes wait. */
  readonly #queues = new Map<string, AccessQueue>();
  readonly #seeding = new KeyedMutex<string>();
  readonly #writers = new Map<Workload, Writer>();
  /** By the key of each frozen volume. No writer of that volume stops waiting before the promise resolves. */
  readonly #freezes = new Map<string, Promise<void>>();

  constructor(dependencies: NodeVolumesDependencies) {
    this.#deps = dependencies;
  }

  readonly acquire: AcquireVolume = async ({ name, workload, user, seed, kill }) => {
    const { self, store, named, runTool, clock } = this.#deps;
    const { taskId, policy, job } = workload;
    const wanted = { tenant: policy.tenant?.name ?? DEFAULT_TENANT, name };
    const instances =
      job.kind === 'worker' || job.kind === 'command' ? undefined : policy.scaling.maxInstances;
    const mayUseReplaced = job.kind === 'command' && job.mayUseReplaced;
    const writer = this.#writers.get(workload) ?? { keys: new Set(), mounted: [], state: 'waiting' };
    writer.state = 'waiting';
    const leaveQueue = await this.#queueOf(wanted).take({ taskId, instances, user, mayUseReplaced }, kill);
    if (leaveQueue === null && !kill.aborted) return fail(VERSION_REPLACED);
    if (leaveQueue === null) return fail(`it was stopped while it waited for the volume ${name}`);
    this.#writers.set(workload, writer);
    writer.keys.add(keyOf(wanted));
    await this.#whenUnfrozen([...writer.keys], () => {
      writer.state = 'starting';
    });
    const leave = (): void => {
      writer.keys.delete(keyOf(wanted));
      if (writer.keys.size === 0) this.#writers.delete(workload);
      leaveQueue();
    };
    try {
      for (let ms = 0; ms < STATE_LAG_MS && named(wanted)?.node !== self; ms += REVIEW_MS)
        await pause(clock, REVIEW_MS, kill);
      const volume = named(wanted);
      if (volume?.node !== self)
        throw new Error(volume ? `it is on node ${volume.nodeName}` : 'it was deleted');
      // A restore replaces all volumes of a function at once, perhaps between two of these calls.
      const stale = writer.mounted.find((each) => named(each)?.id !== each.id);
      if (stale !== undefined) throw new Error(`the volume ${stale.name} was replaced meanwhile`);
      writer.mounted.push(volume);
      const storage = await store.open(volume);
      // Writes to old files could not be merged with the newer ones, so one of the two would be lost.
      if ((await store.readMark(volume)) < (volume.mark ?? 0))
        throw new Error('it went back in time; see "fsched volume list"');
      const { source } = storage;
      const fill = async (): Promise<void> =>
        void (seed && (await runTool('seed', { volume, from: seed, to: source, kill })));
      await this.#seeding.take(volume.id, () => store.initialize(volume, fill, seed));
      const watched = await storage.watch(volume.sizeBytes, job.kind === 'command');
      const release = (): void => {
        watched.release();
        leave();
      };
      const started = (pid: number): void => {
        writer.state = pid;
      };
      return succeed({ ...watched, source, sizeBytes: volume.sizeBytes, started, release });
    } catch (error) {
      leave();
      return fail(`the volume ${name} cannot be mounted: ${messageOf(error)}`);
    }
  };

  /** Stops the volume's users, and makes new ones wait until `work` has ended. */
  async exclusively<T>(volume: Name, signal: AbortSignal, work: () => Promise<T>): Promise<T> {
    const leave = await this.#queueOf(volume).take({ taskId: null }, signal);
    if (leave === null) throw signal.reason;
    return work().finally(leave);
  }

  /** Freezes the users of all these volumes, and makes new ones wait, until `work` has ended. See `WhileFrozen`. */
  async whileFrozen(volumes: readonly Name[], signal: AbortSignal, work: () => Promise<void>): Promise<void> {
    const { whileFrozen, clock } = this.#deps;
    const keys = volumes.map(keyOf);
    const states = (): Writer['state'][] =>
      [...this.#writers.values()]
        .filter((writer) => keys.some((key) => writer.keys.has(key)))
        .map(({ state }) => state);
    const ended = Promise.withResolvers<void>();
    await this.#whenUnfrozen(keys, () => {
      for (const key of keys) this.#freezes.set(key, ended.promise);
    });
    try {
      for (let ms = 0; states().includes('starting'); ms += REVIEW_MS) {
        if (ms >= START_WAIT_MS) throw new Error('a process of its function was still starting');
        await pause(clock, REVIEW_MS, signal);
      }
      await whileFrozen(
        states().filter((state) => typeof state === 'number'),
        work,
      );
    } finally {
      for (const key of keys) this.#freezes.delete(key);
      ended.resolve();
    }
  }

  /** Calls `enter` at a moment when none of the volumes is frozen. It holds none while it waits for another. */
  async #whenUnfrozen(keys: readonly string[], enter: () => void): Promise<void> {
    while (keys.some((key) => this.#freezes.has(key)))
      await Promise.all(keys.map((key) => this.#freezes.get(key)));
    enter();
  }

  #queueOf(name: Name): AccessQueue {
    const queue = this.#queues.get(keyOf(name)) ?? new AccessQueue(this.#deps);
    this.#queues.set(keyOf(name), queue);
    return queue;
  }
}
