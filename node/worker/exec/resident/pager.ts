/**
 * Moves the memory of one frozen process to swap, and measures its wakes. The pages that are in memory after a wake are
 * its working set, which the next wake prefetches. A gateway thaws a parked process by itself, so the prefetch begins
 * one message later, beside the process's own faults.
 */
import type { Cancel, Clock } from '../../../base/lib/ports.ts';
import type { CgroupMemory, GroupMemory } from '../../isolation/cgroup-memory.ts';
import type { Paging } from '../../process/process-port.ts';
import type { PageTools } from './page-tools.ts';

/** A wake's waits are counted until the next freeze. After this time, they are counted only while it is still waking. */
const WAKE_WINDOW_MS = 5000;
/** A woken process is checked for page-ins this often, until it is frozen again or this long has passed. */
export const PAGE_IN_CHECKS = { everyMs: 100, forMs: 30_000 };
/** It is still waking if it has waited for this share of an interval, or got more than negligible memory back. */
const WAITING_SHARE = 0.2;
/** The last pages that a page-out leaves. */
const NEGLIGIBLE_BYTES = 1024 ** 2;

interface PagerDependencies {
  readonly tenant: string;
  readonly memory: Pick<
    CgroupMemory,
    'directory' | 'read' | 'stalledMs' | 'openSwap' | 'closeSwap' | 'forbidSwap'
  >;
  readonly tools: Pick<PageTools, 'pageOut' | 'prefetch'>;
  /** Called before the first page goes to swap. */
  readonly onSwap: () => void;
  /** Reports whether the process is getting its pages back. Like a start, that must not use up a call's time limit. */
  readonly onWaking: (isWaking: boolean) => void;
  readonly clock: Pick<Clock, 'after'>;
}

export class Pager implements Paging {
  state: Paging['state'] = 'resident';
  wakes = 0;
  recentWakesMs: readonly number[] = [];
  readonly #deps: PagerDependencies;
  /** Null until the first page-out. */
  #memory: GroupMemory | null = null;
  #isThawed = false;
  #leaving: AbortController | null = null;
  /** Whether all that is in memory was used since a page-out. */
  #hasWorkingSet = false;
  #workingSet: Buffer | null = null;
  #endWake: Cancel | null = null;
  #cancelCheck: Cancel | null = null;
  #isWaking = false;

  constructor(dependencies: PagerDependencies) {
    this.#deps = dependencies;
  }

  /** The memory that it occupies. Null until the first page-out. */
  get residentBytes(): number | null {
    const memory = this.#memory && this.#isThawed ? this.#deps.memory.read() : this.#memory;
    return memory && memory.residentBytes + memory.kernelBytes;
  }

  get swappedBytes(): number {
    return this.#memory?.swappedBytes ?? 0;
  }

  async pageOut(): Promise<boolean> {
    if (this.state !== 'resident') return true;
    const { tenant, memory, tools, onSwap } = this.#deps;
    const leaving = new AbortController();
    if (this.#memory === null) onSwap();
    const before = memory.read();
    this.#memory = before;
    this.#leaving = leaving;
    this.state = 'leaving';
    memory.openSwap();
    const list = await tools.pageOut(memory.directory, this.#hasWorkingSet, leaving.signal, tenant);
    if (leaving.signal.aborted) return true;
    memory.closeSwap();
    this.#memory = memory.read();
    // Locked pages stay, and so does everything if the swap is full.
    const isPaged =
      list !== null && this.#memory.residentBytes <= Math.max(NEGLIGIBLE_BYTES, before.residentBytes / 2);
    this.state = isPaged ? 'paged' : 'resident';
    this.#hasWorkingSet = isPaged;
    this.#workingSet = list;
    return isPaged;
  }

  forbid(): void {
    this.#deps.memory.forbidSwap();
  }

  /** Call this when the process is thawed. */
  wake(): void {
    const { memory, tools, clock } = this.#deps;
    const { state } = this;
    this.#isThawed = true;
    if (state === 'resident') return;
    this.state = 'resident';
    this.#watchPageIns(true, PAGE_IN_CHECKS.forMs);
    if (this.#workingSet?.length) tools.prefetch(this.#workingSet);
    if (state === 'leaving') {
      this.#leaving?.abort();
      memory.closeSwap();
      return;
    }
    this.wakes++;
    const stalledMs = memory.stalledMs();
    const endUnlessWaking = (): void => {
      if (this.#isWaking) cancel = clock.after(PAGE_IN_CHECKS.everyMs, endUnlessWaking);
      else this.#endWake?.();
    };
    let cancel = clock.after(WAKE_WINDOW_MS, endUnlessWaking);
    this.#endWake = () => {
      cancel();
      this.#endWake = null;
      this.recentWakesMs = [...this.recentWakesMs.slice(-1), Math.max(0, memory.stalledMs() - stalledMs)];
    };
  }

  /** Call this when the process is frozen. */
  rest(): void {
    this.#isThawed = false;
    this.#endPageIns();
    this.#endWake?.();
    if (this.#memory !== null && this.state === 'resident') this.#memory = this.#deps.memory.read();
  }

  /** Call this when the process has ended. */
  end(): void {
    this.#leaving?.abort();
    this.#endPageIns();
    this.#endWake?.();
  }

  #watchPageIns(isWaking: boolean, leftMs: number): void {
    const { memory, onWaking, clock } = this.#deps;
    const { everyMs } = PAGE_IN_CHECKS;
    const { swappedBytes } = memory.read();
    if (leftMs <= 0 || swappedBytes <= NEGLIGIBLE_BYTES) {
      this.#endPageIns();
      return;
    }
    const stalledMs = memory.stalledMs();
    this.#isWaking = isWaking;
    onWaking(isWaking);
    this.#cancelCheck = clock.after(everyMs, () => {
      const hasWaited = memory.stalledMs() - stalledMs >= WAITING_SHARE * everyMs;
      const hasPagedIn = swappedBytes - memory.read().swappedBytes > NEGLIGIBLE_BYTES;
      this.#watchPageIns(hasWaited || hasPagedIn, leftMs - everyMs);
    });
  }

  #endPageIns(): void {
    if (this.#cancelCheck === null) return;
    this.#cancelCheck();
    this.#cancelCheck = null;
    this.#isWaking = false;
    this.#deps.onWaking(false);
  }
}
