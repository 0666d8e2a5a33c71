/** Runs a log query against this node's files. */
import { isValid } from '../../../protocols/schema/check.ts';
import {
  LogEntry,
  type LogSelection,
  MAX_LOG_ENTRIES,
  type NodeLog,
} from '../../../protocols/schema/function-activity.ts';
import { matcherOf } from '../routing/log-pages.ts';
import { type ScanPace, scan } from './scan.ts';
import type { Position, Series } from './series.ts';

/** The size limit of a response, so that the response fits in one frame of the peer-to-peer protocol. */
const MAX_CHARACTERS = 1024 ** 2;

export const fieldsOf = ({ version, requestId, stream, text }: Omit<LogEntry, 'sequence'>): unknown[] => [
  version,
  requestId,
  stream,
  text,
];

function decode(at: Position, [version, requestId, stream, text]: unknown[]): LogEntry | null {
  const entry = { ...at, version, requestId, stream, text };
  return isValid(LogEntry, entry) ? entry : null;
}

const escaped = (text: string): string => JSON.stringify(text).slice(1, -1);

/**
 * Returns the log entries that match the selection.
 * @param position a sequence number that is at least that of every stored entry, and below that of every later entry
 */
export async function readLogs(
  series: Series,
  selection: LogSelection,
  position: number,
  pace: ScanPace,
): Promise<NodeLog> {
  const { after, sinceMs = 0, untilMs = Number.POSITIVE_INFINITY, isForward = false } = selection;
  const id = escaped(selection.requestId ?? '');
  const search = escaped(selection.search?.toLowerCase() ?? '');
  const matches = matcherOf(selection);
  const entries: LogEntry[] = [];
  let characters = 0;
  const { gaps, stop } = await scan(series, {
    after,
    sinceMs,
    untilMs,
    isForward,
    decode,
    pace,
    mayMatch: (line) => line.includes(id) && (search === '' || line.toLowerCase().includes(search)),
    take: (entry) => {
      if (!matches(entry)) return true;
      characters += entry.text.length;
      return entries.push(entry) < MAX_LOG_ENTRIES && characters < MAX_CHARACTERS;
    },
  });
  return {
    entries: isForward ? entries : entries.reverse(),
    position: isForward && stop !== null ? stop.sequence : position,
    ...(stop !== null && { stoppedAt: stop.sequence }),
    gaps,
  };
}
