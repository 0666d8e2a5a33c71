/**
 * Finds the resctrl mount, owns this node's state in the mount, and reports when the mount is lost. A mount in which
 * other programs leave no room for any partition counts as lost too, so the node then works as one without resctrl.
 *
 * The only lock is the filesystem's `ResctrlLock`. Operations take the lock through `alone`, so each operation sees the
 * mount as the previous operation left it. Accounting for leases that are not enforced is synchronous and needs no lock.
 */

import { messageOf } from '../../../protocols/schema/outcome.ts';
import { isAbsent, survey, whyNoPartitions } from '../groups/survey.ts';
import { readIfThere } from '../resctrl/port.ts';
import { readResctrlTopology } from '../resctrl/resctrl-topology.ts';
import type { Topology } from '../types.ts';
import { Mount, type MountParts } from './mount.ts';
import { redistribute } from './rebalance.ts';

export interface MountMonitorOptions extends Pick<MountParts, 'reserveWays' | 'limits' | 'runBandwidth'> {
  readonly emulated: boolean;
}

export interface MountMonitorDependencies
  extends Pick<MountParts, 'fs' | 'logger' | 'names' | 'functions' | 'note' | 'threadsOf' | 'listFamilies'> {
  readonly topology: Topology;
  /** Called when allocated or free cache ways have changed. */
  readonly onChange?: () => void;
}

type Phase =
  | { readonly name: 'new' | 'lost' | 'stopped'; readonly reason: string; readonly isCrowdedOut?: boolean }
  | { readonly name: 'holding'; readonly mount: Mount };

export class MountMonitor {
  readonly #options: MountMonitorOptions;
  readonly #dependencies: MountMonitorDependencies;
  #phase: Phase = { name: 'new', reason: 'the node has not started' };

  constructor(options: MountMonitorOptions, dependencies: MountMonitorDependencies) {
    this.#options = options;
    this.#dependencies = dependencies;
  }

  get state(): Phase['name'] {
    return this.#phase.name;
  }

  /** The resctrl mount, or null while resctrl is not in use. */
  get mount(): Mount | null {
    return this.#phase.name === 'holding' ? this.#phase.mount : null;
  }

  /** Why resctrl is not in use. */
  get reason(): string {
    return this.#phase.name === 'holding' ? '' : this.#phase.reason;
  }

  /** Whether resctrl is mounted, but other programs leave this node nothing to partition. */
  get isCrowdedOut(): boolean {
    return this.#phase.name === 'lost' && this.#phase.isCrowdedOut === true;
  }

  /** Gives the mount up if its latest survey leaves no room for a partition. Call this inside `alone`. */
  async leaveIfCrowdedOut(mount: Mount): Promise<boolean> {
    const reason = whyNoPartitions(mount.seen, mount.parts);
    if (reason === null) return false;
    const { leases } = mount;
    await mount.close();
    this.#lose(leases, reason, true);
    return true;
  }

  /** Stops allocating. Call this after all leases have been released. */
  stop(): void {
    this.#phase = { name: 'stopped', reason: 'the node stopped' };
    this.#dependencies.functions.onMasks();
  }

  alone(work: (mount: Mount) => Promise<void>): Promise<void>;
  alone<T>(work: (mount: Mount) => Promise<T>, otherwise: (reason: string) => T): Promise<T>;
  /**
   * Runs `work` with exclusive access to the mount. `otherwise` runs instead if resctrl is not mounted, if another
   * program does not release the lock, or if the kernel returns an unexpected error.
   */
  async alone<T>(
    work: (mount: Mount) => Promise<T>,
    otherwise: (reason: string) => T | undefined = () => undefined,
  ): Promise<T | undefined> {
    const { fs, logger } = this.#dependencies;
    if (this.#phase.name !== 'holding') return otherwise(this.#phase.reason);
    const done: { value?: T | undefined } = {};
    const turn = async () => {
      if (this.#phase.name !== 'holding') return otherwise(this.#phase.reason);
      const { mount } = this.#phase;
      try {
        return await work(mount);
      } catch (error) {
        return otherwise(await this.#refused(mount, error));
      }
    };
    try {
      await fs.locked<void>(
        async () => {
          done.value = await turn();
        },
        (cause) => {
          logger.warn({ err: cause }, 'resctrl could not be locked');
          done.value = otherwise(messageOf(cause));
        },
      );
    } catch (error) {
      // The work has completed. The next maintenance round detects concurrent changes by other programs.
      logger.warn({ err: error }, 'the lock of resctrl was lost');
    }
    return done.value;
  }

  /** Handles an error from an operation, and returns the reason to report. */
  async #refused(mount: Mount, error: unknown): Promise<string> {
    const { fs, logger } = this.#dependencies;
    const isGone = isAbsent(error) && (await readIfThere(fs, 'schemata').catch(() => null)) === null;
    if (isGone) return this.#lose(mount.leases, 'resctrl was unmounted');
    logger.warn({ err: error }, 'resctrl refused');
    return messageOf(error);
  }

  #lose(leases: Mount['leases'], reason: string, isCrowdedOut = false): string {
    this.#phase = { name: 'lost', reason, isCrowdedOut };
    for (const lease of leases) lease.lose(reason);
    this.#dependencies.functions.onMasks();
    this.#dependencies.logger.error({ reason }, 'cache partitions are no longer enforced');
    this.#dependencies.onChange?.();
    return reason;
  }

  /** Tries to open the mount. A missing mount is not an error, because resctrl may be mounted later. */
  async open(): Promise<void> {
    const { fs, logger, topology, names, threadsOf, listFamilies, note, functions } = this.#dependencies;
    const { reserveWays, limits, runBandwidth, emulated } = this.#options;
    try {
      // Check for the mount before taking the lock, which is more expensive. A node may poll here indefinitely.
      if ((await readIfThere(fs, 'schemata')) === null)
        return this.#markUnavailable('resctrl is not mounted');
      await fs.locked(async () => {
        const read = await readResctrlTopology(fs, topology);
        if (!read.ok) return this.#markUnavailable(read.error.message);
        const { ways } = read.value;
        if (topology.domains.some((domain) => domain.ways < ways))
          return this.#markUnavailable(
            `resctrl has ${ways} ways, more than this node detected at startup: restart it`,
          );
        const parts = { fs, logger, topology: read.value, names, limits, reserveWays };
        const crowded = whyNoPartitions(await survey(fs, read.value, names), parts);
        // Opening removes what a crash has left, which is needed only once.
        if (crowded !== null && this.isCrowdedOut) return this.#markUnavailable(crowded, true);
        const mount = await Mount.open({
          ...parts,
          note,
          runBandwidth,
          functions,
          threadsOf,
          listFamilies,
          redistribute,
        });
        if (crowded !== null) return this.#markUnavailable(crowded, true);
        this.#phase = { name: 'holding', mount };
        const fields = { domains: read.value.domains.length, ways };
        logger.info(fields, `cache partitions are ${emulated ? 'emulated' : 'enforced'}`);
        this.#dependencies.onChange?.();
      });
    } catch (error) {
      this.#markUnavailable(messageOf(error));
    }
  }

  #markUnavailable(reason: string, isCrowdedOut = false): void {
    const { logger } = this.#dependencies;
    const known = this.#phase.name === 'lost' && this.#phase.reason === reason;
    if (this.#phase.name === 'new') logger.error({ reason }, 'cache partitions are not enforced');
    else if (!known) logger.debug({ reason }, 'cache partitions are still not enforced');
    this.#phase = { name: 'lost', reason, isCrowdedOut };
  }
}
