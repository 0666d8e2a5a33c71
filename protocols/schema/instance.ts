/** Resident instances: their records in the log, and the messages about them. */
import Type from 'typebox';
import {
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
});
export type Instance = Value<typeof Instance>;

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

/** Replaces the sender's previous loads. Usage is what was added since its previous report. */
export const LoadReport = Type.Object({
  loads: listOf(FunctionLoad, MAX_REPORTED),
  usage: listOf(CallUsage, MAX_REPORTED),
});
export type LoadReport = Value<typeof LoadReport>;

/** Why a function has fewer instances than its load needs. Only with `busy` is waiting likely to help. */
export const Shortage = Type.Object({
  taskId: TaskId,
  kind: oneOf(['busy', 'quota', 'no-node']),
  reason: sentence(),
});
export type Shortage = Value<typeof Shortage>;
