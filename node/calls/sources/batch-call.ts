/** Makes the direct call for one batch. */
import type { SourceSettings } from '../../../protocols/schema/event-source.ts';
import type { Clock, Random } from '../../base/lib/ports.ts';
import { reasonOf } from '../../base/net/broker.ts';
import { drawVersion } from '../routing/resolver.ts';
import type { Invoker } from '../routing/types.ts';
import type { CallOutcome } from './types.ts';

/** A call is delayed if it waits longer than this, and longer than it runs. */
export const TOLERATED_WAIT_MS = 100;

const SUMMARY = { head: 150, tail: 250 };

export interface CallDependencies {
  readonly invoker: Invoker;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly random: Random;
}

export async function callWithBatch(
  { functionName, tenant }: SourceSettings,
  event: Uint8Array,
  { invoker, clock, random }: CallDependencies,
): Promise<CallOutcome> {
  const [requestId, startedAtMs] = [random.id(), clock.monotonicMs()];
  const found = await invoker.resolve(functionName, tenant);
  const answer = found.ok
    ? await invoker.invoke(drawVersion(found.value, random), { requestId, event })
    : found;
  if (!answer.ok) return { type: 'not-started', message: reasonOf(answer.error.message) };
  const result = answer.value;
  if (result.type === 'error') {
    const message = `request ${requestId} failed: ${summaryOf(`${result.error.type}: ${result.error.message}`)}`;
    // A handler that does not load is no fault of the messages.
    return { type: result.failure === 'init' ? 'not-started' : 'error', message };
  }
  const { value, durationMs, coldStartMs = 0 } = result;
  const waitedMs = clock.monotonicMs() - startedAtMs - durationMs - coldStartMs;
  return { type: 'value', value, isDelayed: waitedMs > Math.max(TOLERATED_WAIT_MS, durationMs) };
}

/** Fits an error into one line. A long one keeps its end, where a traceback has its cause. */
function summaryOf(text: string): string {
  const long = text.length > SUMMARY.head + SUMMARY.tail;
  const kept = long ? `${text.slice(0, SUMMARY.head)} … ${text.slice(-SUMMARY.tail)}` : text;
  return kept.replace(/\s+/g, ' ').trim();
}
