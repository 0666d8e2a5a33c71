/**
 * The CPU priorities of all processes of a node. Deterministic, given a clock.
 *
 * Best-effort runs have low priority only while the node has direct calls. Without cgroups, a low-priority process
 * also yields to every other program on the host, which would be a pointless cost on a node without calls.
 */
import type { Cancel, Clock } from '../../../lib/ports.ts';
import { FairFloor, type Load } from './fair-floor.ts';
import { type ManagedOrder, ManagedProcess } from './managed-process.ts';
import type { PriorityControl, Work } from './types.ts';

const TICK_MS = 250;
/**
 * With many busy processes, the interval between ticks grows so that sampling takes at most this share of the time.
 */
const MAX_SAMPLING_SHARE = 0.05;
const MAX_TICK_MS = 1000;
/** Runs stay at low priority for this long after the last call, so that infrequent calls also find the CPUs free. */
const LINGER_MS = 30_000;

const domainOf = ({ cpus }: ManagedProcess): string => cpus.join();

export class CpuPriorities {
  readonly #canRaise: boolean;
  readonly #clock: Clock;
  readonly #processes = new Set<ManagedProcess>();
  /** Keyed by CPU set. */
  readonly #floors = new Map<string, { readonly floor: FairFloor; raised: ReadonlySet<string> }>();
  #heldBack: ReadonlySet<ManagedProcess> = new Set();
  #lastCallAtMs = Number.NEGATIVE_INFINITY;
  #tickedAtMs = 0;
  #isYielding = false;
  /** Whether a process may still need its normal priority restored after the last tick. */
  #isRestoring = false;
  /** Cancels the next tick. It is set from the moment a tick is scheduled until that tick has ended. */
  #cancelTick: Cancel | null = null;

  constructor({ canRaise }: { readonly canRaise: boolean }, { clock }: { readonly clock: Clock }) {
    this.#canRaise = canRaise;
    this.#clock = clock;
  }

  /**
   * Starts managing a process. The process has normal priority until work begins in it. The caller must call `remove`.
   */
  add(order: ManagedOrder, control: PriorityControl): ManagedProcess {
    const process = new ManagedProcess(order, {
      control,
      canRaise: this.#canRaise,
      clock: this.#clock,
      onWork: (each, work) => this.#onWork(each, work),
    });
    this.#expire();
    this.#processes.add(process);
    // A process is started for direct calls only when a call is waiting, so count the start as a call.
    if (order.forCalls) this.#noteCall();
    this.#schedule(TICK_MS);
    return process;
  }

  remove(process: ManagedProcess): void {
    process.forget();
    this.#processes.delete(process);
    if (this.#processes.size > 0) return;
    this.#cancelTick?.();
    this.#cancelTick = null;
  }

  #onWork(process: ManagedProcess, work: Work): void {
    if (work === 'call') this.#noteCall();
    this.#adjust(process);
    this.#schedule(TICK_MS);
  }

  #noteCall(): void {
    this.#lastCallAtMs = this.#clock.monotonicMs();
    if (this.#isYielding) return;
    this.#isYielding = true;
    this.#tickedAtMs = this.#lastCallAtMs;
    this.#floors.clear();
    for (const process of this.#processes) this.#adjust(process);
  }

  #expire(): void {
    if (this.#clock.monotonicMs() - this.#lastCallAtMs >= LINGER_MS) this.#isYielding = false;
  }

  #adjust(process: ManagedProcess): void {
    const isRaised = this.#floors.get(domainOf(process))?.raised.has(process.tenant) === true;
    const isLow = process.work === 'best-effort' && process.mayLower && !isRaised;
    process.setYielding(this.#isYielding && (isLow || this.#heldBack.has(process)));
  }

  #schedule(delayMs: number): void {
    if (this.#cancelTick !== null || this.#processes.size === 0) return;
    if (!this.#isYielding && !this.#isRestoring) return;
    const cancel = this.#clock.after(delayMs, async () => {
      const startedAtMs = this.#clock.monotonicMs();
      await this.#tick(startedAtMs);
      if (this.#cancelTick !== cancel) return;
      this.#cancelTick = null;
      const spreadMs = (this.#clock.monotonicMs() - startedAtMs) / MAX_SAMPLING_SHARE;
      this.#schedule(Math.min(MAX_TICK_MS, Math.max(TICK_MS, spreadMs)));
    });
    this.#cancelTick = cancel;
  }

  async #tick(nowMs: number): Promise<void> {
    const all = [...this.#processes];
    if (all.some(({ work }) => work === 'call')) this.#lastCallAtMs = nowMs;
    this.#expire();
    // After a stall of the daemon, one sample must not count for all of that time.
    const elapsedMs = Math.min(MAX_TICK_MS, nowMs - this.#tickedAtMs);
    this.#tickedAtMs = nowMs;
    const heldBack = new Set<ManagedProcess>();
    for (const [domain, members] of Map.groupBy(all, domainOf)) {
      const isContested = this.#isYielding && members.some(({ work }) => work === 'best-effort');
      const loads: (Load & { readonly process: ManagedProcess })[] = [];
      for (const process of isContested ? members : []) {
        const load = await process.measure();
        if (load !== null) loads.push({ ...load, process });
      }
      const floor = this.#floors.get(domain)?.floor ?? new FairFloor(members[0]?.cpus.length ?? 1);
      const decision = floor.update(loads, elapsedMs);
      this.#floors.set(domain, { floor, raised: decision.raised });
      for (const { process } of decision.heldBack) heldBack.add(process);
    }
    this.#heldBack = heldBack;
    for (const process of this.#processes) {
      this.#adjust(process);
      process.recheck();
    }
    this.#isRestoring = [...this.#processes].some(({ isAtRest }) => !isAtRest);
  }
}
