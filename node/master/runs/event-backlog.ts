/**
 * Bounds a tenant's pending deliveries, which stay in every node's memory and exempt their runs from retention. New
 * events are refused, because dropping a delivery would lose an accepted one. Pure.
 */
import { DESTINATION_KEYS, DESTINATION_KINDS } from '../../../protocols/schema/async-event.ts';
import type { ApiFailure } from '../../../protocols/schema/outcome.ts';
import type { RunSpec } from '../../../protocols/schema/run.ts';
import { sumOf } from '../../../protocols/schema/statistics.ts';
import { isWithin, lineageOf, tenantOf } from '../../../protocols/schema/tenant.ts';
import { outletOf } from '../../cluster/state/event-settings.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';

/** For a top-level tenant with its sub-tenants. */
export const MAX_PENDING_DELIVERIES = 100_000;
/** A function whose destinations keep up is never refused. */
export const STALLED_MS = 60_000;

export function backlogRefusal(
  spec: RunSpec,
  { deliveries, tenants }: Pick<StateStore, 'deliveries' | 'tenants'>,
): ApiFailure | null {
  if (spec.asyncEvent === undefined || tenants.isEmpty) return null;
  const stalled = DESTINATION_KINDS.find(
    (kind) => deliveries.pendingSinceMs(outletOf(spec, kind)) < spec.createdAtMs - STALLED_MS,
  );
  if (stalled === undefined) return null;
  const [root = ''] = lineageOf(tenantOf(spec));
  const count = sumOf(deliveries.all(), ({ outlet, pending }) =>
    isWithin(outlet.tenant, root) ? pending.size : 0,
  );
  if (count < MAX_PENDING_DELIVERIES) return null;
  const message = `${DESTINATION_KEYS[stalled]} of ${spec.functionName} is stalled, and the tenant has reached its limit of ${MAX_PENDING_DELIVERIES} pending deliveries; repair or remove the destination ("fsched failed-events" has the cause)`;
  return { code: 'QUEUE_FULL', message, retryAfterSeconds: 10 };
}
