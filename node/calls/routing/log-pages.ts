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
type Gap<Reason> = Omit<LogGap, 'reason'> & { readonly reason: Reason };
type NodeGap<Reason> = Omit<Gap<Reason>, 'sequence'> & { readonly node: string };
type Placed = Pick<LogEntry, 'sequence' | 'atMs'>;

/** Output or requests from one node. A node's parts must have been read at the same position. */
interface Part<Entry, Reason> {
  readonly member: Pick<Member, 'id' | 'name'>;
  readonly log: Pick<NodeLog, 'position' | 'stoppedAt'> & {
    readonly entries: readonly Entry[];
    readonly gaps?: readonly Gap<Reason>[];
  };
}

interface Page<Entry, Reason> extends Pick<FunctionLog, 'cursor' | 'more'> {
  readonly entries: readonly Omit<Entry & { node: string }, 'sequence'>[];
  readonly gaps: readonly NodeGap<Reason>[];
}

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

export function matcherOf(filter: Filter): (entry: Omit<LogEntry, 'stream'>) => boolean {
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
export const sumGaps = <Reason>(node: string, gaps: readonly Gap<Reason>[]): NodeGap<Reason>[] =>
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
export function combineLogs<Entry extends Placed, Reason>(
  parts: readonly Part<Entry, Reason>[],
  { isForward = false }: Pick<Filter, 'isForward'>,
  earlier: ReadonlyMap<string, number>,
): Page<Entry, Reason> {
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
      .sort((a, b) => a.atMs - b.atMs)
      .map(({ sequence: _, ...entry }) => entry),
    cursor: [...positions].map(([key, at]) => `${key}-${at}`).join('.'),
    more: stops.length > 0,
    gaps: [...Map.groupBy(parts, ({ member }) => member.name)].flatMap(([node, own]) =>
      sumGaps(
        node,
        own.flatMap(({ log }) => log.gaps ?? []).filter(({ sequence }) => sequence <= to),
      ),
    ),
  };
}
