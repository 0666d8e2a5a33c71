/** Loads data for one view: when it opens, when a dependency changes, and optionally at intervals. */
import { useEffect, useState } from 'preact/hooks';
import { type Call, told, wordsOf } from './api.ts';
import { isHeld } from './state.ts';

export const POLL_MS = 2_000;

export interface Wanted<T> {
  /** Null until the first response. The previous value stays while the next one loads. */
  readonly value: T | null;
  readonly trouble: string | null;
}

/**
 * @param ask null loads nothing
 * @param dependencies must include everything that `ask` uses
 * @param pollMs the pause between a response and the next request, while the page is visible and not paused
 */
export function useTold<T>(
  ask: ((signal: AbortSignal) => Call<T>) | null,
  dependencies: readonly unknown[],
  pollMs?: number,
): Wanted<T> {
  const [wanted, setWanted] = useState<Wanted<T>>({ value: null, trouble: null });
  useEffect(() => {
    if (ask === null) return;
    const gone = new AbortController();
    let timer = 0;
    const schedule = (): void => {
      if (pollMs === undefined || gone.signal.aborted) return;
      timer = window.setTimeout(() => (document.hidden || isHeld.value ? schedule() : void load()), pollMs);
    };
    const load = async (): Promise<void> => {
      try {
        const value = await told(ask(gone.signal));
        if (!gone.signal.aborted) setWanted({ value, trouble: null });
      } catch (error) {
        if (!gone.signal.aborted) setWanted(({ value }) => ({ value, trouble: wordsOf(error) }));
      }
      schedule();
    };
    void load();
    return () => {
      gone.abort();
      clearTimeout(timer);
    };
  }, dependencies);
  return wanted;
}
