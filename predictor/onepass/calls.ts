/** Separates a warm handler call from start-up, warm-up and exit. Pure. */
import type { ProcessCounts } from './counts.ts';

/** The first half of the calls is warm-up. The median of the rest skips an occasional compilation or collection. */
export function typicalCall<Call>(calls: readonly Call[], costOf: (call: Call) => number): Call | undefined {
  const warm = calls.slice(Math.floor(calls.length / 2)).toSorted((a, b) => costOf(a) - costOf(b));
  return warm[Math.floor((warm.length - 1) / 2)];
}

/**
 * The records of a typical call and of the processes that ended during it, or all records if no call was marked.
 * A process that outlives the calls, such as a pool worker, may have done their work and is counted whole.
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
