/** The lines of a function's request log, and queries against them. A line is a request, or counts omitted ones. */
import Type from 'typebox';
import { isValid } from '../../../protocols/schema/check.ts';
import { whole } from '../../../protocols/schema/fields.ts';
import { MAX_GAPS, MAX_LOG_ENTRIES } from '../../../protocols/schema/function-activity.ts';
import {
  RequestEntry,
  type RequestGap,
  type RequestPart,
  type RequestSelection,
} from '../../../protocols/schema/request-log.ts';
import { sumOf } from '../../../protocols/schema/statistics.ts';
import { matcherOf } from '../routing/log-pages.ts';
import type { LoggedRequest, OmittedRequests } from '../routing/types.ts';
import { mayPass, passes } from './request-kinds.ts';
import { type ScanPace, scan } from './scan.ts';
import type { Position, Series } from './series.ts';

/** A line has the time of its gateway's report, which is at most this long after the request. */
const REPORTED_WITHIN_MS = 5_000;
/** `scan` needs the rest of a response's gaps. */
const MAX_SAMPLED_GAPS = MAX_GAPS / 4;

const Omitted = Type.Object({ version: whole(), statusClass: whole(), belowMs: whole(), count: whole() });
type Stored = RequestEntry | (Position & Type.Static<typeof Omitted>);

export function fieldsOfRequest(version: number, request: LoggedRequest): unknown[] {
  const { atMs, status, durationMs, failed, requestId, method, path } = request;
  return [version, atMs, status, durationMs, failed, requestId, method, path];
}

export const fieldsOfOmitted = (version: number, omitted: OmittedRequests): unknown[] => [
  version,
  [omitted.statusClass, omitted.belowMs, omitted.count],
];

function decode(at: Position, [version, ...fields]: unknown[]): Stored | null {
  if (Array.isArray(fields[0])) {
    const [statusClass, belowMs, count] = fields[0];
    const omitted = { version, statusClass, belowMs, count };
    return isValid(Omitted, omitted) ? { ...at, ...omitted } : null;
  }
  const [atMs, status, durationMs, failed, requestId, method, path] = fields;
  const entry = { sequence: at.sequence, atMs, version, status, durationMs, failed, requestId, method, path };
  return isValid(RequestEntry, entry) ? entry : null;
}

/** Sums neighbours. The sums keep their places, so that a page that ends early counts about its own part. */
function toGaps(omitted: readonly (Position & OmittedRequests)[]): RequestGap[] {
  const size = Math.ceil(omitted.length / MAX_SAMPLED_GAPS);
  return Array.from(Map.groupBy(omitted, (_, index) => Math.floor(index / size)).values(), (some) => ({
    reason: 'sampled',
    sequence: some.reduce((least, { sequence }) => Math.min(least, sequence), Number.POSITIVE_INFINITY),
    atMs: some.reduce((latest, { atMs }) => Math.max(latest, atMs), 0),
    count: sumOf(some, ({ count }) => count),
  }));
}

/** Returns the requests that match the selection. `position` is as in `readLogs`. */
export async function readRequests(
  series: Series,
  selection: RequestSelection,
  position: number,
  pace: ScanPace,
): Promise<RequestPart> {
  const { after, sinceMs = 0, untilMs = Number.POSITIVE_INFINITY, isForward = false, versions } = selection;
  const matches = matcherOf(selection);
  const entries: RequestEntry[] = [];
  const omitted: (Position & OmittedRequests)[] = [];
  const take = (stored: Stored): boolean => {
    if ('count' in stored) {
      const isSelected = stored.atMs < untilMs && (versions?.includes(stored.version) ?? true);
      if (isSelected && mayPass(selection, stored)) omitted.push(stored);
    } else if (passes(selection, stored) && matches({ ...stored, text: `${stored.method} ${stored.path}` }))
      entries.push(stored);
    return entries.length < MAX_LOG_ENTRIES;
  };
  const range = { after, sinceMs, untilMs: untilMs + REPORTED_WITHIN_MS };
  const { gaps, stop } = await scan(series, { ...range, isForward, decode, take, pace });
  return {
    entries: isForward ? entries : entries.reverse(),
    position,
    ...(stop !== null && { stoppedAt: stop.sequence }),
    gaps: [...gaps, ...toGaps(omitted)],
  };
}
