/**
 * A pool of pre-warmed processes for tasks that request them. Each starts like any program, with the same isolation
 * and limits, and stops itself once loaded. It serves one run. While it waits, it neither holds nor uses cache ways.
 */

import { totalmem } from 'node:os';
import { type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { DEFAULT_TENANT } from '../../../protocols/schema/tenant.ts';
import type { Cancel, Clock, Logger } from '../../base/lib/ports.ts';
import { TenantLru } from '../../base/lib/tenant-shares.ts';
import { workOf } from '../isolation/priority/managed-process.ts';
import type { LaunchedProcess, LaunchFailure, LaunchSpec } from '../process/launch.ts';
import type { AttemptJob } from '../workload.ts';
import { enterPartition, type NativeProcess } from './native-driver.ts';

export interface WarmPoolOptions {
  /** The maximum number of idle processes over all tasks. @default 32 */
  readonly processes?: number;
  /** The maximum total memory of idle processes. @default an eighth of the machine's */
  readonly memoryBytes?: number;
  /** A task's processes are stopped after this long without a run. @default 600000 */
  readonly idleMs?: number;
}

export interface WarmPoolDependencies {
  /**
   * Starts a process for later runs with the same task and settings as `launch`, and kills the process when `end`
   * aborts. Resolves with null if that is not possible.
   */
  readonly start: (launch: LaunchSpec<AttemptJob>, end: AbortSignal) => Promise<NativeProcess | null>;
  /** The environment variables that describe a run to its program. */
  readonly variablesOf: (launch: LaunchSpec<AttemptJob>) => Readonly<Record<string, string>>;
  /** The resident memory of a process. */
  readonly readMemoryBytes: (pid: number) => number;
  readonly clock: Clock;
  readonly logger: Logger;
}

export const MAX_WARM_PROCESSES = 32;
const DEFAULTS = { processes: MAX_WARM_PROCESSES, memoryBytes: totalmem() / 8, idleMs: 600_000 };
/** The timeout of a warm-up. */
const WARM_UP_MS = 30_000;
/** After a failed warm-up or an eviction, a task gets no new processes for this long. */
const COOLDOWN_MS = 60_000;
const EXPIRY_CHECK_MS = 10_000;
const LONG_AGO = Number.NEGATIVE_INFINITY;
const EVICTED = Symbol('a run needs its resources');

interface IdleProcess {
  readonly process: NativeProcess;
  readonly end: AbortController;
  readonly memoryBytes: number;
}

/** The pre-warmed processes for one group of interchangeable runs. */
interface Bucket {
  readonly taskId: string;
  readonly tenant: string;
  readonly ready: IdleProcess[];
  warming: number;
  usedAtMs: number;
  cooldownUntilMs: number;
}

export class WarmPool {
  readonly #options: Required<WarmPoolOptions>;
  readonly #deps: WarmPoolDependencies;
  readonly #buckets = new Map<string, Bucket>();
  readonly #ends = new Map<AbortController, Promise<unknown>>();
  /** The controllers of the processes that are serving a run. */
  readonly #serving = new WeakSet<AbortController>();
  #cancel: Cancel | null = null;
  #isStopped = false;

  constructor(options: WarmPoolOptions, dependencies: WarmPoolDependencies) {
    this.#options = { ...DEFAULTS, ...options };
    this.#deps = dependencies;
  }

  /** Gives the run a pre-warmed process, or returns null if there is none for it. */
  async launch(
    launch: LaunchSpec<AttemptJob>,
    kill: AbortSignal,
  ): Promise<Outcome<LaunchedProcess, LaunchFailure> | null> {
    const idle = this.#buckets.get(keyOf(launch))?.ready.shift();
    if (idle === undefined) return null;
    const { process, end } = idle;
    this.#serving.add(end);
    process.wake?.();
    const { clock, variablesOf } = this.#deps;
    const preparedAtMs = clock.nowMs();
    kill.addEventListener('abort', () => end.abort(), { once: true });
    if (kill.aborted) end.abort();
    const refused = launch.enter == null ? null : await enterPartition(launch.enter, process.pid);
    if (refused !== null) {
      end.abort();
      await process.ended;
      return refused;
    }
    process.priority?.follow(launch.policy);
    process.priority?.begin(workOf(launch.policy));
    process.observed?.noteWork(launch);
    const request = { environment: variablesOf(launch), arguments: [String(launch.job.inputSize)] };
    process.program.resume(JSON.stringify(request), launch.job.parameters);
    return succeed({ ...process, isWarm: true, preparedAtMs, startedAtMs: clock.nowMs() });
  }

  /** Called after a launch. Starts processes until the task has as many pre-warmed processes as it requests. */
  refill(launch: LaunchSpec<AttemptJob>): void {
    const nowMs = this.#deps.clock.monotonicMs();
    const key = keyOf(launch);
    const bucket = this.#buckets.get(key) ?? newBucket(launch);
    this.#buckets.set(key, bucket);
    bucket.usedAtMs = nowMs;
    this.#cancel ??= this.#deps.clock.every(EXPIRY_CHECK_MS, () => this.#expire());
    if (this.#isStopped || nowMs < bucket.cooldownUntilMs) return;
    while (bucket.ready.length + bucket.warming < (launch.policy.warm ?? 0))
      void this.#warmUp(launch, bucket);
  }

  /** Stops the idle processes of a deleted task. */
  forget(taskId: string): void {
    for (const bucket of this.#buckets.values()) if (bucket.taskId === taskId) bucket.usedAtMs = LONG_AGO;
    this.#expire();
  }

  /** Kills all idle processes, because a run needs their resources. */
  async evictIdle(): Promise<void> {
    for (const bucket of this.#buckets.values()) {
      bucket.cooldownUntilMs = this.#deps.clock.monotonicMs() + COOLDOWN_MS;
      bucket.ready.splice(0);
    }
    const idle = [...this.#ends].filter(([end]) => !this.#serving.has(end));
    for (const [end] of idle) end.abort(EVICTED);
    await Promise.all(idle.map(([, exited]) => exited));
  }

  /** Kills all processes. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#cancel?.();
    for (const end of this.#ends.keys()) end.abort();
    await Promise.all(this.#ends.values());
  }

  async #warmUp(launch: LaunchSpec<AttemptJob>, bucket: Bucket): Promise<void> {
    const { start, readMemoryBytes, clock, logger } = this.#deps;
    const end = new AbortController();
    const exited = Promise.withResolvers<void>();
    this.#ends.set(end, exited.promise);
    bucket.warming += 1;
    const giveUp = clock.after(WARM_UP_MS, () => end.abort());
    const process = await start(launch, end.signal);
    const isReady = process !== null && (await process.program.warmed);
    giveUp();
    bucket.warming -= 1;
    if (isReady && !end.signal.aborted) {
      const idle = { process, end, memoryBytes: readMemoryBytes(process.pid) };
      bucket.ready.push(idle);
      // An idle process can be killed from outside, for example when memory runs out.
      void process.ended.then(() => remove(bucket.ready, idle));
      this.#trim(this.#options.memoryBytes, ({ memoryBytes }) => Math.max(1, memoryBytes));
      this.#trim(this.#options.processes, () => 1);
    } else if (!this.#isStopped && end.signal.reason !== EVICTED) {
      bucket.cooldownUntilMs = clock.monotonicMs() + COOLDOWN_MS;
      logger.warn(
        { taskId: launch.taskId, command: launch.process.command },
        'no process could be pre-warmed for a task: its runs start cold',
      );
      end.abort();
    }
    await process?.ended;
    this.#ends.delete(end);
    exited.resolve();
  }

  #expire(): void {
    const nowMs = this.#deps.clock.monotonicMs();
    for (const [key, bucket] of this.#buckets) {
      if (nowMs - bucket.usedAtMs < this.#options.idleMs) continue;
      for (const { end } of bucket.ready.splice(0)) end.abort();
      if (bucket.warming === 0) this.#buckets.delete(key);
    }
    if (this.#buckets.size > 0) return;
    this.#cancel?.();
    this.#cancel = null;
  }

  /** Evicts idle processes beyond a limit, starting with the least recently used task of the tenant with the most. */
  #trim(limit: number, sizeOf: (idle: IdleProcess) => number): void {
    const kept = new TenantLru<number, () => void>(limit, (evict) => evict());
    for (const bucket of [...this.#buckets.values()].sort((a, b) => a.usedAtMs - b.usedAtMs))
      for (const idle of [...bucket.ready]) {
        const evict = (): void => {
          remove(bucket.ready, idle);
          bucket.cooldownUntilMs = this.#deps.clock.monotonicMs() + COOLDOWN_MS;
          idle.end.abort();
        };
        if (sizeOf(idle) > limit) evict();
        else kept.set(bucket.tenant, idle.process.pid, evict, sizeOf(idle));
      }
  }
}

const newBucket = ({ taskId, policy }: LaunchSpec): Bucket => ({
  taskId,
  tenant: policy.tenant?.name ?? DEFAULT_TENANT,
  ready: [],
  warming: 0,
  usedAtMs: LONG_AGO,
  cooldownUntilMs: LONG_AGO,
});

/** Runs with the same key differ only in their input. The task id suffices, because a task's file never changes. */
const keyOf = ({ taskId, cpus, process }: LaunchSpec): string =>
  JSON.stringify([taskId, cpus, process.command, process.cpuLimit, process.memoryBytes]);

function remove<T>(list: T[], item: T): void {
  const index = list.indexOf(item);
  if (index >= 0) list.splice(index, 1);
}
