/** Logs and statistics of direct invocations. Each node stores its own part. */

import Type from 'typebox';
import { LatencySplit, TargetOutcome, TimingSums } from './call-timing.ts';
import {
  amount,
  DomainId,
  listOf,
  moment,
  name,
  nullable,
  oneOf,
  sentence,
  TaskId,
  type Value,
  whole,
} from './fields.ts';
import { CallCache } from './invocation.ts';
import { ProcessType } from './process-types.ts';
import { Mode } from './run.ts';
import { Task } from './task.ts';
import { TenantName } from './tenant.ts';

export const MAX_REFUSAL_CAUSES = 16;
export const MAX_CAUSE_LENGTH = 512;

const RefusalCount = Type.Object({
  status: whole({ description: 'The HTTP status of the responses.' }),
  cause: Type.String({ maxLength: MAX_CAUSE_LENGTH }),
  count: whole(),
  lastAtMs: moment(),
});
export type RefusalCount = Value<typeof RefusalCount>;
const FailedResponses = listOf(RefusalCount, MAX_REFUSAL_CAUSES, {
  description:
    'Responses with a 5xx status from URLs and routes, although the handler returned. As on Lambda, `errors` omits them. They are retained like `refusals`.',
});
const Refusals = listOf(RefusalCount, MAX_REFUSAL_CAUSES, {
  description:
    "Requests to the function's URLs and routes that were not admitted, the most frequent cause first. Nodes retain them in memory for 15 minutes.",
});

export const MAX_LOG_TEXT = 32_768;
export const MAX_LOG_ENTRIES = 2000;

export const LogEntry = Type.Object({
  /** The entry's sequence number on its node. It keeps increasing across restarts. */
  sequence: whole(),
  atMs: moment(),
  version: whole({ description: 'Function version.' }),
  requestId: nullable(
    name(128, { description: 'Null for output outside a call. For a worker, its process type.' }),
  ),
  stream: oneOf(['stdout', 'stderr', 'error'], { description: '`error` is the reason why a call failed.' }),
  text: Type.String({ maxLength: MAX_LOG_TEXT }),
});
export type LogEntry = Value<typeof LogEntry>;

export const MAX_SEARCH = 256;

/** Selects log entries. */
export const LogSelection = Type.Object({
  after: whole(),
  sinceMs: Type.Optional(moment()),
  /** Exclusive upper bound. */
  untilMs: Type.Optional(moment()),
  search: Type.Optional(Type.String({ maxLength: MAX_SEARCH })),
  /** A request id, or a prefix of a request id. */
  requestId: Type.Optional(Type.String({ maxLength: 128 })),
  versions: Type.Optional(listOf(whole(), 2)),
  /** If true, the oldest matching entries are selected. By default, the newest are. */
  isForward: Type.Optional(Type.Boolean()),
});
export type LogSelection = Value<typeof LogSelection>;

export const MAX_GAPS = 256;

export const GAP_REASONS = ['dropped', 'deleted', 'damaged', 'unread'] as const;

export const LogGap = Type.Object({
  reason: oneOf([...GAP_REASONS], {
    description:
      'dropped: the node could not write fast enough, or its disk was full. deleted: by the limits on age and size. damaged: by a crash or a disk fault. unread: the node ran out of time; ask for a shorter range.',
  }),
  /** The position of the missing entries in the node's log sequence. 0 if the gap covers all entries before `atMs`. */
  sequence: whole(),
  atMs: nullable(moment({ description: 'The gap ends at about this time.' })),
  count: nullable(whole({ description: 'The number of records that were dropped.' })),
});
export type LogGap = Value<typeof LogGap>;

/** One node's part of a function's logs. */
export const NodeLog = Type.Object({
  entries: listOf(LogEntry, MAX_LOG_ENTRIES),
  /** The value to pass as `after` in the next request. */
  position: Type.Optional(whole()),
  /** The last sequence number that the node read, if it stopped before the end of the selection. */
  stoppedAt: Type.Optional(whole()),
  gaps: Type.Optional(listOf(LogGap, MAX_GAPS)),
});
export type NodeLog = Value<typeof NodeLog>;

export const INTERVAL_MS = 10_000;
export const KEPT_INTERVALS = 90;
export const LATENCY_BUCKETS = 256;

/**
 * The time range of a statistics query. All values are multiples of INTERVAL_MS, and the range has at most
 * KEPT_INTERVALS steps. `untilMs` is exclusive.
 */
