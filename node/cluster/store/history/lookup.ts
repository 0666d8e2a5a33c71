/** Finds runs by id, whether they are in memory or archived. The caller checks the tenant. */
import { ArchiveUnavailableError } from '../../../../protocols/schema/archive.ts';
import { type Answer, type ApiFailure, fail } from '../../../../protocols/schema/outcome.ts';
import type { Run } from '../../../../protocols/schema/run.ts';

export type RunLookupResult =
  | { readonly status: 'found'; readonly run: Run }
  | { readonly status: 'expired'; readonly tenant: string }
  | { readonly status: 'unknown' };

/** Both methods reject if a segment that they need is on no reachable node. REST reports that as 503. */
export interface RunLookup {
  find(id: string): Promise<RunLookupResult>;
  /** Returns results in the order of `ids`. To bound memory, pass about 1,000 ids at a time. */
  findMany(ids: readonly string[]): Promise<RunLookupResult[]>;
}

/** Converts an `ArchiveUnavailableError` into an UNAVAILABLE failure, and rethrows any other error. */
export function asUnavailable(error: unknown): Answer<never> {
  if (error instanceof ArchiveUnavailableError) return fail({ code: 'UNAVAILABLE', message: error.message });
  throw error;
}

export const expiredRun = (id: string): ApiFailure => ({
  code: 'EXPIRED',
  message: `run ${id} has expired and its result was deleted; to keep results longer, raise --keep-runs, --keep-runs-for or --keep-runs-bytes`,
});
