/**
 * What a node starts. The master's `Dispatch` is converted once, where it arrives, and its fields are documented there.
 * Pure.
 */
import { isDeepStrictEqual } from 'node:util';
import type { Dispatch } from '../../protocols/schema/attempt.ts';
import { type BuildStep, DEFAULT_SCALING, isServer, type Scaling } from '../../protocols/schema/function.ts';
import { WORKER_GRACE_MS } from '../../protocols/schema/process-types.ts';
import { revisionOf } from '../../protocols/schema/runtime-revision.ts';
import type { Measure, Task } from '../../protocols/schema/task.ts';
import type { Interpreter } from '../code/runtimes/types.ts';

/** The part of a workload to which each field of a dispatch belongs. */
const PARTS = {
  code: ['fileName', 'sha256', 'entry', 'deployment', 'function', 'command', 'args', 'inputs', 'outputs'],
  surroundings: [
    'environment',
    'secrets',
    'network',
    'identity',
    'graceMs',
    'healthPath',
    'memoryBytes',
    'cpuLimit',
    'volumes',
    'untrusted',
  ],
  limits: ['timeLimitMs', 'alwaysOn', 'warm', 'tenant', 'lowPriority', 'registryCredentials'],
  ways: ['ways', 'sensitive', 'exclusive'],
  target: ['maxSlowdown', 'guaranteedWays'],
  predictions: [
    'slowdowns',
    'isCurveObserved',
    'yields',
    'sensitivity',
    'pressure',
    'bandwidthBytesPerSecond',
  ],
  attempt: ['runId', 'attempt', 'term', 'lane', 'finishWithinMs', 'reuseProcess', 'mayUseReplaced'],
  input: ['inputSize', 'parameters', 'eventBlob', 'qualifier', 'traceparent', 'callers'],
} as const;

type Part = keyof typeof PARTS;
type Fields<Name extends Part> = Pick<Dispatch, (typeof PARTS)[Name][number]>;

/** A new field of `Dispatch` does not compile until it has a place. */
true satisfies Exclude<keyof Dispatch, keyof Fields<Part>> extends
  | 'taskId'
  | 'domain'
  | 'scaling'
  | 'measure'
  | 'build'
  | 'argv'
  ? true
  : false;

/** Everything that is fixed when a process starts. */
export interface ProcessSettings extends Fields<'code' | 'surroundings'> {
  readonly inputs: NonNullable<Dispatch['inputs']>;
  readonly outputs: NonNullable<Dispatch['outputs']>;
  /** How many calls the process takes at once. */
  readonly concurrency: number;
}

/** Everything that may change while a process runs. */
export interface WorkloadPolicy extends Fields<'limits' | 'ways' | 'target' | 'predictions'> {
  readonly scaling: Scaling;
  /** Whether the time limit of a web server's request applies only to each period in which no bytes pass. */
  readonly limitsInactivity?: boolean;
}

/** The kinds of job that are one attempt of a durable run. */
export type AttemptJob = Fields<'attempt' | 'input'> &
  (
    | { readonly kind: 'run' }
    | { readonly kind: 'benchmark'; readonly measure: Measure }
    | { readonly kind: 'build'; readonly step: BuildStep }
    /** A release command or a one-off command, which replaces the function's program. */
    | { readonly kind: 'command'; readonly argv: readonly string[] }
  );

export type Job =
  | AttemptJob
  | { readonly kind: 'instance' }
  /** The node's own job, which compiles a function's code into an archive. */
  | { readonly kind: 'compile'; readonly interpreter: Interpreter; store(archive: string): Promise<void> }
  | { readonly kind: 'worker'; readonly processType: string };

export interface Workload<Own extends Job = Job> extends Pick<Dispatch, 'taskId' | 'domain'> {
  readonly process: ProcessSettings;
  readonly policy: WorkloadPolicy;
  readonly job: Own;
}

