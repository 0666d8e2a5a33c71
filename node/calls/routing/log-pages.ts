/** Combines the logs of several nodes into one page with a cursor. Pure. */
import {
  type FunctionLog,
  type LogEntry,
  type LogGap,
  type LogSelection,
  MAX_LOG_ENTRIES,
  type NodeLog,
} from '../../../protocols/schema/function-activity.ts';
import type { Member } from '../../../protocols/schema/member.ts';

type Filter = Omit<LogSelection, 'after'>;

/**
 * A cursor has one position per node, because node clocks differ. Returns the key of a node's position, which is the
 * last characters of the node's peer id.
 */
export const cursorKey = ({ id }: Pick<Member, 'id'>): string => id.slice(-8);

export const parseCursor = (cursor: string): ReadonlyMap<string, number> =>
  new Map(
    cursor
      .matchAll(/(\w+)-(\d+)/g)
      .map(([, key = '', at]) => [key, Math.min(Number(at), Number.MAX_SAFE_INTEGER)]),
  );

export function matcherOf(filter: Filter): (entry: LogEntry) => boolean {
  const { sinceMs = 0, untilMs = Number.POSITIVE_INFINITY, requestId, versions } = filter;
  const search = filter.search?.toLowerCase();
  return (entry) =>
    entry.atMs >= sinceMs &&
    entry.atMs < untilMs &&
    (versions?.includes(entry.version) ?? true) &&
    (requestId === undefined || entry.requestId?.startsWith(requestId) === true) &&
    (search === undefined || entry.text.toLowerCase().includes(search));
}

/** Merges a node's log gaps into one gap per reason. */
export const sumGaps = (node: string, gaps: readonly LogGap[]): FunctionLog['gaps'] =>
  [...Map.groupBy(gaps, ({ reason }) => reason)].map(([reason, same]) => ({
    node,
    reason,
    atMs: Math.max(...same.map(({ atMs }) => atMs ?? 0)) || null,
    count: same.reduce((sum, { count }) => sum + (count ?? 0), 0) || null,
  }));

/**
 * Merges the nodes' logs into one page. Sequence numbers follow the clock, so the numbers order the entries of all
 * nodes. The page ends at the first point where any node stopped reading, because that node's entries beyond the point
 * would be silently missing.
 */
export function combineLogs(
  parts: readonly { readonly member: Pick<Member, 'id' | 'name'>; readonly log: NodeLog }[],
  { isForward = false }: Filter,
  earlier: ReadonlyMap<string, number>,
): Omit<FunctionLog, 'unreachable'> {
  const all = parts
    .flatMap(({ member, log }) => log.entries.map((entry) => ({ ...entry, node: member.name })))
    .sort((a, b) => a.sequence - b.sequence);
  const stops = parts.flatMap(({ log }) => log.stoppedAt ?? []);
  if (all.length > MAX_LOG_ENTRIES)
    stops.push(all.at(isForward ? MAX_LOG_ENTRIES - 1 : -MAX_LOG_ENTRIES)?.sequence ?? 0);
  const from = isForward ? 0 : Math.max(0, ...stops);
  const to = isForward ? Math.min(...stops) : Number.POSITIVE_INFINITY;

  const positions = new Map(earlier);
  for (const { member, log } of parts) {
    const position = Math.min(to, log.position ?? log.entries.at(-1)?.sequence ?? 0);
    if (position > (positions.get(cursorKey(member)) ?? 0)) positions.set(cursorKey(member), position);
  }
  return {
    entries: all
      .filter(({ sequence }) => sequence >= from && sequence <= to)
      .map(({ sequence: _, ...entry }) => entry)
      .sort((a, b) => a.atMs - b.atMs),
    cursor: [...positions].map(([key, at]) => `${key}-${at}`).join('.'),
    more: stops.length > 0,
    gaps: parts.flatMap(({ member, log: { gaps = [] } }) =>
      sumGaps(
        member.name,
        gaps.filter(({ sequence }) => sequence <= to),
      ),
    ),
  };
}
