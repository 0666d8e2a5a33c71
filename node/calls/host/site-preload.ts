/** Loads the processes of one function on one node before its first call. The master polls for the result. */
import type { PreloadStatus } from '../../../protocols/schema/preload.ts';
import { NO_MEMORY } from '../../worker/handlers/admission.ts';
import { LOADING_PER_CPU } from '../../worker/handlers/load-gate.ts';
import type { SiteProcesses } from './site-processes.ts';
import type { SiteScaler } from './site-scaler.ts';

export const LOADING: PreloadStatus = { state: 'loading' };

interface Parts {
  readonly processes: SiteProcesses;
  readonly scaler: SiteScaler;
  readonly domains: { readonly cpus: number };
}

/**
 * Takes one step towards `count` loaded processes, and returns the progress. A `problem` is the fault of this node,
 * not of the function.
 * @param sinceMs when the master first requested this preload
 */
export function preloadStep(
  { processes, scaler, domains }: Parts,
  count: number,
  sinceMs: number,
): PreloadStatus | { readonly problem: string } {
  const { ready, loading } = processes.count();
  const last = processes.lastStart;
  const recent = last !== null && last.atMs >= sinceMs ? last.result : null;
  if (ready === 0 && recent !== null && recent !== 'loaded')
    return 'problem' in recent
      ? recent
      : { state: 'failed', error: recent.fault.error, output: recent.output };
  // Also stop if a loaded process has ended or an additional process failed to load, because a retry would end the
  // same way.
  if (ready >= count || (recent !== null && (ready === 0 || recent !== 'loaded'))) return { state: 'loaded' };
  // The first process shows whether the handler loads, and how much memory it takes.
  scaler.preload(ready === 0 ? 1 : Math.min(count, ready + LOADING_PER_CPU * Math.max(1, domains.cpus)));
  if (loading === 0 && processes.count().loading === 0 && scaler.isShortOfMemory)
    return ready === 0 ? { problem: NO_MEMORY } : { state: 'loaded' };
  return ready === 0 ? LOADING : { state: 'partial' };
}

/** Combines the preload statuses of a node's sites into one status. */
export const combine = (statuses: readonly PreloadStatus[]): PreloadStatus =>
  statuses.find(({ state }) => state === 'failed') ??
  (statuses.every(({ state }) => state === 'loading')
    ? LOADING
    : { state: statuses.every(({ state }) => state === 'loaded') ? 'loaded' : 'partial' });
