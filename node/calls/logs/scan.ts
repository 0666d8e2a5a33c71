/** Reads the records of a series (an append-only sequence of records) in steps, and notes what is missing. */
import { type LogGap, MAX_GAPS } from '../../../protocols/schema/function-activity.ts';
import type { Pausable } from '../../base/lib/pacer.ts';
import type { Block, Position, Series } from './series.ts';

export interface ScanRange {
  /** Only records with a greater sequence number are read. */
  readonly after: number;
  readonly sinceMs: number;
  /** The end of the time range, exclusive. */
  readonly untilMs: number;
}

/** How a scan gets its time. */
export interface ScanPace {
  readonly run: <Result>(steps: Pausable<Result>) => Promise<Result>;
  readonly isOverdue: () => boolean;
}

const LINES_PER_STEP = 16;
/** A line with more characters starts a step. */
const LONG_LINE = 1024;

export interface ScanOptions<T> extends ScanRange {
  readonly isForward: boolean;
  /** A cheap pre-filter, so that most lines need not be parsed. */
  readonly mayMatch?: (line: string) => boolean;
  /** Builds a record from the fields of a line. Returns null if the fields are invalid. */
  readonly decode: (at: Position, fields: unknown[]) => T | null;
  /** Returns false to end the scan after this record. */
  readonly take: (record: T) => boolean;
  readonly pace: ScanPace;
}

export interface Scanned {
  readonly gaps: LogGap[];
  /** The last position that was covered, if the scan ended early. */
  readonly stop: Position | null;
}

function parse(line: string): [Position, unknown[]] | null {
  try {
    const [sequence, atMs, ...fields] = JSON.parse(line);
    return Number.isSafeInteger(sequence) && Number.isSafeInteger(atMs) ? [{ sequence, atMs }, fields] : null;
  } catch {
    return null;
  }
}

/**
 * A record's line ends with a string or a list, unlike a line that counts dropped records and unlike most partly
 * written lines.
 */
const isRecord = (line: string): boolean => line.endsWith('"]') || line.endsWith(']]');

export async function scan<T>(series: Series, options: ScanOptions<T>): Promise<Scanned> {
  const { after, sinceMs, untilMs, isForward, mayMatch, decode, take, pace } = options;
  const gaps: LogGap[] = [];
  const note = (reason: LogGap['reason'], { sequence, atMs }: Position, count: number | null): void => {
    const same = gaps.length < MAX_GAPS / 2 ? -1 : gaps.findLastIndex((gap) => gap.reason === reason);
    const [merged] = same === -1 ? [] : gaps.splice(same, 1);
    gaps.push({ reason, sequence, atMs, count: count === null ? null : count + (merged?.count ?? 0) });
  };

  const visit = (line: string, { first, last }: Block): Position | null => {
    if (isRecord(line) && (Number.parseInt(line.slice(1, 18), 10) <= after || mayMatch?.(line) === false))
      return null;
    const [at, fields] = parse(line) ?? [];
    if (at && (at.sequence <= after || at.atMs < sinceMs || at.atMs >= untilMs)) return null;
    const record = at && fields ? decode(at, fields) : null;
    if (at && record !== null) return take(record) ? null : at;
    if (at && fields?.length === 1 && Number.isSafeInteger(fields[0])) note('dropped', at, Number(fields[0]));
    else note('damaged', { sequence: Math.max(first.sequence, after + 1), atMs: last.atMs }, null);
    return null;
  };

  function* visitAll(lines: Iterable<string>, block: Block): Pausable<Position | null> {
    let count = 0;
    for (const line of lines) {
      if (count++ % LINES_PER_STEP === 0 || line.length > LONG_LINE) yield;
      const stop = line === '' ? null : visit(line, block);
      if (stop !== null) return stop;
    }
    return null;
  }

  const { deletedUntilMs } = series;
  const noteDeleted = (): void => {
    if (deletedUntilMs > 0 && deletedUntilMs >= sinceMs && deletedUntilMs * 1000 > after)
      note('deleted', { sequence: 0, atMs: deletedUntilMs }, null);
  };
  const blocks = series
    .blocks()
    .filter(({ first, last }) => last.sequence > after && last.atMs >= sinceMs && first.atMs < untilMs);
  if (isForward) noteDeleted();
  else blocks.reverse();
  for (const block of blocks) {
    const lines = await block.lines(isForward);
    if (lines === null) note('deleted', { sequence: 0, atMs: block.last.atMs }, null);
    const stop = await pace.run(visitAll(lines ?? [], block));
    if (stop !== null) return { gaps, stop };
    if (block !== blocks.at(-1) && pace.isOverdue()) {
      const { sequence, atMs } = isForward ? block.last : block.first;
      if (!isForward) note('unread', { sequence: 0, atMs }, null);
      return { gaps, stop: { sequence, atMs } };
    }
  }
  if (!isForward) noteDeleted();
  return { gaps, stop: null };
}
