/**
 * Decides who uses one volume. All its users are on this node, so no fault of the cluster can admit two versions at
 * once. Deterministic, given a clock.
 *
 * Claims are granted in order, and resident processes give way to the first that waits. Once a staged version has had
 * the volume, it keeps it until its deploy ends, so that the previous version cannot run between a migration and the
 * new server. The runs of a replaced version are refused, so that the master can give them to the newest one.
 */
import type { Cancel, Clock } from '../../base/lib/ports.ts';
import type { VolumeUser } from '../process/volumes.ts';

export const REVIEW_MS = 50;

/** `unknown` is a version that is deleted, or that this node has not heard of yet. */
export type Standing = 'staged' | 'newest' | 'replaced' | 'unknown';

export interface Claim {
  /** Null for work of the node, which needs the volume to itself. */
  readonly taskId: string | null;
  /** How many such processes may use the volume together. Workers and commands have no limit, and do not count. */
  readonly instances?: number | undefined;
  /** Absent if the holder ends by itself. */
  readonly user?: VolumeUser | undefined;
  /** See `RunSpec.mayUseReplaced`. */
  readonly mayUseReplaced?: boolean | undefined;
}

export interface AccessQueueDependencies {
  readonly standingOf: (taskId: string) => Standing;
  readonly clock: Clock;
}

export class AccessQueue {
  readonly #deps: AccessQueueDependencies;
  readonly #holders = new Set<Claim>();
  readonly #waiting = new Map<Claim, (isGranted: boolean) => void>();
  #reservedFor: string | null = null;
  #timer: Cancel | null = null;

  constructor(dependencies: AccessQueueDependencies) {
    this.#deps = dependencies;
  }

  /** Resolves with the function that releases the volume, or with null if the claim is refused or `signal` aborts. */
  take(claim: Claim, signal: AbortSignal): Promise<Cancel | null> {
    const { promise, resolve } = Promise.withResolvers<Cancel | null>();
    const leave = (): void => {
      this.#waiting.delete(claim);
      this.#holders.delete(claim);
      resolve(null);
      this.#review();
    };
    if (signal.aborted) return Promise.resolve(null);
    signal.addEventListener('abort', leave, { once: true });
    this.#waiting.set(claim, (isGranted) => {
      this.#waiting.delete(claim);
      signal.removeEventListener('abort', leave);
      resolve(isGranted ? leave : null);
    });
    this.#review();
    return promise;
  }

  #review(): void {
    if (!this.#isStaged(this.#reservedFor)) this.#reservedFor = null;
    let mayPass: ((claim: Claim) => boolean) | null = null;
    for (const [claim, answer] of this.#waiting) {
      if (!this.#isEligible(claim)) continue;
      if (this.#isRefused(claim)) {
        answer(false);
        continue;
      }
      const rivals = this.#rivalsOf(claim);
      if (rivals.length > 0) mayPass ??= this.#makeRoom(claim, rivals);
      if (rivals.length > 0 || mayPass?.(claim) === false) continue;
      if (this.#isStaged(claim.taskId)) this.#reservedFor = claim.taskId;
      this.#holders.add(claim);
      answer(true);
    }
    for (const { user } of this.#holders) user?.setShared(this.#holders.size > 1);
    this.#timer?.();
    this.#timer = this.#waiting.size === 0 ? null : this.#deps.clock.after(REVIEW_MS, () => this.#review());
  }

  #isStaged(taskId: string | null): boolean {
    return taskId !== null && this.#deps.standingOf(taskId) === 'staged';
  }

  #isEligible({ taskId, user }: Claim): boolean {
    if (this.#reservedFor !== null) return taskId === this.#reservedFor;
    const standing = taskId && this.#deps.standingOf(taskId);
    return standing === 'replaced' ? user?.hasRun !== false : standing !== 'unknown';
  }

  #isRefused({ taskId, mayUseReplaced }: Claim): boolean {
    return taskId !== null && !mayUseReplaced && this.#deps.standingOf(taskId) === 'replaced';
  }

  #rivalsOf({ taskId, instances = Number.POSITIVE_INFINITY }: Claim): Claim[] {
    const holders = [...this.#holders];
    if (taskId === null || holders.some((each) => each.taskId !== taskId)) return holders;
    const counted = holders.filter((each) => each.instances !== undefined);
    if (counted.length < instances) return [];
    const resident = counted.find(({ user }) => user !== undefined);
    return resident ? [resident] : counted;
  }

  /** Stops the rivals once all of them can stop. Returns which later claims would not delay this one. */
  #makeRoom({ taskId }: Claim, rivals: readonly Claim[]): (later: Claim) => boolean {
    const users = rivals.flatMap(({ user }) => user ?? []);
    const awaitsRun = users.length < rivals.length;
    if (!awaitsRun) {
      const isUrgent = taskId === null || this.#isStaged(taskId);
      const due = isUrgent || !users.some(({ isStarting }) => isStarting) ? users : [];
      for (const user of due) user.noteWanted();
      if (!due.some(({ hasRun }) => hasRun)) for (const user of due) user.giveWay();
    }
    return (later) =>
      later.taskId === taskId ? later.instances === undefined : awaitsRun && later.user !== undefined;
  }
}
