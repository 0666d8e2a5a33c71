/** Manages the exclusive leases that provide the cache guarantees of functions. */
import type { Accounts } from '../partitions/accounts.ts';
import type { HeldLease } from '../partitions/held-lease.ts';
import type { Mount } from '../partitions/mount.ts';
import type { PartitionRequest } from '../partitions/types.ts';
import type { ClassRequest } from './types.ts';

export interface GuaranteeHolder {
  readonly request: ClassRequest;
  readonly isClosed: boolean;
  lease: HeldLease | null;
}

interface GuaranteesDependencies {
  readonly accounts: Accounts;
  readonly newLease: (request: PartitionRequest) => HeldLease;
  readonly onChange?: () => void;
}

export class Guarantees {
  readonly #deps: GuaranteesDependencies;

  constructor(dependencies: GuaranteesDependencies) {
    this.#deps = dependencies;
  }

  /**
   * Acquires, repairs or resizes the partition that holds a function's guaranteed cache ways. Returns null if the
   * function wants no partition or cannot have a partition now. A partition that is no longer wanted stays until
   * `release`, so that the function's processes can leave first.
   */
  async hold(mount: Mount, holder: GuaranteeHolder): Promise<HeldLease | null> {
    const request = requestOf(holder);
    if (request === null) return null;
    const { lease } = holder;
    if (lease === null || !mount.has(lease) || lease.enforcement === 'unenforced') {
      await this.release(mount, holder);
      return this.#acquire(mount, holder, request);
    }
    const { runId, ways } = lease;
    lease.runId = request.runId;
    await mount.resize(lease, request.ways);
    if (lease.runId !== runId || lease.ways !== ways) this.#deps.onChange?.();
    return lease;
  }

  async release(mount: Mount, holder: GuaranteeHolder): Promise<void> {
    const { lease } = holder;
    if (lease === null) return;
    lease.released = true;
    this.#deps.accounts.leases.delete(lease);
    try {
      await mount.release(lease);
    } finally {
      // If the release failed, a maintenance round retries it, as for the lease of a run.
      holder.lease = null;
      this.#deps.onChange?.();
    }
  }

  /**
   * Counts a function's guaranteed cache ways as allocated without enforcing them. Used when resctrl is unavailable.
   */
  count(holder: GuaranteeHolder, reason: string): void {
    const { accounts, newLease, onChange } = this.#deps;
    const request = requestOf(holder);
    const { lease: before } = holder;
    if (before?.runId === request?.runId && before?.ways === request?.ways) return;
    if (before !== null) accounts.leases.delete(before);
    const lease = request && newLease(request);
    const isCounted =
      lease !== null && (accounts.refuse(lease, null) ?? accounts.count(lease, reason, null)) === null;
    holder.lease = isCounted ? lease : null;
    onChange?.();
  }

  async #acquire(
    mount: Mount,
    holder: GuaranteeHolder,
    request: PartitionRequest,
  ): Promise<HeldLease | null> {
    const { accounts, newLease, onChange } = this.#deps;
    const lease = newLease(request);
    await mount.refresh();
    // The allocator does not know about unenforced leases, so check the capacity here as well.
    if (accounts.counted(mount).length > 0 && accounts.refuseFull(lease, [], mount) !== null) return null;
    // Set the lease before allocating, so that the root group keeps these ways until the processes have moved.
    holder.lease = lease;
    try {
      await mount.allocate(lease, null);
    } finally {
      if (mount.has(lease)) accounts.leases.add(lease);
      else holder.lease = null;
    }
    if (holder.lease !== null) onChange?.();
    return holder.lease;
  }
}

function requestOf({ request: { domain, guarantee }, isClosed }: GuaranteeHolder): PartitionRequest | null {
  if (guarantee === null || isClosed) return null;
  return { runId: guarantee.id, attempt: 1, domain, ways: guarantee.ways, sensitive: true, exclusive: true };
}
