/** The instance table as it will be once the master's proposals are applied. It keeps the scheduler's reservations in step. */
import type { Command } from '../../../protocols/schema/command.ts';
import { fenceOf, type Instance } from '../../../protocols/schema/instance.ts';
import type { Cancel, Clock } from '../../lib/ports.ts';
import type { Tables } from '../../state/tables.ts';
import type { Propose } from '../propose.ts';
import type { Demands } from '../runs/demands.ts';

export interface LedgerDependencies {
  readonly tables: Tables;
  readonly demands: Demands;
  readonly propose: Propose;
  readonly clock: Clock;
}

export class InstanceLedger {
  readonly #deps: LedgerDependencies;
  /** An instance has at most one proposal in flight. */
  readonly #proposed = new Map<string, Instance>();

  constructor(dependencies: LedgerDependencies) {
    this.#deps = dependencies;
  }

  start(): Cancel {
    const { tables, demands } = this.#deps;
    for (const { spec } of tables.instances.all()) this.#settle(spec.id);
    return tables.onApplied((command) => {
      if (command.type === 'instance-put') this.#settle(command.instance.spec.id);
      if (command.type === 'instance-remove') this.#settle(command.id);
      if (command.type !== 'call-usage') return;
      for (const { spec, assignment, isAllocated } of tables.instances.all())
        if (isAllocated) demands.charged(spec, assignment);
    });
  }

  ofTask(taskId: string): readonly Instance[] {
    const committed = this.#deps.tables.instances
      .ofTask(taskId)
      .map((each) => this.#proposed.get(each.spec.id) ?? each);
    return [
      ...committed,
      ...this.#proposed.values().filter(({ spec, generation }) => generation === 1 && spec.taskId === taskId),
    ];
  }

  isChanging({ spec }: Instance): boolean {
    return this.#proposed.has(spec.id);
  }

  /** Each of these three resolves with whether the change was committed. */
  create(fields: Omit<Instance, 'generation'>): Promise<boolean> {
    return this.update({ ...fields, generation: 0 }, {});
  }

  update(
    { spec, assignment, state, isAllocated, generation }: Instance,
    change: Partial<Instance>,
  ): Promise<boolean> {
    const instance = { spec, assignment, state, isAllocated, ...change, generation: generation + 1 };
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
    const { demands, propose } = this.#deps;
    const { id } = next.spec;
    if (this.#proposed.has(id)) return false;
    this.#proposed.set(id, next);
    if (next.state === 'active') demands.reserve(next.spec, next.assignment, 'pending');
    const outcome = await propose(command);
    if (this.#proposed.get(id) === next) this.#settle(id);
    return outcome.ok && outcome.value.ok;
  }

  #settle(id: string): void {
    const { tables, demands } = this.#deps;
    this.#proposed.delete(id);
    const record = tables.instances.get(id);
    if (record?.isAllocated) demands.reserve(record.spec, record.assignment, 'committed');
    else demands.unreserve(id);
  }
}
