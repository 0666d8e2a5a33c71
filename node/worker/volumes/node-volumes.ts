/** Gives this node's volumes to the processes that may use them. */
import { VERSION_REPLACED } from '../../../protocols/schema/attempt.ts';
import { fail, messageOf, succeed } from '../../../protocols/schema/outcome.ts';
import { DEFAULT_TENANT } from '../../../protocols/schema/tenant.ts';
import type { Volume } from '../../../protocols/schema/volume.ts';
import { KeyedMutex } from '../../base/lib/mutex.ts';
import { pause } from '../../base/lib/pause.ts';
import type { AcquireVolume } from '../process/volumes.ts';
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
  readonly store: Pick<VolumeStore, 'open' | 'initialize'>;
  readonly named: (name: Name) => Volume | undefined;
  readonly runTool: RunTool;
  readonly whileFrozen: WhileFrozen;
}

/** A process that has a volume. */
interface Writer {
  readonly key: string;
  /** Null until its program runs. */
  pid: number | null;
}

const keyOf = ({ tenant, name }: Name): string => `${tenant} ${name}`;

export class NodeVolumes {
  readonly #deps: NodeVolumesDependencies;
  /** By name, because an import replaces the storage while processes wait. */
  readonly #queues = new Map<string, AccessQueue>();
  readonly #seeding = new KeyedMutex<string>();
  readonly #writers = new Set<Writer>();
  /** A freeze holds this, so that no process becomes a writer meanwhile. */
  readonly #freezing = new KeyedMutex<string>();

  constructor(dependencies: NodeVolumesDependencies) {
    this.#deps = dependencies;
  }

  readonly acquire: AcquireVolume = async ({ name, workload: { taskId, policy, job }, user, seed, kill }) => {
    const { self, store, named, runTool, clock } = this.#deps;
    const wanted = { tenant: policy.tenant?.name ?? DEFAULT_TENANT, name };
    const instances =
      job.kind === 'worker' || job.kind === 'command' ? undefined : policy.scaling.maxInstances;
    const mayUseReplaced = job.kind === 'command' && job.mayUseReplaced;
    const leaveQueue = await this.#queueOf(wanted).take({ taskId, instances, user, mayUseReplaced }, kill);
    if (leaveQueue === null && !kill.aborted) return fail(VERSION_REPLACED);
    if (leaveQueue === null) return fail(`it was stopped while it waited for the volume ${name}`);
    const writer: Writer = { key: keyOf(wanted), pid: null };
    await this.#freezing.take(writer.key, async () => this.#writers.add(writer));
    const leave = (): void => {
      this.#writers.delete(writer);
      leaveQueue();
    };
    try {
      for (let ms = 0; ms < STATE_LAG_MS && named(wanted)?.node !== self; ms += REVIEW_MS)
        await pause(clock, REVIEW_MS, kill);
      const volume = named(wanted);
      if (volume?.node !== self)
        throw new Error(volume ? `it is on node ${volume.nodeName}` : 'it was deleted');
      const storage = await store.open(volume);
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
        writer.pid = pid;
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

  /** Freezes the volume's users, and makes new ones wait, until `work` has ended. See `WhileFrozen`. */
  whileFrozen(volume: Name, signal: AbortSignal, work: () => Promise<void>): Promise<void> {
    const { whileFrozen, clock } = this.#deps;
    const key = keyOf(volume);
    const pids = (): (number | null)[] =>
      [...this.#writers].filter((each) => each.key === key).map(({ pid }) => pid);
    return this.#freezing.take(key, async () => {
      for (let ms = 0; pids().includes(null); ms += REVIEW_MS) {
        if (ms >= START_WAIT_MS) throw new Error('a process of its function was still starting');
        await pause(clock, REVIEW_MS, signal);
      }
      return whileFrozen(
        pids().filter((pid) => pid !== null),
        work,
      );
    });
  }

  #queueOf(name: Name): AccessQueue {
    const queue = this.#queues.get(keyOf(name)) ?? new AccessQueue(this.#deps);
    this.#queues.set(keyOf(name), queue);
    return queue;
  }
}
