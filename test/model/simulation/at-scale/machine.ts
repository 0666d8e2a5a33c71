/**
 * A machine that executes runs in virtual time. The production allocator assigns the machine's cache ways. A run's
 * duration follows from its slowdown curve and its ways, without any other interference.
 */

import type { Cancel, Clock } from '../../../../node/base/lib/ports.ts';
import { Signal } from '../../../../node/base/lib/signal.ts';
import {
  allocate,
  largestAllocation,
  openWays,
  promote,
  release,
} from '../../../../node/llc/allocation/allocator.ts';
import { openDomain } from '../../../../node/llc/allocation/domain.ts';
import type { WayState } from '../../../../node/llc/allocation/types.ts';
import type { Dispatch, HeldAttempt } from '../../../../protocols/schema/attempt.ts';
import type { CapacityNotice, DomainCapacity } from '../../../../protocols/schema/capacity.ts';
import type { ControlRequest, ControlResponse } from '../../../../protocols/schema/messages.ts';
import { domainOf, noticeOf, shareOf } from '../../../support/builders/entities.ts';

export const WAYS = 16;
export const CPUS = 8;
/** The number of classes of service. The kernel reserves one. */
const CLOSIDS = 15;
const WAY_BYTES = 2 ** 17;
const CPU_IDS = Array.from({ length: CPUS }, (_, id) => id);
/** The capacity that a lying machine advertises. */
const CLAIMED = { ways: 64, freeWays: 64, cpus: Array.from({ length: 256 }, (_, id) => id) } as const;

export interface MachineOptions {
  readonly id: string;
  /** The factor by which programs are slower on this machine. */
  readonly slowness: number;
  /** How far the machine's clock is ahead of the true time. */
  readonly aheadMs: number;
  /** Whether the machine advertises more capacity than it has. */
  readonly lies: boolean;
}

export interface MachineDependencies {
  readonly clock: Clock;
  /** Returns the duration of a run with this number of cache ways. */
  readonly lengthMs: (runId: string, ways: number) => number;
  /**
   * Resolves when the master has accepted the report.
   * @param tookMs the duration on the machine's own clock
   */
  readonly report: (dispatch: Dispatch, startedAtMs: number, tookMs: number) => Promise<unknown>;
}

interface Attempt {
  readonly dispatch: Dispatch;
  readonly end: Cancel;
}

export class Machine {
  readonly options: MachineOptions;
  readonly changed = new Signal();
  readonly #deps: MachineDependencies;
  readonly #attempts = new Map<string, Attempt>();
  /** Finished attempts whose reports the master has not accepted yet. */
  readonly #reporting = new Set<Dispatch>();
  #ways: WayState = emptyWayState();
  #known = { state: this.#ways, free: largestAllocation(this.#ways, 0) };
  #bootedAtMs: number;
  #isUp = true;

  constructor(options: MachineOptions, dependencies: MachineDependencies) {
    this.options = options;
    this.#deps = dependencies;
    this.#bootedAtMs = this.nowMs();
  }

  get isUp(): boolean {
    return this.#isUp;
  }

  nowMs(): number {
    return this.#deps.clock.nowMs() + this.options.aheadMs;
  }

