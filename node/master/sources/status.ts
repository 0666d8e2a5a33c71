/** Combines the reports of an event source's consumers. Pure. */
import type {
  BlockedPartition,
  ConsumerReport,
  MessageCounts,
} from '../../../protocols/schema/event-source.ts';

export interface SourceStatus extends MessageCounts, Pick<ConsumerReport, 'excepted'> {
  readonly state: 'connecting' | 'consuming' | 'stalled' | 'disconnected' | 'paused';
  readonly error: string | null;
  readonly backlog: number | null;
  readonly inProgress: number;
  readonly messagesPerSecond: number;
  readonly lastFailure: ConsumerReport['lastFailure'];
  readonly blockedPartitions: readonly BlockedPartition[];
  /** The names of the consuming nodes. */
  readonly nodes: readonly string[];
}

export interface Totals {
  readonly counts: MessageCounts;
  readonly lastFailure: ConsumerReport['lastFailure'];
}

export const NO_TOTALS: Totals = {
  counts: { succeeded: 0, failed: 0, filtered: 0, deadLettered: 0 },
  lastFailure: null,
};

/** @param previous the same node's previous report for the source */
export function addReport(
  totals: Totals,
  report: ConsumerReport,
  previous: ConsumerReport | undefined,
): Totals {
  const { counts: before } = previous?.consumer === report.consumer ? previous : NO_TOTALS;
  const sum = (key: keyof MessageCounts): number =>
    totals.counts[key] + Math.max(0, report.counts[key] - before[key]);
  const isNewer = (report.lastFailure?.atMs ?? -1) >= (totals.lastFailure?.atMs ?? 0);
  return {
    counts: {
      succeeded: sum('succeeded'),
      failed: sum('failed'),
      filtered: sum('filtered'),
      deadLettered: sum('deadLettered'),
    },
    lastFailure: isNewer ? report.lastFailure : totals.lastFailure,
  };
}

/** @param obstacle why the master gives no orders, if it does not */
export function statusOf(
  reports: readonly (ConsumerReport & { readonly node: string })[],
  { counts, lastFailure }: Totals,
  { paused, obstacle }: { readonly paused: boolean; readonly obstacle: string | null },
): SourceStatus {
  const active = reports.filter(({ state }) => state !== 'stopping');
  const worst =
    active.find(({ state }) => state === 'disconnected') ?? active.find(({ state }) => state === 'stalled');
  const blockedPartitions = active.flatMap(({ blocked }) => blocked);
  const [blocked] = blockedPartitions;
  const error =
    obstacle ??
    worst?.error ??
    (blocked
      ? `partition ${blocked.partition} is blocked at offset ${blocked.offset}: ${blocked.error}`
      : null);
  const healthy = active.some(({ state }) => state === 'consuming') ? 'consuming' : 'connecting';
  const state = worst?.state === 'disconnected' ? 'disconnected' : error === null ? healthy : 'stalled';
  const backlogs = active.flatMap(({ backlog }) => backlog?.messages ?? []);
  const [excepted] = active.flatMap((report) => report.excepted ?? []);
  return {
    ...(excepted !== undefined && { excepted }),
    ...(paused ? { state: 'paused', error: null } : { state, error }),
    // A busy consumer asks more often, and has the lower and newer figure.
    backlog: backlogs.length === 0 ? null : Math.min(...backlogs),
    inProgress: reports.reduce((sum, report) => sum + report.inProgress, 0),
    messagesPerSecond: Number(active.reduce((sum, report) => sum + report.messagesPerSecond, 0).toFixed(1)),
    ...counts,
    lastFailure,
    blockedPartitions,
    nodes: active.map(({ node }) => node),
  };
}
