/**
 * Enforces memory limits by sampling: on nodes without cgroups, and for programs with pages in swap, which a cgroup's
 * limit does not count. Resource limits cannot do this: RLIMIT_DATA and RLIMIT_AS count untouched memory such as thread
 * stacks, and apply to each process separately.
 */

import { sum } from '../../../protocols/schema/statistics.ts';
import type { Clock } from '../../base/lib/ports.ts';
import type { Signal } from '../../base/lib/signal.ts';
import { scanMembers, subreaperOf } from '../quota/members.ts';
import { readProportionalMemory, readTreeMemory } from '../quota/memory-usage.ts';

export interface WatchedProgram {
  /** A name that is unique among running programs. */
  readonly name: string;
  readonly pid: number;
  /** The program's uid, or null if other runs share that user. */
  readonly uid: number | null;
  readonly limitBytes: number;
  /** Present for a resident process. While it is idle, it is frozen, so that its memory cannot grow. */
  readonly resident?: { readonly isIdle: () => boolean; readonly woken: Pick<Signal, 'on'> } | undefined;
  /** Reads the memory of the program's cgroup. Without it, the program's processes are read. */
  readonly readBytes?: (() => number) | undefined;
  readonly onExceeded: () => void;
}

/** The next sample is due when a program that allocates at this rate would reach its limit. */
const BYTES_PER_MS = 4 * 1024 ** 2;
const MIN_INTERVAL_MS = 25;
/** A process is sampled this soon after it was idle, because it may have grown between its last sample and its freeze. */
const WOKEN_INTERVAL_MS = 100;
/** The longest delay that is accepted to save work, when a sample is due earlier. */
const MAX_FLOOR_MS = 1000;
const MAX_INTERVAL_MS = 5000;
/** How often the whole process table is searched, while a program has no subreaper. */
const SCAN_INTERVAL_MS = 2000;

export class MemoryWatch {
  readonly #clock: Clock;
  readonly #programs = new Set<WatchedProgram>();
  #scanned: ReadonlyMap<string, readonly number[]> = new Map();
  #scannedAtMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Returns a function that stops watching. */
  watch(program: WatchedProgram): () => void {
    const clock = this.#clock;
    let previous: ReadonlyMap<number, number> = new Map();
    const schedule = (usedBytes: number, costMs: number): (() => void) => {
      const dueMs = (program.limitBytes - usedBytes) / BYTES_PER_MS;
      const floorMs = Math.max(MIN_INTERVAL_MS, this.#programs.size * 2, costMs * 10);
      const delayMs = Math.max(Math.min(MAX_FLOOR_MS, floorMs), Math.min(MAX_INTERVAL_MS, dueMs));
      return clock.after(delayMs, () => void sample());
    };
    const sample = async (): Promise<void> => {
      if (program.resident?.isIdle()) {
        cancel = program.resident.woken.on(() => {
          cancel();
          const delayMs = Math.min(MAX_FLOOR_MS, Math.max(WOKEN_INTERVAL_MS, this.#programs.size * 2));
          cancel = clock.after(delayMs, () => void sample());
        });
        return;
      }
      const groupBytes = program.readBytes?.();
      if (groupBytes !== undefined) {
        if (groupBytes > program.limitBytes) program.onExceeded();
        else cancel = schedule(groupBytes, 0);
        return;
      }
      const subreaper = subreaperOf(program.pid);
      if (subreaper === null) await this.#scanIfDue();
      const startedAtMs = clock.monotonicMs();
      const roots = [
        program.pid,
        ...(subreaper === null ? (this.#scanned.get(program.name) ?? []) : [subreaper]),
      ];
      const processes = (await readTreeMemory(roots)).filter(({ pid }) => pid !== subreaper);
      let usedBytes = sum(processes.map(({ bytes }) => bytes));
      let isExceeded = processes.some(({ bytes }) => bytes > program.limitBytes);
      let shares = new Map<number, number>();
      if (!isExceeded && usedBytes > program.limitBytes) {
        shares = await readProportionalMemory(processes);
        usedBytes = sum([...shares.values()]);
        // Each process's share of the shared pages shifts while processes fork and exit, so count only the memory seen
        // in two consecutive samples.
        isExceeded =
          sum([...shares].map(([pid, bytes]) => Math.min(bytes, previous.get(pid) ?? 0))) >
          program.limitBytes;
      }
      previous = shares;
      if (!this.#programs.has(program)) return;
      if (isExceeded) program.onExceeded();
      else
        cancel = schedule(usedBytes, usedBytes > program.limitBytes ? 0 : clock.monotonicMs() - startedAtMs);
    };
    this.#programs.add(program);
    let cancel = schedule(0, 0);
    return () => {
      this.#programs.delete(program);
      cancel();
    };
  }

  async #scanIfDue(): Promise<void> {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#scannedAtMs < SCAN_INTERVAL_MS) return;
    this.#scannedAtMs = nowMs;
    this.#scanned = await scanMembers([...this.#programs]);
  }
}
