/**
 * A wall clock that does not follow a step of the system clock until the step is confirmed: it has lasted, or a
 * majority of the members has the same time. Until then the clock counts on from the time before the step.
 *
 * The reference is the machine's uptime, which nobody can set and which includes suspension. An anchor ties the time
 * to the uptime, so a daemon that restarts during a step still knows the time. After a reboot, the anchor is only a
 * lower bound, because the machine may have been off for any length of time. The clock then follows the system clock
 * forwards, but `certainMs` stays behind until the time is confirmed.
 */
import type { Cancel, Clock } from './ports.ts';

/** Smaller changes of the system clock are followed at once. */
export const STEP_MS = 60_000;
/** A step that has lasted this long is a correction. */
export const CONFIRM_MS = 300_000;
/** The system clock is compared with the monotonic clock once it has advanced this far, or has gone back. */
const CHECK_MS = 1_000;
/** Readings of different clocks may disagree by this much. */
const NOISE_MS = 100;

export interface Anchor {
  readonly bootId: string;
  readonly uptimeMs: number;
  /** The time at that uptime. */
  readonly atMs: number;
  /** Whether the true time may have been later. */
  readonly isLowerBound: boolean;
}

export interface MemberTimes {
  /** The size of the cluster, including this node. */
  readonly members: number;
  /** The present time of each other member that reports one. */
  readonly timesMs: readonly number[];
}

export interface GuardedClockDependencies {
  readonly system: Clock;
  readonly bootId: string;
  /** Milliseconds since the boot, including suspension. */
  readonly uptimeMs: () => number;
}

export class GuardedClock implements Clock {
  /** Replaced once the cluster state exists. It must not read this clock's wall time. */
  memberTimes: () => MemberTimes = () => ({ members: 1, timesMs: [] });
  readonly #deps: GuardedClockDependencies;
  readonly #system: Clock;
  /** The uptime minus the monotonic time. It grows while the machine is suspended. */
  #uptimeOffsetMs: number;
  /** When the machine booted, by the accepted time and by the system clock. A step changes only the second. */
  #bootMs: number;
  #systemBootMs: number;
  #isLowerBound = false;
  /** The uptime at the system clock's last step, or at the start. */
  #steadySinceMs: number;
  #checkedAtMs = 0;
  #ignoredMs = 0;

  /** @param anchor the last anchor of this node. Without one, the system clock is trusted. */
  constructor(anchor: Anchor | null, dependencies: GuardedClockDependencies) {
    const { system, bootId } = dependencies;
    const uptimeMs = dependencies.uptimeMs();
    this.#deps = dependencies;
    this.#system = system;
    this.#uptimeOffsetMs = uptimeMs - system.monotonicMs();
    this.#steadySinceMs = uptimeMs;
    this.#systemBootMs = system.nowMs() - uptimeMs;
    this.#bootMs = this.#systemBootMs;
    if (anchor !== null) {
      const isSameBoot = bootId !== '' && anchor.bootId === bootId && anchor.uptimeMs <= uptimeMs + CHECK_MS;
      this.#bootMs = anchor.atMs - (isSameBoot ? anchor.uptimeMs : uptimeMs);
      this.#isLowerBound = anchor.isLowerBound || !isSameBoot;
    }
    this.#check(system.nowMs());
  }

  nowMs(): number {
    const systemMs = this.#system.nowMs();
    const sinceMs = systemMs - this.#checkedAtMs;
    if (sinceMs < 0 || sinceMs >= CHECK_MS) this.#check(systemMs);
    return systemMs - this.#ignoredMs;
  }

  systemMs(): number {
    return this.#system.nowMs();
  }

  /** Even a lasting step does not move this time far beyond the time of a majority of the members. */
  certainMs(): number {
    const nowMs = this.nowMs();
    const { members, timesMs } = this.memberTimes();
    const majorityMs = timesMs.toSorted((a, b) => a - b)[Math.floor(members / 2)] ?? nowMs;
    const ownMs = this.#isLowerBound ? this.#bootMs + this.#uptimeMs() : nowMs;
    return Math.round(Math.min(nowMs, ownMs, majorityMs + STEP_MS));
  }

  /** The step that is being ignored, which is positive if the system clock is ahead. Null if there is none. */
  ignoredStep(): { readonly byMs: number; readonly confirmedInMs: number } | null {
    this.nowMs();
    if (this.#ignoredMs === 0) return null;
    return { byMs: this.#ignoredMs, confirmedInMs: this.#steadySinceMs + CONFIRM_MS - this.#uptimeMs() };
  }

  anchor(): Anchor {
    this.nowMs();
    const uptimeMs = Math.round(this.#uptimeMs());
    const atMs = Math.round(this.#bootMs + uptimeMs);
    return { bootId: this.#deps.bootId, uptimeMs, atMs, isLowerBound: this.#isLowerBound };
  }

  monotonicMs(): number {
    return this.#system.monotonicMs();
  }

  after(delayMs: number, task: () => void): Cancel {
    return this.#system.after(delayMs, task);
  }

  soon(task: () => void): void {
    this.#system.soon(task);
  }

  every(periodMs: number, task: () => void): Cancel {
    return this.#system.every(periodMs, task);
  }

  #uptimeMs(): number {
    return this.#system.monotonicMs() + this.#uptimeOffsetMs;
  }

  #check(systemMs: number): void {
    this.#checkedAtMs = systemMs;
    // The monotonic clock stops during a suspension, so only the uptime tells a suspension from a step.
    if (Math.abs(systemMs - this.#uptimeMs() - this.#systemBootMs) > NOISE_MS)
      this.#uptimeOffsetMs = this.#deps.uptimeMs() - this.#system.monotonicMs();
    const uptimeMs = this.#uptimeMs();
    const systemBootMs = systemMs - uptimeMs;
    if (Math.abs(systemBootMs - this.#systemBootMs) > STEP_MS) this.#steadySinceMs = uptimeMs;
    this.#systemBootMs = systemBootMs;

    const isStep = Math.abs(systemBootMs - this.#bootMs) > STEP_MS;
    const isConfirmed =
      (isStep || this.#isLowerBound) &&
      (uptimeMs - this.#steadySinceMs >= CONFIRM_MS || this.#hasMajority(systemMs));
    if (isConfirmed) this.#isLowerBound = false;
    if (isConfirmed || !isStep) this.#bootMs = systemBootMs;

    const aheadMs = Math.round(systemBootMs - this.#bootMs);
    if (aheadMs === 0 || (aheadMs > 0 && this.#isLowerBound)) this.#ignoredMs = 0;
    // The two clocks are not read at the same instant, and that noise must not make the time go back.
    else if (Math.abs(aheadMs - this.#ignoredMs) > NOISE_MS) this.#ignoredMs = aheadMs;
  }

  /** Members report their guarded time, so a step that hits all of them at once does not confirm itself. */
  #hasMajority(systemMs: number): boolean {
    const { members, timesMs } = this.memberTimes();
    const agreeing = timesMs.filter((timeMs) => Math.abs(timeMs - systemMs) <= STEP_MS).length;
    return agreeing > 0 && agreeing + 1 > members / 2;
  }
}
