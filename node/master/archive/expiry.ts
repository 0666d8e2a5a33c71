/** Decides which finished runs of a tenant expire: the oldest first, and never one with a pending delivery. */
import {
  DEFAULT_KEPT_RUNS,
  MAX_SEGMENT_RUNS,
  runCount,
  type Segment,
} from '../../../protocols/schema/archive.ts';
import type { Run } from '../../../protocols/schema/run.ts';
import { sumOf } from '../../../protocols/schema/statistics.ts';
import { lineageOf, type TenantRetention } from '../../../protocols/schema/tenant.ts';
import { hashOf, unpackHashes } from '../../cluster/state/hash-list.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { hashIds, retainedBytes } from '../../cluster/store/history/segment.ts';
import type { Edit } from './writer.ts';

export interface ExpiryOptions {
  /** Null means the default: the built-in limit for `keepRuns`, and no limit for `keepRunsFor` (milliseconds). */
  readonly keepRuns: number | null;
  readonly keepRunsFor: number | null;
  /** The size limit for retained runs; null means no limit. */
  readonly keepRunsBytes: number | null;
}

/**
 * Returns a tenant's retention. Each setting comes from the tenant, else from its nearest ancestor that has the
 * setting, else from the master's options.
 */
export function retentionOf(
  tenants: StateStore['tenants'],
  tenant: string,
  options: ExpiryOptions,
): Required<TenantRetention> {
  const defaults = {
    runs: options.keepRuns ?? DEFAULT_KEPT_RUNS,
    bytes: options.keepRunsBytes ?? Number.POSITIVE_INFINITY,
    seconds: (options.keepRunsFor ?? Number.POSITIVE_INFINITY) / 1000,
  };
  return Object.assign(defaults, ...lineageOf(tenant).map((name) => tenants.get(name)?.retention));
}

export interface ExpiryInput {
  readonly tenant: string;
  /** `segments` and `recent` are both ordered oldest first. */
  readonly segments: readonly Segment[];
  readonly recent: readonly Run[];
  readonly retention: Required<TenantRetention>;
  readonly nowMs: number;
  /**
   * Whether the run with this id hash awaits delivery to a webhook or a destination. Such a run is retained, and no
   * newer run expires instead.
   */
  readonly isPending: (hash: number) => boolean;
  /**
   * Reads a segment's runs. Returns null if the segment is unavailable, in which case the segment can only expire as a
   * whole.
   */
  readonly read: (segment: Segment) => Promise<readonly Run[] | null>;
}

/** Yields the archive edits that remove the expired runs. The edits are independent of each other. */
export async function* planExpiry(input: ExpiryInput): AsyncGenerator<Edit> {
  const { tenant, segments, recent, retention, isPending } = input;
  const cutoffMs = input.nowMs - retention.seconds * 1000;
  /** `runs` and `bytes` cover the run or segment under consideration and everything newer. */
  let runs = sumOf(segments, runCount) + recent.length;
  let bytes = sumOf(segments, (segment) => segment.retainedBytes) + sumOf(recent, retainedBytes);
  // The newest run stays even if it exceeds the byte limit by itself.
  const exceedsLimit = (): boolean => runs > retention.runs || (bytes > retention.bytes && runs > 1);
  const takeDue = (oldestFirst: readonly Run[]): Run[] =>
    oldestFirst.filter((run) => {
      const isDue = exceedsLimit() || (run.finishedAtMs ?? 0) < cutoffMs;
      runs -= 1;
      bytes -= retainedBytes(run);
      return isDue && !isPending(hashOf(run.spec.id));
    });

  for (const segment of segments) {
    const newer = { runs: runs - runCount(segment), bytes: bytes - segment.retainedBytes };
    if (exceedsLimit() || segment.minFinishedAtMs < cutoffMs) {
      const pending = unpackHashes(segment.ids).filter(isPending).length;
      const isAllDue =
        newer.runs >= retention.runs || newer.bytes >= retention.bytes || segment.maxFinishedAtMs < cutoffMs;
      if (isAllDue && pending === 0) yield { tenant, replace: segment, expired: segment.ids };
      else if (pending < runCount(segment)) {
        const content = (await input.read(segment)) ?? [];
        const due = new Set(takeDue(content));
        const store = content.filter((run) => !due.has(run));
        if (due.size > 0) yield { tenant, replace: segment, store, expired: hashIds([...due]) };
      }
    }
    ({ runs, bytes } = newer);
  }
  for (const due = takeDue(recent); due.length > 0;) {
    const evict = due.splice(0, MAX_SEGMENT_RUNS);
    yield { tenant, evict, expired: hashIds(evict) };
  }
}
