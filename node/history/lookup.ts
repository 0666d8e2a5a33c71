/** Finds runs by id, whether they are in memory or archived. The caller checks the tenant. */
import type { Run } from '../../protocols/schema/run.ts';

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
