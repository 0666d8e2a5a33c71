/** Counts this node's recent error responses of URLs and routes, by function version and cause. Pure. */
import { LRUCache } from 'lru-cache';
import type { NodeOverview } from '../../../protocols/schema/call-overview.ts';
import {
  INTERVAL_MS,
  KEPT_INTERVALS,
  MAX_CAUSE_LENGTH,
  MAX_REFUSAL_CAUSES,
  type RefusalCount,
} from '../../../protocols/schema/function-activity.ts';
import { isWithin, tenantOf } from '../../../protocols/schema/tenant.ts';
import { printable } from '../../../protocols/schema/text.ts';
import { TenantLru } from '../../base/lib/tenant-shares.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { TimeRange } from './types.ts';

export const MAX_VERSIONS = 256;

export class RefusalLog {
  /** By task id and then by cause, one count for each interval. Strangers can vary some causes, so they are limited. */
  readonly #versions = new TenantLru<string, LRUCache<string, RefusalCount[]>>(MAX_VERSIONS);

  record(taskId: string, refusal: RefusalCount, tenant: string): void {
    const cause = printable(refusal.cause).slice(0, MAX_CAUSE_LENGTH).toWellFormed();
    const causes = this.#versions.get(taskId) ?? new LRUCache({ max: MAX_REFUSAL_CAUSES });
    const key = keyOf({ ...refusal, cause });
    const counts = causes.get(key) ?? [];
    const last = counts.at(-1);
    const earlier = last && intervalOf(last) === intervalOf(refusal) ? counts.pop() : undefined;
    const count = refusal.count + (earlier?.count ?? 0);
    if (counts.push({ ...refusal, cause, count }) > KEPT_INTERVALS) counts.shift();
    this.#versions.set(tenant, taskId, causes.set(key, counts));
  }

  read(taskIds: readonly string[], nowMs: number, range: TimeRange = {}): readonly RefusalCount[] {
    const sinceMs = Math.max(range.sinceMs ?? 0, nowMs - KEPT_INTERVALS * INTERVAL_MS);
    const { untilMs = Number.POSITIVE_INFINITY } = range;
    const counts = taskIds.flatMap((id) => [...(this.#versions.peek(id)?.values() ?? [])].flat());
    return sumRefusals(counts.filter(({ lastAtMs }) => lastAtMs >= sinceMs && lastAtMs < untilMs));
  }

  /** Counts the refusals of each version whose function belongs to the tenant `within`, or to any if that is null. */
  overview(
    within: string | null,
    nowMs: number,
    stateStore: Pick<StateStore, 'task'>,
  ): NonNullable<NodeOverview['refused']> {
    return this.#versions.keys().flatMap((id) => {
      const task = stateStore.task(id);
      if (task === undefined || (within !== null && !isWithin(tenantOf(task), within))) return [];
      const count = this.read([id], nowMs).reduce((sum, each) => sum + each.count, 0);
      return count === 0 ? [] : { tenant: tenantOf(task), name: task.name, count };
    });
  }
}

const keyOf = ({ status, cause }: RefusalCount): string => `${status} ${cause}`;
const intervalOf = ({ lastAtMs }: RefusalCount): number => Math.floor(lastAtMs / INTERVAL_MS);

/** Sums the counts of each cause, and returns the most frequent causes first. */
export const sumRefusals = (counts: readonly RefusalCount[]): readonly RefusalCount[] =>
  [...Map.groupBy(counts, keyOf).values()]
    .map((same) => ({
      ...(same[0] as RefusalCount),
      count: same.reduce((sum, { count }) => sum + count, 0),
      lastAtMs: same.reduce((last, { lastAtMs }) => Math.max(last, lastAtMs), 0),
    }))
    .sort((a, b) => b.count - a.count)
    .slice(0, MAX_REFUSAL_CAUSES);
