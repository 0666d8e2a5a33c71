/** The instances of one function version on this node, and the calls from all routers that wait for them. */
import type { Instance } from '../../protocols/schema/instance.ts';
import { type Call, type CallResult, notStarted } from '../../protocols/schema/invocation.ts';
import type { Task } from '../../protocols/schema/task.ts';
import type { Clock } from '../lib/ports.ts';
import type { Tables } from '../state/tables.ts';
import type { FunctionLogs, LogWriter } from './function-logs.ts';
import { HostedInstance, type HostedInstanceDependencies } from './hosted-instance.ts';
import { MAX_QUEUED_BYTES, MAX_QUEUED_CALLS, type Policy, policyOf, takesCalls } from './policy.ts';

/** A call that waits longer goes back to its router, which may know a free instance by now. */
const MAX_WAIT_MS = 1000;
export const NO_INSTANCE = notStarted('no instance of the function is ready');
const BUSY = notStarted('all instances of the function are busy');

export interface HostedFunctionDependencies
  extends Pick<HostedInstanceDependencies, 'residents' | 'callMaster' | 'logger'> {
  readonly tables: Tables;
  readonly logs: FunctionLogs;
  readonly clock: Clock;
}

interface Waiting {
  readonly call: Call;
  readonly sinceMs: number;
  readonly resolve: (result: CallResult) => void;
}

export class HostedFunction {
  readonly #task: Task;
  readonly #deps: HostedFunctionDependencies;
  readonly #log: LogWriter;
  readonly #instances = new Map<string, HostedInstance>();
  readonly #queue: Waiting[] = [];
  #queuedBytes = 0;
  #policy: Policy;

  constructor(task: Task, dependencies: HostedFunctionDependencies) {
    this.#task = task;
    this.#deps = dependencies;
    this.#policy = policyOf(dependencies.tables, task);
    this.#log = dependencies.logs.writerFor(task);
  }

  get isEmpty(): boolean {
    return this.#instances.size === 0;
  }

  get isBusy(): boolean {
    return this.#instances.values().some(({ calls }) => calls > 0);
  }

  /** @param records all instances that the table has for this function version on this node */
  follow(records: readonly Instance[]): void {
    this.#policy = policyOf(this.#deps.tables, this.#task);
    const byId = new Map(records.map((record) => [record.spec.id, record]));
    for (const [id, { isFinished }] of this.#instances) if (isFinished) this.#instances.delete(id);
    for (const [id, record] of byId)
      if (!this.#instances.has(id)) this.#instances.set(id, this.#open(record));
    for (const [id, instance] of this.#instances) instance.follow(byId.get(id));
    this.#pump();
    const oldestMs = this.#deps.clock.monotonicMs() - MAX_WAIT_MS;
    while (this.#queue[0] !== undefined && this.#queue[0].sinceMs < oldestMs) this.#take()?.resolve(BUSY);
  }

  call(call: Call): Promise<CallResult> {
    return new Promise((resolve) => {
      if (this.#queue.length >= MAX_QUEUED_CALLS || this.#queuedBytes >= MAX_QUEUED_BYTES)
        return resolve(BUSY);
      this.#queue.push({ call, sinceMs: this.#deps.clock.monotonicMs(), resolve });
      this.#queuedBytes += call.event.length;
      this.#pump();
    });
  }

  async close(): Promise<void> {
    await Promise.all(this.#instances.values().map((instance) => instance.close()));
    this.#pump();
  }

  #open(record: Instance): HostedInstance {
    return new HostedInstance(record, {
      ...this.#deps,
      isLimited: () => this.#policy.isLimited,
      onLog: this.#log,
      onChange: () => this.#pump(),
    });
  }

  #take(): Waiting | undefined {
    const waiting = this.#queue.shift();
    this.#queuedBytes -= waiting?.call.event.length ?? 0;
    return waiting;
  }

  #pump(): void {
    while (this.#queue.length > 0) {
      const instance = this.#choose();
      const waiting = instance === 'wait' ? undefined : this.#take();
      if (waiting === undefined) return;
      if (instance instanceof HostedInstance) void this.#execute(instance, waiting);
      else waiting.resolve(NO_INSTANCE);
    }
  }

  /** The least busy active instance. Without any, a single instance serves calls although it has no allocation. */
  #choose(): HostedInstance | 'wait' | 'none' {
    let active: HostedInstance | undefined;
    let unallocated: HostedInstance | undefined;
    let isOpening = false;
    for (const instance of this.#instances.values()) {
      if (!takesCalls(instance.record, this.#policy)) continue;
      isOpening ||= instance.phase === 'opening';
      if (instance.phase !== 'open') continue;
      if (instance.record.state !== 'active') unallocated ??= instance;
      else if (active === undefined || instance.calls < active.calls) active = instance;
    }
    const best = active ?? unallocated;
    if (best === undefined) return isOpening ? 'wait' : 'none';
    return best.calls < this.#policy.concurrency ? best : 'wait';
  }

  async #execute(instance: HostedInstance, { call, resolve }: Waiting): Promise<void> {
    const result = await instance.call(call);
    this.#pump();
    if (result.type === 'error') {
      const { type, message, stack } = result.error;
      const text = stack.includes(message) && stack !== '' ? stack : `${type}: ${message}\n${stack}`;
      this.#log({ requestId: call.requestId, stream: 'error', text });
    }
    resolve(result);
  }
}
