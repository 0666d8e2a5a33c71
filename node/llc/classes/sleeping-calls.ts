/**
 * Returns the ways of guaranteed calls that sleep, because neighbours in a few ways miss more and can saturate memory.
 * Polling notices too late that a call has woken, so a function keeps its ways until its calls have shown that they
 * only respond after they wait. The kernel's CPU time, and not the polling, decides what a call reports.
 */
import type { FinishedCache } from '../../../protocols/schema/invocation.ts';
import type { Cancel, Clock } from '../../base/lib/ports.ts';
import { least, unclaimed } from './member.ts';
import type { CallSpan, ClassMember, Occupant } from './types.ts';

export const SLEEP_POLL_MS = 20;
/** Sending the response may take this share of a call's CPU time. Anything more counts as computing. */
const RESPONSE_SHARE = 0.01;
/** Less CPU time than this after a wait is not worth keeping ways for. */
const NEGLIGIBLE_CPU_MS = 1;
/** After a call has computed following a wait, this many sleeping calls in a row must not. */
export const PROBATION_CALLS = 16;

export interface WatchedCall {
  readonly member: Pick<ClassMember, 'beginCall' | 'cache' | 'trim'>;
  readonly occupant: Occupant;
  isComputing(): boolean;
  /** The total CPU time of the call's process, or NaN if it is unknown. */
  cpuMs(): number;
  /** Whether other work on the domain is short of ways. Otherwise a warm cache is worth more. */
  squeezesOthers(): boolean;
  /** Whether memory is saturated. A long call then leaves no ways behind for the next one. */
  isSaturated(): boolean;
}

interface Watch {
  readonly call: WatchedCall;
  /** The call's claim on its ways. Null while they are returned. */
  span: CallSpan | Promise<CallSpan> | null;
  /** A call is first read at its second poll, so that short calls cost nothing. */
  phase: 'new' | 'computing' | 'asleep' | 'woken';
  readonly startCpuMs: number;
  sleepCpuMs: number | null;
  /** The cache that the call had until it returned its ways. */
  had: FinishedCache | null;
}

/** The guaranteed calls of one function version. */
export class SleepingCalls {
  readonly #clock: Pick<Clock, 'every'>;
  readonly #watches = new Set<Watch>();
  #stopPolling: Cancel | null = null;
  #probation = 1;
  #hasLastCallSlept = false;

  constructor(clock: Pick<Clock, 'every'>) {
    this.#clock = clock;
  }

  /** Takes over the span of a call that is about to start. */
  watch(span: CallSpan, call: WatchedCall): CallSpan {
    const startCpuMs = this.#hasLastCallSlept ? call.cpuMs() : Number.NaN;
    const watch: Watch = { call, span, phase: 'new', startCpuMs, sleepCpuMs: null, had: null };
    this.#watches.add(watch);
    this.#stopPolling ??= this.#clock.every(SLEEP_POLL_MS, () => this.#poll());
    return {
      end: () => {
        const cache = this.#end(watch, span);
        if (watch.phase !== 'new' && call.isSaturated()) call.member.trim();
        return cache;
      },
    };
  }

  stop(): void {
    this.#stopPolling?.();
    this.#stopPolling = null;
  }

  #poll(): void {
    for (const watch of this.#watches) this.#review(watch);
    if (this.#watches.size === 0) this.stop();
  }

  #review(watch: Watch): void {
    const { call, phase, span } = watch;
    if (phase === 'new') watch.phase = 'computing';
    if (phase === 'new' || phase === 'woken') return;
    if (phase === 'asleep' && span !== null && this.#probation > 0) return;
    if (call.isComputing()) {
      if (phase === 'computing') return;
      watch.phase = 'woken';
      watch.span ??= call.member.beginCall(call.occupant);
      return;
    }
    watch.phase = 'asleep';
    watch.sleepCpuMs ??= call.cpuMs();
    if (span === null || span instanceof Promise || this.#probation > 0 || !call.squeezesOthers()) return;
    watch.had = span.end();
    watch.span = null;
    call.member.trim();
  }

  #end(watch: Watch, first: CallSpan): FinishedCache {
    const { call, span, startCpuMs, sleepCpuMs, had } = watch;
    this.#watches.delete(watch);
    this.#hasLastCallSlept = sleepCpuMs !== null;
    if (sleepCpuMs === null) return first.end();
    const lateCpuMs = call.cpuMs() - sleepCpuMs;
    // A call that used no more CPU time had already responded when it seemed to sleep, and shows nothing.
    const hasOnlyResponded = lateCpuMs === 0 || lateCpuMs <= RESPONSE_SHARE * (sleepCpuMs - startCpuMs);
    const isNegligible = hasOnlyResponded || lateCpuMs <= NEGLIGIBLE_CPU_MS;
    if (lateCpuMs !== 0) this.#probation = isNegligible ? Math.max(0, this.#probation - 1) : PROBATION_CALLS;
    if (had === null) return first.end();
    void Promise.resolve(span).then((again) => again?.end());
    if (hasOnlyResponded) return had;
    const { sharers: _, ...cache } = had;
    return unclaimed(least(cache, call.member.cache));
  }
}
