/** Loads data for one view: when it opens, when a dependency changes, and optionally at intervals. */
import { useEffect, useState } from 'preact/hooks';
import { ApiFailure, bodyOf, type Call, messageOf } from './api.ts';
import { isPaused } from './state.ts';

export const POLL_MS = 2_000;

export interface Loaded<T> {
  /** The loaded data, or null until the first response. The previous value stays while the next one loads. */
  readonly value: T | null;
  readonly error: string | null;
  /** The API's code for the error, if it has one. */
  readonly code?: string | undefined;
}

/**
 * Loads data from the API for a component.
 * @param ask sends the request; if it is null, nothing is loaded
 * @param dependencies must include everything that `ask` uses
 * @param pollMs the pause between a response and the next request, while the page is visible and not paused
 */
export function useApi<T>(
  ask: ((signal: AbortSignal) => Call<T>) | null,
  dependencies: readonly unknown[],
  pollMs?: number,
): Loaded<T> {
  const [wanted, setWanted] = useState<Loaded<T>>({ value: null, error: null });
  useEffect(() => {
    if (ask === null) return;
    const gone = new AbortController();
    let timer = 0;
    const schedule = (): void => {
      if (pollMs === undefined || gone.signal.aborted) return;
      timer = window.setTimeout(() => (document.hidden || isPaused.value ? schedule() : void load()), pollMs);
    };
    const load = async (): Promise<void> => {
      try {
        const value = await bodyOf(ask(gone.signal));
        if (!gone.signal.aborted) setWanted({ value, error: null });
      } catch (error) {
        const code = error instanceof ApiFailure ? error.code : undefined;
        if (!gone.signal.aborted) setWanted(({ value }) => ({ value, error: messageOf(error), code }));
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
