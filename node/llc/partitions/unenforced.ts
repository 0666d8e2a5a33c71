/** Accounts for cache ways without enforcing them, on machines without resctrl. */
import type { CallCache } from '../../../protocols/schema/invocation.ts';
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import type { CacheUse } from '../../../protocols/schema/run.ts';
import { DEFAULT_POOL_LIMITS } from '../allocation/types.ts';
import type { ClassMember, ClassRequest } from '../classes/types.ts';
import { unenforcedCache, unenforcedMember } from '../classes/unenforced.ts';
import type { Topology } from '../types.ts';
import { Accounts } from './accounts.ts';
import { HeldLease } from './held-lease.ts';
import {
  type EnforcementStatus,
  type PartitionLease,
  type PartitionRefusal,
  type PartitionRequest,
  type Partitions,
  type PartitionsView,
  STOPPING,
} from './types.ts';

export interface UnenforcedPartitionsOptions {
  /** Why cache allocations are not enforced. The reason is recorded with every run. */
  readonly reason: string;
  /** The number of cache ways in each domain that are never allocated. @default 0 */
  readonly reserveWays?: number;
}

export interface UnenforcedPartitionsDependencies {
  readonly topology: Pick<Topology, 'domains'>;
  /** Called when allocated or free cache ways have changed. */
  readonly onChange?: () => void;
}

const newLease = (request: PartitionRequest): HeldLease =>
  new HeldLease(`${request.runId}-${request.attempt}`, request);

export class UnenforcedPartitions implements Partitions {
  readonly partitionsCalls = false;
  readonly healthWarning = null;
  readonly #reason: string;
  readonly #topology: Pick<Topology, 'domains'>;
  readonly #accounts: Accounts;
  readonly #onChange: () => void;
  #stopped = false;

  constructor(
    { reason, reserveWays = 0 }: UnenforcedPartitionsOptions,
    { topology, onChange = () => {} }: UnenforcedPartitionsDependencies,
  ) {
    this.#reason = reason;
    this.#topology = topology;
    this.#accounts = new Accounts({ topology, reserveWays, limits: DEFAULT_POOL_LIMITS });
    this.#onChange = onChange;
  }

  async start(): Promise<void> {}

  async stop(): Promise<void> {
    this.#stopped = true;
    this.#accounts.leases.clear();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  async acquire(request: PartitionRequest): Promise<Outcome<PartitionLease, PartitionRefusal>> {
    if (this.#stopped) return fail(STOPPING);
    const lease = newLease(request);
    const refusal = this.#accounts.refuse(lease, null) ?? this.#accounts.count(lease, this.#reason, null);
    if (refusal !== null) return fail(refusal);
    this.#onChange();
    return succeed(lease);
  }

  async enter(lease: PartitionLease, _pid: number): Promise<EnforcementStatus> {
    return lease.recorded;
  }

  async release(lease: PartitionLease): Promise<void> {
    if (lease instanceof HeldLease && this.#accounts.leases.delete(lease)) this.#onChange();
  }

  async observe(lease: PartitionLease): Promise<CacheUse> {
    return HeldLease.of(lease).counters.summary();
  }

  joinClass(request: ClassRequest): ClassMember {
    return unenforcedMember(request, this.#topology);
  }

  runTraffic(): ReadonlyMap<number, number> {
    return this.#accounts.traffic();
  }

  sharedWays(): null {
    return null;
  }

  sharedCache(domain: number): CallCache {
    return unenforcedCache({ domain }, this.#topology);
  }

  view(): PartitionsView {
    const domains = this.#accounts.view(null);
    if (!this.#stopped) return { state: 'counting', reason: this.#reason, domains };
    return {
      state: 'stopped',
      reason: this.#reason,
      domains: domains.map((domain) => ({ ...domain, freeWays: 0 })),
    };
  }
}
