/**
 * The blocks of a function's budget, and the messages about them. Stored keys and messages call a block `instance`.
 *
 * A block allows a node to run up to `processes` handler processes. The node starts and stops the processes
 * by itself. A record with a CPU reservation binds them to its LLC domain; any other record applies to the whole node.
 */

import Type from 'typebox';
import {
  amount,
  DomainId,
  InputSize,
  listOf,
  MAX_MEMBERS,
  moment,
  NodeId,
  nullable,
  oneOf,
  RunId,
  sentence,
  TaskId,
  type Value,
  whole,
} from './fields.ts';
import { MAX_INSTANCES } from './function.ts';
import { FinishedCache, HostLoad } from './invocation.ts';
import { ProcessType } from './process-types.ts';
import { Assignment, RunSpec } from './run.ts';
import type { Task } from './task.ts';
import { TenantName } from './tenant.ts';

/**
 * A `releasing` block becomes `idle` once its node confirms that it has freed the CPU and cache ways. A `draining`
 * block is removed once its node confirms that the block has stopped.
 */
export const BlockState = oneOf(['active', 'releasing', 'idle', 'draining'], {
  description:
    'active: has CPU and ways allocated. releasing: is returning them. idle: has none. draining: finishes its calls, then stops.',
});
export type BlockState = Value<typeof BlockState>;

export const BudgetBlock = Type.Object({
  /** The spec of a typical call, so that the block can be sized and placed like a run. `spec.id` is the block id. */
  spec: RunSpec,
  assignment: Assignment,
  /** Starts at 1 and rises with every change. A command or message about another generation is refused. */
  generation: whole({ minimum: 1 }),
  state: BlockState,
  /** Whether the CPU and cache ways of the block's assignment count as allocated. */
  isAllocated: Type.Boolean(),
  /**
   * The number of processes that the record allows, which never changes. If absent, the block is one preloaded
   * process.
   */
  processes: Type.Optional(whole({ maximum: MAX_INSTANCES })),
  /** Present if the block is one worker, which takes no calls. */
  processType: Type.Optional(ProcessType),
  /** Present once the worker's code has stayed up. */
  isProven: Type.Optional(Type.Literal(true)),
});
export type BudgetBlock = Value<typeof BudgetBlock>;

export const processesOf = ({ processes = 1 }: Pick<BudgetBlock, 'processes'>): number => processes;
/** A block without a process count stands for one process that the node loads in advance. */
export const isPreloaded = ({ processes }: Pick<BudgetBlock, 'processes'>): boolean =>
  processes === undefined;
/** Whether the block is charged for as long as it exists. Any other is charged for its calls. */
export const isMetered = ({ isAllocated, processType }: BudgetBlock, task: Task | undefined): boolean =>
  isAllocated || processType !== undefined || task?.settings?.alwaysOn === true;
/** Whether the record is a reservation of cache ways by release 0.2.0. Nodes ignore it, and the master removes it. */
export const isGuarantee = ({ processes }: Pick<BudgetBlock, 'processes'>): boolean => processes === 0;

/**
 * A block as the replicated state stores it. The block's cache ways have been charged to the tenant up to
 * `chargedAtMs`.
 */
export const BlockRecord = Type.Object({ ...BudgetBlock.properties, chargedAtMs: moment() });
export type BlockRecord = Value<typeof BlockRecord>;

export const BlockFence = Type.Object({ id: RunId, generation: BudgetBlock.properties.generation });
export type BlockFence = Value<typeof BlockFence>;
export const fenceOf = ({ spec, generation }: BudgetBlock): BlockFence => ({ id: spec.id, generation });

export const MAX_REPORTED = 10_000;

export const CallUsage = Type.Object({
  tenant: TenantName,
  calls: whole({ maximum: 1e12 }),
  callMs: whole({ maximum: 1e12 }),
  /** The cache usage (ways times milliseconds) of calls that used cache ways which were not reserved by any block. */
  wayMs: Type.Optional(whole({ maximum: 1e14 })),
  /** The CPU time of all kinds of work. */
  cpuMs: Type.Optional(whole({ maximum: 1e14 })),
});
export type CallUsage = Value<typeof CallUsage>;

/** The memory of each tenant's own processes on one node. */
export const TenantMemory = listOf(Type.Object({ tenant: TenantName, bytes: whole() }), MAX_REPORTED);
export type TenantMemory = Value<typeof TenantMemory>;

