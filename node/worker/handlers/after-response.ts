/**
 * Watches a web server between its last response and its freeze, in which time it may finish work such as sending a
 * mail. A thread that waits cannot be told from an idle server, so every server gets this time.
 *
 * A server that only waits keeps its priority, so its next call changes nothing in the kernel, and other calls need not
 * pause it. Once it computes, it is best-effort work like a worker, and its CPU time is charged.
 */
import type { Cancel, Clock } from '../../base/lib/ports.ts';
import type { ProcessPriority } from '../isolation/priority/types.ts';

/** How long after its last response a web server is frozen. */
export const AFTER_RESPONSE_MS = 30_000;
/** The first check comes early, because work usually begins with the response. */
const CHECK = { firstMs: 250, laterMs: 1000 };
/** An idle runtime's timers use less CPU time than this between two checks. It exceeds the error of two clock ticks. */
const COMPUTING_MS = 25;

interface WatchDependencies {
  readonly priority: Pick<ProcessPriority, 'begin' | 'readCpuMs'> | undefined;
  readonly charge: (cpuMs: number) => void;
  /** Called when the time is up. The watch must still be cancelled. */
  readonly onOver: () => void;
  readonly clock: Pick<Clock, 'after'>;
}

/** Cancelling reads nothing from the kernel, because a call is waiting then. */
export function watchAfterResponse(
  leftMs: number,
  { priority, charge, onOver, clock }: WatchDependencies,
): Cancel {
  const cancelEnd = clock.after(leftMs, onOver);
  let isCancelled = false;
  let cancelCheck: Cancel | undefined;
  let endWork: Cancel | undefined;

  async function check(beforeMs: number | null): Promise<void> {
    if (priority === undefined) return;
    const cpuMs = await priority.readCpuMs();
    if (isCancelled) return;
    const usedMs = cpuMs - (beforeMs ?? cpuMs);
    if (usedMs >= COMPUTING_MS) endWork ??= priority.begin('best-effort');
    if (endWork !== undefined && usedMs > 0) charge(usedMs);
    cancelCheck = clock.after(beforeMs === null ? CHECK.firstMs : CHECK.laterMs, () => void check(cpuMs));
  }

  void check(null);
  return () => {
    isCancelled = true;
    cancelEnd();
    cancelCheck?.();
    endWork?.();
  };
}