export const StatsRange = Type.Object({
  sinceMs: moment(),
  untilMs: moment(),
  stepMs: whole({ minimum: 1 }),
});
export type StatsRange = Value<typeof StatsRange>;

export const CallInterval = Type.Object({
  atMs: moment(),
  calls: whole(),
  errors: whole(),
  rejected: whole(),
  coldStarts: whole(),
  /** The non-empty buckets of the latency histogram. */
  latency: listOf(
    Type.Object({ bucket: whole({ maximum: LATENCY_BUCKETS - 1 }), count: whole() }),
    LATENCY_BUCKETS,
  ),
});
export type CallInterval = Value<typeof CallInterval>;

const { mask: _mask, ...cacheFields } = CallCache.properties;

export const CacheCount = Type.Object({ ...cacheFields, calls: whole() });
export type CacheCount = Value<typeof CacheCount>;

const percentile = (which: string) =>
  nullable(
    amount({
      description: `${which} latency, with queueing and cold starts, within 5 %. Null without calls.`,
    }),
  );

export const CallCounts = Type.Object({
  calls: whole({ description: 'Calls that reached an instance.' }),
  errors: whole({ description: 'Calls that reached an instance and failed.' }),
  rejected: whole({ description: 'Calls that were refused before they started.' }),
});
export type CallCounts = Value<typeof CallCounts>;

export const CallSummary = Type.Object({
  ...CallCounts.properties,
  coldStarts: whole({ description: 'Calls that waited for their process to load.' }),
  p50Ms: percentile('Median'),
  p95Ms: percentile('95th percentile'),
  p99Ms: percentile('99th percentile'),
});
export type CallSummary = Value<typeof CallSummary>;

export const NodeName = Type.String({ description: 'Node name.' });
export const Unreachable = Type.Array(NodeName, {
  description: 'Members that did not respond, or whose version cannot. Their data is missing.',
});

const { sequence: _sequence, ...gapFields } = LogGap.properties;
const Gaps = Type.Array(Type.Object({ node: NodeName, ...gapFields }), {
  description: 'What the members that responded are missing in the requested range.',
});

export const GuaranteeCounts = Type.Object(
  {
    enforced: whole({
      description:
        "Calls whose tenant's guaranteed calls had the ways that they needed, exclusively, through resctrl.",
    }),
    emulated: whole({ description: 'Calls that had them only in the emulator.' }),
    missed: whole({ description: 'Calls that had too few exclusive ways, or none.' }),
    timeShared: Type.Optional(
      whole({ description: 'How many of all these calls had cache time sharing. Absent if none had.' }),
    ),
  },
  { description: 'The calls of versions with a slowdown target, by whether they had exclusive cache ways.' },
);
export type GuaranteeCounts = Value<typeof GuaranteeCounts>;

export const MAX_LISTED_PROCESSES = 4096;
export const ProcessId = name(128, { description: 'Instance id.' });

const UNLESS_UNREAD = 'Absent before its process starts, or if its node ran out of time.';
const usageFields = {
  finishedCalls: Type.Optional(
    whole({
      description: 'Direct calls and durable runs that it has finished.',
    }),
  ),
  memoryBytes: Type.Optional(
    whole({
      description: `Memory of its processes, resident or in swap, without mapped files. ${UNLESS_UNREAD}`,
    }),
  ),
  cpuSeconds: Type.Optional(
    amount({ description: `CPU time of its processes since it started. ${UNLESS_UNREAD}` }),
  ),
  paged: Type.Optional(
    Type.Boolean({ description: 'Present and true while it is idle and paged out to swap.' }),
  ),
  wakes: Type.Optional(whole({ description: 'How often it has come back from swap. Absent if never.' })),
  wakeMs: Type.Optional(
    amount({ description: 'How long it waited for the disk in its last finished wake.' }),
  ),
};

export const ProcessReport = Type.Object({
  id: ProcessId,
  taskId: TaskId,
  tenant: TenantName,
  name: Task.properties.name,
  state: oneOf(['active', 'idle', 'draining']),
  domain: DomainId,
  cache: CallCache,
  mode: Mode,
  calls: whole(),
  processType: Type.Optional(ProcessType),
  createdAtMs: moment(),
  ...usageFields,
});
export type ProcessReport = Value<typeof ProcessReport>;