  /** Crashes the machine, which loses all its attempts. */
  vanish(): void {
    this.#isUp = false;
    for (const { end } of this.#attempts.values()) end();
    this.#attempts.clear();
    this.#reporting.clear();
    this.#ways = emptyWayState();
  }

  comeBack(): void {
    this.#isUp = true;
    this.#bootedAtMs = this.nowMs();
  }

  answer(request: ControlRequest): ControlResponse {
    switch (request.type) {
      case 'dispatch':
        return this.#take(request.dispatch);
      case 'cancel':
        this.#free(request.runId);
        return { type: 'ok' };
      case 'held': {
        const held = (phase: HeldAttempt['phase'], of: Iterable<Dispatch>): readonly HeldAttempt[] =>
          Array.from(of, ({ runId, attempt, term, domain, ways }) => ({
            runId,
            attempt,
            term,
            domain,
            ways,
            phase,
          }));
        const running = [...this.#attempts.values()].map(({ dispatch }) => dispatch);
        const attempts = [...held('running', running), ...held('reporting', this.#reporting)];
        return { type: 'held', attempts, upMs: this.nowMs() - this.#bootedAtMs };
      }
      default:
        return { type: 'refused', code: 'WRONG_NODE', message: 'this is simulated' };
    }
  }

  capacity(): CapacityNotice {
    const { id, lies } = this.options;
    const [state] = this.#ways.domains;
    const domain: Partial<DomainCapacity> = lies
      ? CLAIMED
      : { ways: WAYS, freeWays: this.#freeWays(), cpus: CPU_IDS, minWays: state?.minBits ?? 1 };
    const share = (dispatch: Dispatch) => ({
      ...shareOf(dispatch),
      ...(state?.hasPoolYielded && !dispatch.sensitive && { overcommitted: true }),
    });
    return noticeOf(id, {
      name: id,
      startedAtMs: this.#bootedAtMs,
      atMs: this.nowMs(),
      cpus: CPUS,
      domains: [domainOf({ ...domain, wayBytes: WAY_BYTES })],
      enforcement: 'enforced',
      runs: lies ? [] : [...this.#attempts.values()].map(({ dispatch }) => share(dispatch)),
    });
  }

  /**
   * Returns the number of free cache ways. The allocator's states are immutable, so the result is memoized per state.
   */
  #freeWays(): number {
    if (this.#known.state !== this.#ways)
      this.#known = { state: this.#ways, free: largestAllocation(this.#ways, 0) };
    return this.#known.free;
  }

  #take(dispatch: Dispatch): ControlResponse {
    const { runId, ways, sensitive } = dispatch;
    const known = this.#attempts.get(runId);
    if (known?.dispatch.attempt === dispatch.attempt) return { type: 'ok' };
    this.#free(runId);
    const allocation = allocate(this.#ways, { id: runId, domain: 0, ways, sensitive });
    if (!allocation.ok || this.#attempts.size >= CPUS) {
      const message = allocation.ok ? 'all CPUs are taken' : allocation.error.message;
      return { type: 'refused', code: 'FULL', message };
    }
    this.#ways = allocation.value.state;
    const shared = this.#ways.domains[0]?.pool?.count ?? 1;
    const { clock, lengthMs, report } = this.#deps;
    const startedAtMs = this.nowMs();
    const lengthHereMs = lengthMs(runId, allocation.value.span?.count ?? shared) * this.options.slowness;
    const tookMs = Math.min(dispatch.timeLimitMs, Math.ceil(lengthHereMs));
    const end = clock.after(tookMs, () => {
      this.#free(runId);
      this.#reporting.add(dispatch);
      void report(dispatch, startedAtMs, tookMs).finally(() => this.#reporting.delete(dispatch));
    });
    this.#attempts.set(runId, { dispatch, end });
    this.changed.raise();
    return { type: 'ok' };
  }

  /** Releases the run's cache ways, which may promote runs from the shared pool to their own partitions. */
  #free(runId: string): void {
    const attempt = this.#attempts.get(runId);
    if (attempt === undefined) return;
    attempt.end();
    this.#attempts.delete(runId);
    this.#ways = release(this.#ways, runId).state;
    for (let next = promote(this.#ways); next !== null; next = promote(this.#ways)) this.#ways = next.state;
    this.changed.raise();
  }
}

const emptyWayState = (): WayState =>
  openWays(CLOSIDS, [
    openDomain({
      id: 0,
      ways: WAYS,
      minBits: 1,
      ioMask: 0,
      foreignMask: 0,
      rootMask: 2 ** WAYS - 1,
      reserveWays: 1,
    }),
  ]);
