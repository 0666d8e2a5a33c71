/** A summary of the direct calls of all functions, and of the instances that serve those calls. */
import Type from 'typebox';
import { amount, listOf, moment, nullable, TaskId, type Value, whole } from './fields.ts';
import {
  CallCounts,
  FunctionInstance,
  GuaranteeCounts,
  INTERVAL_MS,
  KEPT_INTERVALS,
  NodeName,
  ProcessReport,
  Unreachable,
} from './function-activity.ts';
import { CallCache } from './invocation.ts';
import { TenantName } from './tenant.ts';

/**
 * The codec limits the number of values in a message. These limits, with the limits on each entry's fields, keep an
 * overview below that number.
 */
export const MAX_OVERVIEW_FUNCTIONS = 1024;
export const MAX_OVERVIEW_CLASSES = 4096;

const { tenant, name, domain } = ProcessReport.properties;

export const RecentCalls = Type.Object({
  ...CallCounts.properties,
  callsPerSecond: amount({ description: 'Calls that reached an instance in about the last minute.' }),
  lastRejectedAtMs: nullable(moment()),
});
export type RecentCalls = Value<typeof RecentCalls>;

const Interval = Type.Object({ atMs: moment(), ...CallCounts.properties });
const heldWays = { domain, ...CallCache.properties, instances: whole() };

const Refused = Type.Object({ tenant, name, count: whole() });

/** What the health of a function needs to know of its recent calls. It omits the failures that a stranger can cause. */
export const CallTally = Type.Object({
  calls: whole(),
  errors: whole(),
  /** The calls that did not fail, but returned a 5xx status. */
  badResponses: whole(),
  unserved: whole(),
  /** Estimates of the calls that had a slowdown target, and of those that missed it. */
  judged: amount(),
  missed: amount(),
});
export type CallTally = Value<typeof CallTally>;

/** One node's part of the overview: the calls that entered at that node, and the cache classes of its processes. */
export const NodeOverview = Type.Object({
  intervals: listOf(Interval, KEPT_INTERVALS),
  functions: listOf(
    Type.Object({ tenant, name, ...RecentCalls.properties, guarantee: GuaranteeCounts }),
    MAX_OVERVIEW_FUNCTIONS,
  ),
  classes: listOf(Type.Object({ tenant, name, ...heldWays }), MAX_OVERVIEW_CLASSES),
  refused: Type.Optional(listOf(Refused, MAX_OVERVIEW_FUNCTIONS)),
  /** The functions whose statistics on this node have `unanswered`. */
  unanswered: Type.Optional(listOf(Type.Object({ tenant, name }), MAX_OVERVIEW_FUNCTIONS)),
  /**
   * Only on request, and then the other lists are empty. It has the functions with calls, and those with refusals.
   * `serving` omits replaced versions, and the calls with a status that any client can cause.
   */
  tallies: Type.Optional(
    listOf(
      Type.Object({ tenant, name, ...CallTally.properties, serving: Type.Optional(CallTally) }),
      2 * MAX_OVERVIEW_FUNCTIONS,
    ),
  ),
});
export type NodeOverview = Value<typeof NodeOverview>;

export const CallOverview = Type.Object({
  total: RecentCalls,
  intervals: Type.Array(Interval, {
    description: `Intervals of ${INTERVAL_MS / 1000} s that had calls, oldest first.`,
  }),
  functions: Type.Array(
    Type.Object({
      tenant,
      name,
      taskId: nullable({ ...TaskId, description: 'The newest version. Null if the function was deleted.' }),
      ...RecentCalls.properties,
      guarantee: GuaranteeCounts,
      cache: Type.Array(Type.Object({ node: NodeName, ...heldWays }), {
        description: 'The ways that its instances have now, by node and LLC domain.',
      }),
    }),
    {
      description:
        'Functions with calls, instances or an unanswered probe. Those with rejected calls come first, and then the busiest.',
    },
  ),
  refused: Type.Optional(
    Type.Array(Refused, {
      description:
        "Requests to each function's URLs and routes that were not admitted. `rejected` does not include them. Absent if there are none.",
    }),
  ),
  unreachable: Unreachable,
});
export type CallOverview = Value<typeof CallOverview>;

export const ListedInstance = Type.Object({
  ...FunctionInstance.properties,
  tenant: TenantName,
  functionName: name,
  taskId: TaskId,
  version: nullable(whole({ description: 'Function version. Null if that version was deleted.' })),
});
export type ListedInstance = Value<typeof ListedInstance>;

export const InstanceList = Type.Object({ instances: Type.Array(ListedInstance), unreachable: Unreachable });
export type InstanceList = Value<typeof InstanceList>;
