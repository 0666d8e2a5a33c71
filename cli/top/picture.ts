/** Fetches the cluster state that `fsched top` shows, from one node. */
import type { CallOverview, Cluster, Run, Tenant } from '../../client/index.ts';
import type { ApiClient } from '../api-client.ts';

export interface Picture {
  readonly cluster: Cluster;
  /** Running, queued and recently finished runs. */
  readonly runs: readonly Run[];
  /** The last known tenants. Only the master can report them. */
  readonly tenants: readonly Tenant[];
  /** Direct call statistics. Null if the node did not report them. */
  readonly calls: CallOverview | null;
}

/** The maximum number of runs to fetch for each group: running, queued and finished. */
const MAX_RUNS = 200;
/** The timeout for fetching tenants. It is short, so that an election does not delay the rest of the screen. */
const TENANTS_WITHIN_MS = 1_000;

/**
 * Fetches the state to show. `staleClient` allows stale reads, so that there is something to show without a master.
 * `masterClient` is for requests that need the master.
 */
export async function readPicture(
  staleClient: ApiClient,
  masterClient: ApiClient,
  before: Pick<Picture, 'tenants'> = { tenants: [] },
): Promise<Picture> {
  const signal = AbortSignal.timeout(TENANTS_WITHIN_MS);
  const asked = masterClient.get('/tenants', { signal });
  const list = (state?: Run['state']) => staleClient.get('/runs', { query: { state, limit: MAX_RUNS } });
  const [cluster, tenants, calls, ...lists] = await Promise.all([
    staleClient.get('/cluster'),
    asked.catch(() => before),
    staleClient.get('/calls').catch(() => null),
    list('running'),
    list('queued'),
    list(),
  ]);
  const runs = new Map(lists.flatMap((page) => page.runs).map((run) => [run.run_id, run]));
  return { cluster, tenants: tenants.tenants, calls, runs: [...runs.values()].sort(inOrder) };
}

const rank = ({ state }: Run): number =>
  state === 'running' || state === 'assigned' ? 0 : state === 'queued' ? 1 : 2;

/** Orders running runs first, then queued ones, then finished ones with the most recent first. */
function inOrder(left: Run, right: Run): number {
  const byRank = rank(left) - rank(right);
  if (byRank !== 0) return byRank;
  return rank(left) === 2
    ? (right.finished_at ?? '').localeCompare(left.finished_at ?? '')
    : left.created_at.localeCompare(right.created_at);
}
