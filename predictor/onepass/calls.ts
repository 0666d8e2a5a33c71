/** Separates a warm handler call from start-up, warm-up and exit. Pure. */
import type { ProcessCounts } from './counts.ts';

/**
 * Returns the call with the median cost, ignoring the first half of the calls as warm-up. The median avoids calls with
 * an occasional JIT compilation or garbage collection.
 */
export function typicalCall<Call>(calls: readonly Call[], costOf: (call: Call) => number): Call | undefined {
  const warm = calls.slice(Math.floor(calls.length / 2)).toSorted((a, b) => costOf(a) - costOf(b));
  return warm[Math.floor((warm.length - 1) / 2)];
}

/**
 * Returns the records of a typical call and of the processes that ended during that call. Returns all records if the
 * runtime marked no handler calls. A process that outlives the calls, such as a pool worker, may have done work for
 * the calls and is counted in full.
 * @param records in the order in which they were written
 */
export function measuredPart(records: readonly ProcessCounts[]): {
  readonly records: readonly ProcessCounts[];
  readonly calls: number;
} {
  const runtime = records.find(({ marker }) => marker === 'begin')?.pid;
  const calls: ProcessCounts[][] = [];
  let pending: ProcessCounts[] = [];
  for (const record of records) {
    pending.push(record);
    if (record.pid !== runtime || record.marker === undefined) continue;
    if (record.marker === 'end') calls.push(pending);
    pending = [];
  }
  const call = typicalCall(calls, (each) => each.reduce((sum, { instructions }) => sum + instructions, 0));
  if (call === undefined) return { records, calls: 0 };
  return { records: [...call, ...pending.filter(({ pid }) => pid !== runtime)], calls: calls.length };
}
