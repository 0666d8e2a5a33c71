/** Describes a resident process as users see it: as an instance. */
import type { CallCache } from '../../../protocols/schema/invocation.ts';
import type { HandlerProcess } from '../../worker/handlers/handler-process.ts';
import { processTypeOf } from '../../worker/workload.ts';
import type { ProcessView } from './types.ts';

/**
 * Returns null for a process that has stopped working.
 * @param idleSlots the slots that gateways have borrowed and do not use, which the process counts as calls
 */
export function viewOf(process: HandlerProcess, cache: CallCache, idleSlots = 0): ProcessView | null {
  const { id, createdAtMs, takesWork, state, workload } = process;
  const processType = processTypeOf(workload);
  const calls = process.uses.call - Math.max(idleSlots, process.parkedSlots) + process.runs;
  const isWorking = calls > 0 || (processType !== undefined && (takesWork || process.isStopping));
  if (!takesWork && !isWorking) return null;
  const paging = process.resident?.paging;
  const wakeMs = paging?.recentWakesMs.at(-1);
  return {
    id,
    domain: workload.domain,
    state: !takesWork ? 'draining' : state === 'loading' || isWorking ? 'active' : 'idle',
    cache,
    calls,
    finishedCalls: process.session.served,
    createdAtMs,
    sample: () => process.resident?.sample() ?? null,
    ...(processType !== undefined && { processType }),
    ...(paging?.state === 'paged' && { paged: true }),
    ...(paging !== undefined && paging.wakes > 0 && { wakes: paging.wakes }),
    ...(wakeMs !== undefined && { wakeMs: Math.round(wakeMs) }),
  };
}
