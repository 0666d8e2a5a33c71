/** What the cache classes ask of the resctrl mount. `Mount` and `MountMonitor` of the partitions implement it. */

import type { ClassGroup } from './class-groups.ts';
import type { BestEffortClass } from './plan.ts';
import type { LeasedWays, UnownedWays } from './unowned-ways.ts';

export interface ClassMount {
  readonly unowned: UnownedWays;
  readonly leases: readonly LeasedWays[];
  classGroup(which: BestEffortClass): Promise<ClassGroup | null>;
  guaranteedGroup(
    key: string,
    calledKeys: (() => ReadonlySet<string | null>) | null,
  ): Promise<ClassGroup | null>;
  forget(pid: number): void;
  rebalance(domain: number): Promise<void>;
  refit(): Promise<void>;
}

export interface MountAccess {
  /** Null while resctrl is unavailable. */
  readonly mount: ClassMount | null;
  /** Runs `work` with exclusive access to the mount, or `otherwise` if that fails. */
  alone(work: (mount: ClassMount) => Promise<void>): Promise<void>;
  alone<T>(work: (mount: ClassMount) => Promise<T>, otherwise: (reason: string) => T): Promise<T>;
}