function pick<Name extends Part>(dispatch: Dispatch, ...parts: Name[]): Fields<Name> {
  const keys = parts.flatMap((part) => PARTS[part]).filter((key) => dispatch[key] !== undefined);
  return Object.fromEntries(keys.map((key) => [key, dispatch[key]])) as Fields<Name>;
}

export function instanceWorkload(dispatch: Dispatch): Workload {
  const { taskId, domain, scaling = DEFAULT_SCALING, inputs = [], outputs = [] } = dispatch;
  return {
    taskId,
    domain,
    process: { ...pick(dispatch, 'code', 'surroundings'), inputs, outputs, concurrency: scaling.concurrency },
    policy: { ...pick(dispatch, 'limits', 'ways', 'target', 'predictions'), scaling },
    job: { kind: 'instance' },
  };
}

/** The instance that serves direct calls. A server without a time limit of its own may take as long as it is active. */
export function siteWorkload(dispatch: Dispatch, task: Pick<Task, 'settings' | 'deployment'>): Workload {
  const workload = instanceWorkload(dispatch);
  if (!isServer(task) || task.settings?.timeLimitMs !== undefined) return workload;
  return { ...workload, policy: { ...workload.policy, limitsInactivity: true } };
}

export function attemptWorkload(dispatch: Dispatch): Workload<AttemptJob> {
  const { build, argv, measure } = dispatch;
  const fields = pick(dispatch, 'attempt', 'input');
  const withJob = (job: AttemptJob): Workload<AttemptJob> => ({ ...instanceWorkload(dispatch), job });
  if (build !== undefined) return withJob({ ...fields, kind: 'build', step: build });
  if (argv !== undefined) return withJob({ ...fields, kind: 'command', argv });
  return withJob(measure === null ? { ...fields, kind: 'run' } : { ...fields, kind: 'benchmark', measure });
}

/** A background worker has its server's code and limits, but not its health path or slowdown target. */
export function workerWorkload(
  server: Dispatch,
  { settings }: Pick<Task, 'settings'>,
  processType: string,
): Workload {
  const { taskId, domain, process } = instanceWorkload({ ...server, scaling: DEFAULT_SCALING });
  const { healthPath: _, graceMs = WORKER_GRACE_MS, ...own } = process;
  const command = settings?.processes?.find((each) => each.type === processType)?.value;
  if (own.deployment?.handler && command !== undefined)
    own.deployment = { ...own.deployment, handler: { ...own.deployment.handler, command } };
  return {
    taskId,
    domain,
    process: { ...own, graceMs },
    policy: {
      ...pick(server, 'limits', 'ways', 'predictions'),
      alwaysOn: true,
      scaling: { ...DEFAULT_SCALING, minInstances: 1 },
    },
    job: { kind: 'worker', processType },
  };
}

/** Returns undefined unless the workload is a background worker. */
export const processTypeOf = ({ job }: Pick<Workload, 'job'>): string | undefined =>
  job.kind === 'worker' ? job.processType : undefined;

/** Whether the job resolves or installs dependencies. Such a build gets none of the function's variables or secrets. */
export const installsDependencies = (job: Job): boolean => job.kind === 'build' && job.step.stage !== 'build';

/** Drops what a version gains later without changing: builds for more platforms, stored layers, its revision. */
const withoutAdditions = ({ deployment, ...rest }: ProcessSettings): object => ({
  ...rest,
  ...deployment,
  dependencies: deployment?.dependencies?.lock,
  image: deployment?.image?.sha256,
  revision: revisionOf({ deployment }),
});

/** Ignores prototypes, because a secret is a Buffer or a Uint8Array, depending on the way that it came. */
export const isEqual = (one: unknown, other: unknown): boolean =>
  isDeepStrictEqual(one, other, { skipPrototype: true });

/** Whether a process that was started for one workload may serve the other. */
export const isInterchangeable = (one: Workload, other: Workload): boolean =>
  processTypeOf(one) === processTypeOf(other) &&
  isEqual(withoutAdditions(one.process), withoutAdditions(other.process));
