/**
 * The instance table as it will be once the master's proposals are applied. The ledger also keeps the scheduler's
 * reservations in sync with that table.
 */
import type { Command } from '../../../protocols/schema/command.ts';
import { fenceOf, type Instance, isGuarantee, processesOf } from '../../../protocols/schema/instance.ts';
import type { Cancel, Clock } from '../../base/lib/ports.ts';
import { policyOf } from '../../calls/routing/policy.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { Propose } from '../propose.ts';
import type { Demands } from '../runs/demands.ts';
import { type DomainOffer, keyOf } from '../scheduler/capacity/offers.ts';
import { Tally } from '../scheduler/capacity/tally.ts';

export interface LedgerDependencies {
  readonly stateStore: StateStore;
  readonly demands: Demands;
  readonly propose: Propose;
  readonly clock: Clock;
}

export class InstanceLedger {
  readonly #deps: LedgerDependencies;
  /** An instance has at most one proposal in flight. */
  readonly #proposed = new Map<string, Instance>();
  /** The proposed instances that are new, by task id and instance id. */
  readonly #created = new Map<string, Map<string, Instance>>();
  readonly #blocks = new Tally<string>();

  constructor(dependencies: LedgerDependencies) {
    this.#deps = dependencies;
  }

  start(): Cancel {
    const { stateStore, demands } = this.#deps;
    const recount = (): void => {
      for (const { spec } of stateStore.instances.all())
        if (!this.#proposed.has(spec.id)) this.#settle(spec.id);
    };
    recount();
    return stateStore.onApplied((command) => {
      if (command.type === 'instance-put') this.#settle(command.instance.spec.id);
      if (command.type === 'instance-remove') this.#settle(command.id);
      if (command.type.startsWith('tenant-') || command.type === 'task-limit') recount();
      if (command.type !== 'call-usage') return;
      for (const { spec, isAllocated } of stateStore.instances.all()) if (isAllocated) demands.charged(spec);
    });
  }

  ofTask(taskId: string): readonly Instance[] {
    const committed = this.#deps.stateStore.instances
      .ofTask(taskId)
      .map((each) => this.#proposed.get(each.spec.id) ?? each);
    const created = this.#created.get(taskId);
    return created === undefined ? committed : [...committed, ...created.values()];
  }

  /** The number of blocks of processes that all functions have on the domain. */
  blocksOn(domain: Pick<DomainOffer, 'node' | 'domain'>): number {
    return this.#blocks.of(keyOf(domain));
  }

  /**
   * The blocks of processes that are being released or drained. They count against limits until their nodes have
   * returned the capacity.
   */
  returning(): readonly Instance[] {
    return this.#deps.stateStore.instances
      .all()
      .map((each) => this.#proposed.get(each.spec.id) ?? each)
      .filter(({ state }) => state === 'releasing' || state === 'draining');
  }

  isChanging({ spec }: Instance): boolean {
    return this.#proposed.has(spec.id);
  }

  /** `create`, `update` and `remove` each resolve with whether the change was committed. */
  create(fields: Omit<Instance, 'generation'>): Promise<boolean> {
    return this.update({ ...fields, generation: 0 }, {});
  }

  update(
    { spec, assignment, state, isAllocated, processes, generation }: Instance,
    change: Partial<Instance>,
  ): Promise<boolean> {
    const size = processes !== undefined && { processes };
    const instance = { spec, assignment, state, isAllocated, ...size, ...change, generation: generation + 1 };
    return this.#propose(instance, { type: 'instance-put', instance, atMs: this.#deps.clock.nowMs() });
  }

  remove(instance: Instance): Promise<boolean> {
    const command = {
      type: 'instance-remove',
      ...fenceOf(instance),
      atMs: this.#deps.clock.nowMs(),
    } as const;
    return this.#propose({ ...instance, state: 'draining', generation: instance.generation + 1 }, command);
  }

  async #propose(next: Instance, command: Command): Promise<boolean> {
    const { propose } = this.#deps;
    const { id, taskId } = next.spec;
    if (this.#proposed.has(id)) return false;
    this.#proposed.set(id, next);
    if (next.generation === 1)
      this.#created.set(taskId, (this.#created.get(taskId) ?? new Map()).set(id, next));
    if (next.state === 'active' || next.generation === 1) this.#count(next, 'pending');
    const outcome = await propose(command);
    if (this.#proposed.get(id) === next) this.#settle(id);
    return outcome.ok && outcome.value.ok;
  }

  #settle(id: string): void {
    const { stateStore, demands } = this.#deps;
    const taskId = this.#proposed.get(id)?.spec.taskId ?? '';
    this.#proposed.delete(id);
    this.#created.get(taskId)?.delete(id);
    if (this.#created.get(taskId)?.size === 0) this.#created.delete(taskId);
    const record = stateStore.instances.get(id);
    this.#blocks.release(id);
    if (record === undefined) demands.unreserve(id);
    else this.#count(record, 'committed');
  }

  #count(record: Instance, state: 'pending' | 'committed'): void {
    const { stateStore, demands } = this.#deps;
    const { spec, assignment } = record;
    const task = stateStore.task(spec.taskId);
    this.#blocks.hold(spec.id, keyOf(assignment), isGuarantee(record) ? 0 : 1);
    const waysEach = task?.settings?.maxSlowdown === undefined ? 1 : assignment.ways;
    if (record.isAllocated) demands.reserve(spec, assignment, state, processesOf(record));
    else if (record.state !== 'idle' && task !== undefined && policyOf(stateStore, task).isLimited)
      demands.reserveProcesses(spec, assignment, processesOf(record), waysEach);
    else demands.unreserve(spec.id);
  }
}
