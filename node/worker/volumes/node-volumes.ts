/** Gives this node's volumes to the processes that may use them. */
import { fail, messageOf, succeed } from '../../../protocols/schema/outcome.ts';
import { DEFAULT_TENANT } from '../../../protocols/schema/tenant.ts';
import type { Volume } from '../../../protocols/schema/volume.ts';
import { KeyedMutex } from '../../base/lib/mutex.ts';
import { pause } from '../../base/lib/pause.ts';
import type { AcquireVolume } from '../process/volumes.ts';
import { AccessQueue, type AccessQueueDependencies, REVIEW_MS } from './access-queue.ts';
import type { RunTool } from './tools.ts';
import type { VolumeStore } from './volume-store.ts';

/** A dispatch can arrive before the log entry that gives this node the volume. */
export const STATE_LAG_MS = 2000;

type Name = Pick<Volume, 'tenant' | 'name'>;

export interface NodeVolumesDependencies extends AccessQueueDependencies {
  readonly self: string;
  readonly store: Pick<VolumeStore, 'open' | 'initialize'>;
  readonly named: (name: Name) => Volume | undefined;
  readonly runTool: RunTool;
}

const keyOf = ({ tenant, name }: Name): string => `${tenant} ${name}`;

export class NodeVolumes {
  readonly #deps: NodeVolumesDependencies;
  /** By name, because an import replaces the storage while processes wait. */
  readonly #queues = new Map<string, AccessQueue>();
  readonly #seeding = new KeyedMutex<string>();

  constructor(dependencies: NodeVolumesDependencies) {
    this.#deps = dependencies;
  }

  readonly acquire: AcquireVolume = async ({ name, workload: { taskId, policy, job }, user, seed, kill }) => {
    const { self, store, named, runTool, clock } = this.#deps;
    const wanted = { tenant: policy.tenant?.name ?? DEFAULT_TENANT, name };
    const instances =
      job.kind === 'worker' || job.kind === 'command' ? undefined : policy.scaling.maxInstances;
    const leave = await this.#queueOf(wanted).take({ taskId, instances, user }, kill);
    if (leave === null) return fail(`it was stopped while it waited for the volume ${name}`);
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
      return succeed({ ...watched, source, sizeBytes: volume.sizeBytes, release });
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

  #queueOf(name: Name): AccessQueue {
    const queue = this.#queues.get(keyOf(name)) ?? new AccessQueue(this.#deps);
    this.#queues.set(keyOf(name), queue);
    return queue;
  }
}
