/**
 * Copies a volume while its function runs, and freezes the function only for the last changes. The copy is what a
 * power cut at that moment would have left, if every write had reached the disk. Deterministic, given a clock.
 */
import type { Clock } from '../../base/lib/ports.ts';

export const MAX_LIVE_PASSES = 4;
/** After a pass this short, another would leave about as much to copy. */
export const SHORT_PASS_MS = 500;
/** A process may be starting or ending when the freeze begins. */
export const MAX_FREEZES = 3;
/** A write stamps its file before it copies the data, and with a coarse clock. */
export const STAMP_SLACK_MS = 1000;

export interface LiveCopyDependencies {
  /** Brings the copy up to date. Files that were changed after `sinceMs` are copied even if they seem the same. */
  readonly copy: (pass: { readonly sinceMs: number | null; readonly isFrozen: boolean }) => Promise<void>;
  readonly whileFrozen: (work: () => Promise<void>) => Promise<void>;
  /** File times follow the machine's clock, and not the node's corrected one. */
  readonly fileTimeMs: () => number;
  readonly clock: Pick<Clock, 'monotonicMs'>;
}

/** Resolves with how long the function was frozen. */
export async function copyLive(kill: AbortSignal, deps: LiveCopyDependencies): Promise<number> {
  const { copy, whileFrozen, fileTimeMs, clock } = deps;
  let sinceMs: number | null = null;
  let lastMs = Number.POSITIVE_INFINITY;
  const copyRunning = async (): Promise<number> => {
    const startedMs = clock.monotonicMs();
    const stampMs = fileTimeMs() - STAMP_SLACK_MS;
    await copy({ sinceMs, isFrozen: false });
    sinceMs = stampMs;
    return clock.monotonicMs() - startedMs;
  };
  for (let pass = 0; pass < MAX_LIVE_PASSES; pass++) {
    const tookMs = await copyRunning();
    if (tookMs <= SHORT_PASS_MS || tookMs >= lastMs) break;
    lastMs = tookMs;
  }
  for (let attempt = 1; ; attempt++) {
    const startedMs = clock.monotonicMs();
    let copied: Promise<void> | undefined;
    try {
      await whileFrozen(() => {
        copied = copy({ sinceMs, isFrozen: true });
        return copied.catch(() => undefined);
      });
    } catch (error) {
      if (attempt === MAX_FREEZES || kill.aborted) throw error;
      await copyRunning();
      continue;
    }
    // A copy that failed although the function stood still would fail again.
    await copied;
    return clock.monotonicMs() - startedMs;
  }
}
