/** Finds runs by id, whether they are in memory or archived. The caller checks the tenant. */
import { type Answer, type ApiFailure, fail } from '../../../protocols/schema/outcome.ts';
import type { Run } from '../../../protocols/schema/run.ts';

export type RunLookupResult =
  | { readonly status: 'found'; readonly run: Run }
  | { readonly status: 'expired'; readonly tenant: string }
  | { readonly status: 'unknown' };

/** Both methods reject if a segment that they need is on no reachable node. REST reports that as 503. */
export interface RunLookup {
  find(id: string): Promise<RunLookupResult>;
  /** In the order of `ids`. Ask for about 1,000 at a time, to bound memory. */
  findMany(ids: readonly string[]): Promise<RunLookupResult[]>;
}

/** An unreadable run must never be taken for one that does not exist. */
export class ArchiveUnavailableError extends Error {
  override readonly name = 'ArchiveUnavailableError';

  constructor(sha256: string) {
    super(
      `no reachable node has the archived runs in blob ${sha256}; start the voters that are down and try again`,
    );
  }
}

/** Rethrows any other error. */
export function asUnavailable(error: unknown): Answer<never> {
  if (error instanceof ArchiveUnavailableError) return fail({ code: 'UNAVAILABLE', message: error.message });
  throw error;
}

export const expiredRun = (id: string): ApiFailure => ({
  code: 'EXPIRED',
  message: `run ${id} has expired and its result was deleted; to keep results longer, raise --keep-runs, --keep-runs-for or --keep-runs-bytes`,
});