export const FunctionLoad = Type.Object({
  taskId: TaskId,
  /** The recent peak of calls that were queued or in progress at the reporting node. */
  concurrency: whole({ maximum: 1e7 }),
  /** The input size of one sampled call's event, or null if the size is unknown. */
  inputSize: nullable(InputSize),
  /** The nodes with blocks of the function that the reporting node reaches neither directly nor through a relay. */
  unreachable: Type.Optional(listOf(NodeId, MAX_MEMBERS)),
  /** Present if another function waits for one of the queued calls. */
  isAwaited: Type.Optional(Type.Literal(true)),
});
export type FunctionLoad = Value<typeof FunctionLoad>;

export const MAX_CALL_SAMPLES = 64;

/** The measurement of one successful warm call during which its process served no other call. */
export const CallSample = Type.Object({
  /** The call's input size, or null if the size is unknown. */
  inputSize: nullable(InputSize),
  /** CPU time of the process and its descendants. */
  cpuMs: amount(),
  cache: FinishedCache,
  /** Whether no other process with a call could fill the call's cache ways. */
  wasAlone: Type.Optional(Type.Boolean()),
});
export type CallSample = Value<typeof CallSample>;

/** What a node has measured of one function version on one LLC domain, from direct calls and durable runs. */
export const FunctionUse = Type.Object({
  taskId: TaskId,
  domain: DomainId,
  /**
   * The share of a process's busy time that it spends running or waiting for a CPU. Null until it has been measured.
   */
  cpuShare: nullable(amount({ maximum: 0xffff })),
  /** The minimum CPUs that a durable run reserves. This limits how fast a backlog of runs can start new processes. */
  minRunCpus: Type.Optional(amount({ maximum: 1 })),
  /** The CPUs that the function's direct calls used recently. */
  cpus: amount({ maximum: 0xffff }),
  /** The mean duration of a call, and the time that a process takes to load. */
  callMs: Type.Optional(amount()),
  startMs: Type.Optional(amount()),
  /** The memory of one process. Null until it is measured. */
  memoryBytes: nullable(whole()),
  /**
   * The number of processes that the domain's CPU and memory can usefully support, regardless of the number allowed by
   * blocks. Absent if the function has only durable runs on the domain.
   */
  processes: Type.Optional(whole({ minimum: 1, maximum: MAX_INSTANCES })),
  /** The samples taken since the previous report. */
  samples: listOf(CallSample, MAX_CALL_SAMPLES),
});
export type FunctionUse = Value<typeof FunctionUse>;

/**
 * A node's report to the master. `loads` replaces the node's previous loads, and `usage` is the usage since its
 * previous report.
 */
export const LoadReport = Type.Object({
  loads: listOf(FunctionLoad, MAX_REPORTED),
  usage: listOf(CallUsage, MAX_REPORTED),
  /**
   * The functions that were busy on the sender since the sender last sent this field. The field is sent at most twice
   * a second.
   */
  uses: Type.Optional(listOf(FunctionUse, MAX_REPORTED)),
  /** The sender's mean work since it last sent `uses`. Sent with `uses`. */
  work: Type.Optional(HostLoad.properties.work),
});
export type LoadReport = Value<typeof LoadReport>;

/** Why a function has fewer instances than its load needs. Waiting is likely to help only if `kind` is `busy`. */
export const Shortage = Type.Object({
  taskId: TaskId,
  kind: oneOf(['busy', 'quota', 'no-node']),
  reason: sentence(),
});
export type Shortage = Value<typeof Shortage>;

/** How a function version fares on one node. `reason` is empty for `loaded`. */
export const SiteCondition = Type.Object({
  state: oneOf(['loaded', 'load-failed', 'calls-failed']),
  reason: Type.String({ maxLength: 1024 }),
});
export type SiteCondition = Value<typeof SiteCondition>;

/** How the worker of one block fares on its node. */
export const WorkerReport = Type.Object({
  id: RunId,
  /** How long its process has been running. Null while it has none. */
  upMs: nullable(whole()),
  /** Its unplanned exits and failed launches in a row. */
  exits: whole(),
  /** How long the process ran before the last of these. */
  ranMs: whole(),
  /** Whether its next process is overdue. */
  isStuck: Type.Boolean(),
  /** Why it is stuck, or else why it last exited. */
  reason: SiteCondition.properties.reason,
  /** The CPUs that it has used since the last report with this field. */
  cpus: Type.Optional(FunctionUse.properties.cpus),
});
export type WorkerReport = Value<typeof WorkerReport>;
