/** Decides which nodes consume an event source, and how many calls each may have. Pure. */

import type { ConsumerReport, SourceSettings } from '../../../protocols/schema/event-source.ts';
import type { NodeId } from '../../../protocols/schema/fields.ts';
import { sumOf } from '../../../protocols/schema/statistics.ts';

/** Bounds a node's memory for a source without a maximum concurrency. */
export const NODE_CONCURRENCY = 64;
export const PLACEMENT_MS = { grow: 4000, shrink: 60_000, move: 30_000 };

export interface SourcePlacement {
  /** Oldest first. */
  readonly nodes: readonly NodeId[];
  readonly changedAtMs: number;
  /** The last times at which the source had a backlog, and a connected consumer. */
  readonly busyAtMs: number;
  readonly connectedAtMs: number;
}

export interface PlacementView {
  readonly settings: Pick<SourceSettings, 'batchSize' | 'maxConcurrency'>;
  /** The nodes that may consume, with the least busy first. */
  readonly candidates: readonly NodeId[];
  readonly reportOf: (node: NodeId) => ConsumerReport | undefined;
  readonly nowMs: number;
}

export const placedOn = (nodes: readonly NodeId[], nowMs: number): SourcePlacement => ({
  nodes,
  changedAtMs: nowMs,
  busyAtMs: nowMs,
  connectedAtMs: nowMs,
});

/** A source has one node, gains one at a time while that shortens its backlog, and loses one at a time when quiet. */
export function place(
  previous: SourcePlacement,
  { settings, candidates, reportOf, nowMs }: PlacementView,
): SourcePlacement {
  const nodes = previous.nodes.filter((node) => candidates.includes(node));
  const spare = candidates.find((node) => !nodes.includes(node));
  const reports = nodes.map(reportOf);
  const backlog = reports.find((report) => report?.backlog)?.backlog;
  const most = Math.min(
    settings.maxConcurrency ?? candidates.length,
    backlog?.partitions ?? candidates.length,
  );
  if (nodes.length === 0) return placedOn(spare === undefined ? [] : [spare], nowMs);
  if (nodes.length > Math.max(1, most)) return placedOn(nodes.slice(0, Math.max(1, most)), nowMs);
  // A backlog counts if it is more than the consumers take in a second, and not caused by a failing record.
  const taken = sumOf(reports, (report) => (report?.messagesPerSecond ?? 0) + settings.batchSize);
  const isBusy = (backlog?.messages ?? 0) > taken && reports.every((report) => !report?.blocked.length);
  const busyAtMs = isBusy ? nowMs : previous.busyAtMs;
  const isLost = reports.every((report) => report?.state === 'disconnected');
  const connectedAtMs = isLost ? previous.connectedAtMs : nowMs;
  if (spare !== undefined && nowMs - connectedAtMs >= PLACEMENT_MS.move) return placedOn([spare], nowMs);
  const mayGrow = reports.every((report) => report?.state === 'consuming' && report.hasCapacity);
  const isDue = nowMs - previous.changedAtMs >= PLACEMENT_MS.grow;
  if (spare !== undefined && isBusy && mayGrow && isDue && nodes.length < most)
    return placedOn([...nodes, spare], nowMs);
  if (nodes.length > 1 && nowMs - busyAtMs >= PLACEMENT_MS.shrink) return placedOn(nodes.slice(0, -1), nowMs);
  return { ...previous, nodes, busyAtMs, connectedAtMs };
}

/**
 * Returns a node's part of the maximum concurrency. A node gets more only after the others have given it up.
 * @param heldByOthers the concurrency that all other nodes have or were last given
 */
export function concurrencyOf(
  node: NodeId,
  { nodes }: Pick<SourcePlacement, 'nodes'>,
  maxConcurrency: number | null,
  heldByOthers: number,
): number {
  if (maxConcurrency === null) return NODE_CONCURRENCY;
  const share = Math.floor((maxConcurrency + nodes.length - 1 - nodes.indexOf(node)) / nodes.length);
  return Math.max(0, Math.min(share, maxConcurrency - heldByOthers));
}
