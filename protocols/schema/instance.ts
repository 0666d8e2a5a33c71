/**
 * Where functions live: their records in the log, and the messages about them.
 *
 * A record lets a node run a block of `processes` handler processes on one LLC domain. The node starts and stops them
 * by itself. A record without processes is a guarantee: it holds exclusive ways for the function's processes on that
 * domain.
 */
import Type from 'typebox';
import {
  amount,
  DomainId,
  InputSize,
  listOf,
  moment,
  nullable,
  oneOf,
  RunId,
  sentence,
  TaskId,
  type Value,
  whole,
} from './fields.ts';
import { MAX_INSTANCES } from './function.ts';
import { CallCache } from './invocation.ts';
import { Assignment, RunSpec } from './run.ts';
import { TenantName } from './tenant.ts';

/** `releasing` leads to `idle` and `draining` to removal, each once the instance's node has confirmed it. */
export const InstanceState = oneOf(['active', 'releasing', 'idle', 'draining'], {
  description:
    'active: has CPU and ways allocated. releasing: is returning them. idle: has none. draining: finishes its calls, then stops.',
});
export type InstanceState = Value<typeof InstanceState>;

export const Instance = Type.Object({
  /** A typical call, by which the instance is sized and placed like a run. Its id is the instance id. */
  spec: RunSpec,
  assignment: Assignment,
  /** Starts at 1 and rises with every change. A command or message about another generation is refused. */
  generation: whole({ minimum: 1 }),
  state: InstanceState,
  /** Whether the CPU and ways of the assignment count as allocated. */
  isAllocated: Type.Boolean(),
  /**
   * The size of the block, which never changes. Absent: one process that is loaded in advance. Needs the feature
   * `budgets`.
   */
  processes: Type.Optional(whole({ maximum: MAX_INSTANCES })),
});
export type Instance = Value<typeof Instance>;

export const processesOf = ({ processes = 1 }: Pick<Instance, 'processes'>): number => processes;
export const isGuarantee = ({ processes }: Pick<Instance, 'processes'>): boolean => processes === 0;

/** Way-time before `chargedAtMs` is already in the tenant's account. */
export const InstanceRecord = Type.Object({ ...Instance.properties, chargedAtMs: moment() });
export type InstanceRecord = Value<typeof InstanceRecord>;

export const InstanceFence = Type.Object({ id: RunId, generation: Instance.properties.generation });
export type InstanceFence = Value<typeof InstanceFence>;
export const fenceOf = ({ spec, generation }: Instance): InstanceFence => ({ id: spec.id, generation });

export const MAX_REPORTED = 10_000;

export const CallUsage = Type.Object({
  tenant: TenantName,
  calls: whole({ maximum: 1e12 }),
  callMs: whole({ maximum: 1e12 }),
  /** Cache usage of calls whose ways no record holds. Needs the feature `budgets`. */
  wayMs: Type.Optional(whole({ maximum: 1e14 })),
});
export type CallUsage = Value<typeof CallUsage>;

export const FunctionLoad = Type.Object({
  taskId: TaskId,
  /** The recent peak of calls that were queued or in progress at the reporting node. */
  concurrency: whole({ maximum: 1e7 }),
  /** From a sampled event; null if it is unknown. */
  inputSize: nullable(InputSize),
});
export type FunctionLoad = Value<typeof FunctionLoad>;

export const MAX_CALL_SAMPLES = 64;

/** One successful warm call that had its process to itself. */
export const CallSample = Type.Object({
  /** Null if it is unknown. */
  inputSize: nullable(InputSize),
  /** CPU time of the process and its descendants. */
  cpuMs: amount(),
  cache: CallCache,
});
export type CallSample = Value<typeof CallSample>;

/** What a node has measured of one function version on one LLC domain, from direct calls and durable runs. */
export const FunctionUse = Type.Object({
  taskId: TaskId,
  domain: DomainId,
  /** The share of its busy time in which a process runs or waits for a CPU. Null until it is measured. */
  cpuShare: nullable(amount({ maximum: 0xffff })),
  /** The least CPU that a durable run reserves, which limits how fast a backlog starts processes. */
  minRunCpus: Type.Optional(amount({ maximum: 1 })),
  /** The CPUs that its direct calls used recently. */
  cpus: amount({ maximum: 0xffff }),
  /** The memory of one process. Null until it is measured. */
  memoryBytes: nullable(whole()),
  /** The processes that CPU and memory make useful there, whatever its budget. Absent if it has only runs there. */
  processes: Type.Optional(whole({ minimum: 1, maximum: MAX_INSTANCES })),
  /** The samples taken since the previous report. */
  samples: listOf(CallSample, MAX_CALL_SAMPLES),
});
export type FunctionUse = Value<typeof FunctionUse>;

/** Replaces the sender's previous loads. Usage is what was added since its previous report. */
export const LoadReport = Type.Object({
  loads: listOf(FunctionLoad, MAX_REPORTED),
  usage: listOf(CallUsage, MAX_REPORTED),
  /**
   * The functions that were busy on the sender since it last sent this field, which it does at most twice a second.
   */
  uses: Type.Optional(listOf(FunctionUse, MAX_REPORTED)),
});
export type LoadReport = Value<typeof LoadReport>;

/** Why a function has fewer instances than its load needs. Only with `busy` is waiting likely to help. */
export const Shortage = Type.Object({
  taskId: TaskId,
  kind: oneOf(['busy', 'quota', 'no-node']),
  reason: sentence(),
});
export type Shortage = Value<typeof Shortage>;
