/**
 * Suspends a resident process and its descendants: with the cgroup freezer if there is one, and otherwise with
 * SIGSTOP.
 */

import { writeFileSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import { sum } from '../../../../protocols/schema/statistics.ts';
import { backOff } from '../../../base/lib/back-off.ts';
import { onGrid } from '../../../base/lib/grid.ts';
import { orNull } from '../../../base/lib/or-null.ts';
import { pause } from '../../../base/lib/pause.ts';
import type { Clock } from '../../../base/lib/ports.ts';
import { Signal } from '../../../base/lib/signal.ts';
import type { Frozen } from '../../process/process-port.ts';
import { readMemoryBytes, readProportionalMemory, readTreeMemory } from '../../quota/memory-usage.ts';
import { readCpuUsage } from './usage.ts';

/** The limit on rounds of SIGSTOP. A child that is forked during one round is stopped in the next. */
const MAX_ROUNDS = 8;
/**
 * The interval between checks that a stopped process is not running. It grows, because a node may have hundreds of
 * idle processes. After the first check, the checks of all processes fall on multiples of `firstMs`.
 */
const CHECK_DELAY = { firstMs: 2000, longestMs: 16_000 };
/**
 * A check looks for new children only if the CPU time or page faults of the known processes have changed, and at every
 * check of this number, because walking the threads of hundreds of processes would delay calls.
 */
const WALK_EVERY = 8;
/**
 * The CPU time that a stopped process may still show: threads take a moment to stop, and the kernel counts in ticks.
 */
const TOLERANCE_NS = 100e6;

interface FreezerDependencies {
  readonly members: () => Promise<readonly number[]>;
  /** Freezes or thaws the cgroup. Returns false if there is no cgroup freezer. */
  readonly setFrozen: (isFrozen: boolean) => boolean;
  /**
   * Called if the process runs although it was stopped. A process can resume itself with a timer that sends SIGCONT.
   */
  readonly onEscape: () => void;
  readonly clock: Clock;
}

const cpuNs = (usages: readonly ReturnType<typeof readCpuUsage>[]): number =>
  sum(usages.map((usage) => (usage ? usage.userNs + usage.systemNs : 0)));

export function thaw(frozen: Frozen): void {
  if ('pids' in frozen) for (const pid of frozen.pids) orNull(() => process.kill(pid, 'SIGCONT'));
  else orNull(() => writeFileSync(frozen.freezeFile, '0', { flag: 'r+' }));
}

export class Freezer {
  memoryBytes = 0;
  /** Whether the process has been frozen for at least one check interval. */
  isIdle = false;
  /** Whether all of its processes have been told to stop. */
  isFrozen = false;
  /** Raised when a frozen process is thawed. */
  readonly woken = new Signal();
  readonly #deps: FreezerDependencies;
  readonly #stopped = new Set<number>();
  #frozen: AbortController | null = null;

  constructor(dependencies: FreezerDependencies) {
    this.#deps = dependencies;
  }

  /** @param onFrozen gets the processes that a signal has stopped */
  freeze(onFrozen?: (pids: readonly number[]) => void): void {
    if (this.#frozen !== null) return;
    this.#frozen = new AbortController();
    void this.#keepFrozen(this.#frozen.signal, onFrozen);
  }

  thaw(): void {
    if (this.#frozen === null) return;
    this.#deps.setFrozen(false);
    thaw({ pids: [...this.#stopped] });
    this.forget();
  }

  /** Resets the state without sending a signal, because the pids of exited processes may be reused. */
  forget(): void {
    this.#frozen?.abort(null);
    this.#frozen = null;
    this.#stopped.clear();
    if (!this.isFrozen) return;
    this.isFrozen = false;
    this.isIdle = false;
    this.woken.raise();
  }

  async #keepFrozen(thawed: AbortSignal, onFrozen?: (pids: readonly number[]) => void): Promise<void> {
    const { members, setFrozen, onEscape, clock } = this.#deps;
    const hasCgroup = setFrozen(true);
    const pids = hasCgroup ? await members() : await this.#stopAll(thawed);
    if (!thawed.aborted) {
      this.isFrozen = true;
      onFrozen?.([...this.#stopped]);
    }
    this.memoryBytes = sum(pids.map(readMemoryBytes));
    let usages = pids.map(readCpuUsage);
    const allowedNs = cpuNs(usages) + TOLERANCE_NS;
    let known = pids;
    let checks = 0;
    for (let round = 0; ; round++) {
      const delayMs = backOff(CHECK_DELAY, round);
      await pause(
        clock,
        round === 0 ? delayMs : onGrid(clock.monotonicMs(), delayMs, CHECK_DELAY.firstMs),
        thawed,
      );
      if (thawed.aborted) return;
      if (
        !hasCgroup &&
        (++checks % WALK_EVERY === 0 || !isDeepStrictEqual(known.map(readCpuUsage), usages))
      ) {
        known = await members();
        if (thawed.aborted) return;
        usages = known.map(readCpuUsage);
        if (cpuNs(usages) > allowedNs) break;
      }
      this.isIdle = true;
      if (round === 0 && pids.length > 1) void this.#divideSharedPages(pids, thawed);
      if (hasCgroup) return;
    }
    // After a stall, a gateway's message that it has thawed the process may be unread.
    await new Promise<void>((resolve) => clock.soon(resolve));
    if (!thawed.aborted) onEscape();
  }

  /** Forked processes share pages. Counting those once takes a walk of the page tables, which would delay a call. */
  async #divideSharedPages(pids: readonly number[], thawed: AbortSignal): Promise<void> {
    const shares = await readProportionalMemory(await readTreeMemory(pids));
    if (!thawed.aborted) this.memoryBytes = sum([...shares.values()]);
  }

  async #stopAll(thawed: AbortSignal): Promise<readonly number[]> {
    for (let round = 1; ; round++) {
      const pids = await this.#deps.members();
      const running = pids.filter((pid) => !this.#stopped.has(pid));
      if (thawed.aborted || running.length === 0 || round > MAX_ROUNDS) return pids;
      for (const pid of running) {
        this.#stopped.add(pid);
        orNull(() => process.kill(pid, 'SIGSTOP'));
      }
    }
  }
}
