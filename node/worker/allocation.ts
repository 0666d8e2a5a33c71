/** The cache ways and the Unix user that an attempt holds on this node. */

import type { CacheUse } from '../../protocols/schema/run.ts';
import type { Logger } from '../base/lib/ports.ts';
import type { PartitionLease, Partitions } from '../llc/partitions/types.ts';
import type { ProcessPool } from './handlers/process-pool.ts';
import type { UidLease } from './isolation/types.ts';
import type { AttemptJob, Workload } from './workload.ts';

interface AllocationRefusal {
  readonly code: 'UNKNOWN_DOMAIN' | 'STOPPING' | 'FULL';
  readonly message: string;
}

interface AllocationDependencies {
  readonly partitions: Pick<Partitions, 'acquire' | 'enter' | 'observe' | 'release'>;
  readonly executor: Pick<ProcessPool, 'allocateUser'>;
  /** Called when the number of free cache ways has changed. */
  readonly onChange: () => void;
  readonly logger: Logger;
}

export class Allocation {
  readonly #workload: Workload<AttemptJob>;
  readonly #deps: AllocationDependencies;
  #lease: PartitionLease | null = null;
  #user: UidLease | null = null;

  constructor(workload: Workload<AttemptJob>, dependencies: AllocationDependencies) {
    this.#workload = workload;
    this.#deps = dependencies;
  }

  get lease(): PartitionLease | null {
    return this.#lease;
  }

  get user(): UidLease | null {
    return this.#user;
  }

  /**
   * A function that moves a process into the attempt's cache partition. Null if the cache ways are not enforced, in
   * which case the process can start without pausing.
   */
  get enter(): ((pid: number) => Promise<void>) | null {
    const lease = this.#lease;
    if (lease === null || lease.hold === 'counted') return null;
    return async (pid) => {
      await this.#deps.partitions.enter(lease, pid);
    };
  }

  /** Acquires the attempt's cache ways. Returns null on success, or else the reason for the refusal. */
  async acquireWays(): Promise<AllocationRefusal | null> {
    const { domain, policy, job } = this.#workload;
    const acquired = await this.#deps.partitions.acquire({
      ...policy,
      domain,
      runId: job.runId,
      attempt: job.attempt,
    });
    if (!acquired.ok) {
      const { code, message } = acquired.error;
      return { code: code === 'BAD_WAYS' ? 'FULL' : code, message };
    }
    this.#lease = acquired.value;
    this.#deps.onChange();
    return null;
  }

  /** Acquires the user that the attempt runs as. Returns null on success, or else the reason for the refusal. */
  async acquireUser(): Promise<AllocationRefusal | null> {
    const { runId, attempt } = this.#workload.job;
    const allocated = await this.#deps.executor.allocateUser(runId, attempt, this.#workload);
    if (!allocated.ok) return { code: 'FULL', message: allocated.error };
    this.#user = allocated.value;
    return null;
  }

  /**
   * Reads the cache partition's counters, which remain readable after its last process exits. Returns null if no
   * counter has a value.
   */
  async cacheUse(): Promise<CacheUse | null> {
    if (this.#lease === null) return null;
    const use = await this.#deps.partitions.observe(this.#lease);
    const first = use.occupancyBytes ?? use.bandwidthBytesPerSecond ?? use.localBandwidthBytesPerSecond;
    return first === null ? null : use;
  }

  async releaseWays(): Promise<void> {
    const lease = this.#lease;
    if (lease === null) return;
    this.#lease = null;
    await this.#deps.partitions.release(lease);
    this.#deps.onChange();
  }

  /**
   * Releases the attempt's cache ways and Unix user. Never rejects.
   * @param isClean true if the user is known to have no process or directory left
   */
  async release(isClean: boolean): Promise<void> {
    try {
      await this.releaseWays();
    } catch (error) {
      this.#deps.logger.error({ err: error, runId: this.#workload.job.runId }, 'ways could not be released');
    }
    await this.#user?.release(isClean);
    this.#user = null;
  }
}