export const MAX_LISTED_VERSIONS = 64;

/** One node's part of a function's statistics. */
export const NodeStats = Type.Object({
  refusals: Type.Optional(Refusals),
  failedResponses: Type.Optional(FailedResponses),
  /** Present if the newest version did not answer this node's probe. */
  unanswered: Type.Optional(Type.Object({ taskId: TaskId, problem: sentence() })),
  intervals: listOf(CallInterval, KEPT_INTERVALS),
  /**
   * The list's limit allows for every combination of cache class, number of cache ways and enforcement mode (whether
   * and how the ways were enforced).
   */
  cache: Type.Optional(listOf(CacheCount, 2048)),
  guarantee: Type.Optional(GuaranteeCounts),
  timings: Type.Optional(TimingSums),
  /** The sum of each version's intervals, for the most recently called versions. */
  versions: Type.Optional(listOf(Type.Object({ taskId: TaskId, sum: CallInterval }), MAX_LISTED_VERSIONS)),
  processes: Type.Optional(listOf(ProcessReport, MAX_LISTED_PROCESSES)),
  /** Present only if the node limited its response to the requested time range. */
  gaps: Type.Optional(listOf(LogGap, MAX_GAPS)),
});
export type NodeStats = Value<typeof NodeStats>;

export const FunctionInstance = Type.Object({
  id: Type.String(),
  version: LogEntry.properties.version,
  state: {
    ...ProcessReport.properties.state,
    description:
      'active: is loading, has a call or is a worker. idle: waits for one. draining: finishes its calls, then stops.',
  },
  node: NodeName,
  domain: whole({ description: 'LLC domain.' }),
  ways: whole({
    description:
      'Ways allocated to its function there; 0 in a best-effort class. `cache` has the ways that it can fill.',
  }),
  cache: {
    ...CallCache,
    description:
      'What a direct call would get now, or the shared ways if a durable run has used the instance last.',
  },
  calls: whole({ description: 'Direct calls and durable runs in progress, up to a second ago.' }),
  mode: Mode,
  processType: Type.Optional({ ...ProcessType, description: 'Present for a worker.' }),
  createdAtMs: moment(),
  ...usageFields,
});

export const FunctionStats = Type.Object({
  total: CallSummary,
  versions: Type.Array(
    Type.Object({ version: LogEntry.properties.version, taskId: TaskId, ...CallSummary.properties }),
    {
      description: 'Versions that had calls or were asked for, newest first. It omits deleted versions.',
    },
  ),
  intervals: Type.Array(Type.Object({ atMs: moment(), ...CallSummary.properties }), {
    description: 'The intervals that had calls, oldest first.',
  }),
  intervalSeconds: whole({
    description: `The length of an interval: ${INTERVAL_MS / 1000}, or more for a range above 15 minutes.`,
  }),
  cache: Type.Array(CacheCount, {
    description:
      'Calls by the cache that they had, the most frequent first. It omits calls that reached no process.',
  }),
  maxSlowdown: nullable(amount({ description: 'The slowdown target of the requested version.' })),
  latencySplit: Type.Optional(LatencySplit),
  target: Type.Optional(TargetOutcome),
  guarantee: GuaranteeCounts,
  refusals: Type.Optional(Refusals),
  failedResponses: Type.Optional(FailedResponses),
  unanswered: Type.Optional(
    Type.String({
      description:
        'How the newest version failed to load, or failed the `GET /` of its deploy. Absent once one of its calls or runs has succeeded, and for a time range.',
    }),
  ),
  instances: Type.Array(FunctionInstance, { description: 'Handler processes, as their nodes report them.' }),
  gaps: Gaps,
  unreachable: Unreachable,
});
export type FunctionStats = Value<typeof FunctionStats>;

const { sequence: _, ...logFields } = LogEntry.properties;

export const FunctionLog = Type.Object({
  entries: Type.Array(Type.Object({ ...logFields, node: NodeName }), { description: 'Oldest first.' }),
  cursor: Type.String({ description: 'Pass this as `cursor` to get only newer entries.' }),
  more: Type.Boolean({
    description:
      'The page is not the whole selection. With `from=oldest`, `cursor` continues it; otherwise older entries were left out.',
  }),
  gaps: Gaps,
  unreachable: Unreachable,
});
export type FunctionLog = Value<typeof FunctionLog>;
