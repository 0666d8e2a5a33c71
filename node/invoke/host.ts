/**
 * Runs the instances that this node's copy of the table assigns to it, and no others. Nothing has to be told to stop,
 * so no lost message, restart or change of master leaves an orphan.
 */
import type { NodeId } from '../../protocols/schema/fields.ts';
import { fenceOf } from '../../protocols/schema/instance.ts';
import { type Call, type CallResult, notStarted } from '../../protocols/schema/invocation.ts';
import { HostedFunction, type HostedFunctionDependencies, NO_INSTANCE } from './hosted-function.ts';

export interface HostDependencies extends HostedFunctionDependencies {
  readonly self: NodeId;
  readonly hasLease: () => boolean;
}

export class InstanceHost {
  readonly #deps: HostDependencies;
  readonly #functions = new Map<string, HostedFunction>();
  #state: 'running' | 'leaving' | 'stopped' = 'running';

  constructor(dependencies: HostDependencies) {
    this.#deps = dependencies;
  }

  get isBusy(): boolean {
    return this.#functions.values().some(({ isBusy }) => isBusy);
  }

  /** Call after every change of the table, and periodically. */
  follow(): void {
    const { tables, self, hasLease, callMaster } = this.#deps;
    if (this.#state === 'stopped') return;
    const byTask = Map.groupBy(hasLease() ? tables.instances.onNode(self) : [], ({ spec }) => spec.taskId);
    for (const [taskId, records] of byTask) {
      if (this.#functions.has(taskId)) continue;
      const task = tables.task(taskId);
      if (task !== undefined) this.#functions.set(taskId, new HostedFunction(task, this.#deps));
      // The function was deleted before this node opened its instances.
      else for (const record of records) void callMaster({ type: 'instance-released', ...fenceOf(record) });
    }
    for (const [taskId, hosted] of this.#functions) {
      hosted.follow(byTask.get(taskId) ?? []);
      if (hosted.isEmpty) this.#functions.delete(taskId);
    }
  }

  call(taskId: string, call: Call): Promise<CallResult> {
    if (this.#state !== 'running') return Promise.resolve(notStarted('the node of its instance is stopping'));
    return this.#functions.get(taskId)?.call(call) ?? Promise.resolve(NO_INSTANCE);
  }

  /** From now on, new calls go back to their routers. */
  leave(): void {
    if (this.#state === 'running') this.#state = 'leaving';
  }

  async stop(): Promise<void> {
    this.#state = 'stopped';
    await Promise.all(this.#functions.values().map((hosted) => hosted.close()));
  }
}
