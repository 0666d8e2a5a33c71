/** Makes the direct call for one batch. A gateway executes it, so that the daemon's main thread never has the batch. */
import type { Call, CallResult } from '../../../protocols/schema/invocation.ts';
import type { Clock, Random } from '../../base/lib/ports.ts';
import { reasonOf } from '../../base/net/broker.ts';
import type { CallOutcome } from './types.ts';

/** A call is delayed if it waits longer than this, and longer than it runs. */
export const TOLERATED_WAIT_MS = 100;

const SUMMARY = { head: 150, tail: 250 };

export interface CallDependencies {
  readonly send: (call: Call) => Promise<CallResult>;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly random: Pick<Random, 'id'>;
}

export async function callWithBatch(
  event: Uint8Array,
  { send, clock, random }: CallDependencies,
): Promise<CallOutcome> {
  const requestId = random.id();
  const startedAtMs = clock.monotonicMs();
  const result = await send({ requestId, event });
  if (result.type === 'not-started') return { type: 'not-started', message: reasonOf(result.message) };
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
