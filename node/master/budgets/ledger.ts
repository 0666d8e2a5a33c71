/**
 * The block table as it will be once the master's proposals are applied. The ledger also keeps the scheduler's
 * reservations in sync with that table.
 */

import { type BudgetBlock, fenceOf, isGuarantee, processesOf } from '../../../protocols/schema/budget.ts';
import type { Command } from '../../../protocols/schema/command.ts';
import type { Cancel } from '../../base/lib/ports.ts';
import { policyOf } from '../../calls/routing/policy.ts';
import { ownerOf, WORKERS } from '../../cluster/state/blocks.ts';
import { changesFunctions } from '../../cluster/state/references.ts';
import type { ProposerDependencies } from '../propose.ts';
import type { Demands } from '../runs/demands.ts';
import { type DomainOffer, keyOf } from '../scheduler/capacity/offers.ts';
import { Tally } from '../scheduler/capacity/tally.ts';

export interface LedgerDependencies extends ProposerDependencies {
  readonly demands: Pick<Demands, 'charged' | 'reserve' | 'reserveProcesses' | 'unreserve'>;
}

export class BlockLedger {
  readonly #deps: LedgerDependencies;
  /** A block has at most one proposal in flight. */
  readonly #proposed = new Map<string, BudgetBlock>();
  /** The proposed blocks that are new, by task id and block id. */
  readonly #created = new Map<string, Map<string, BudgetBlock>>();
  readonly #blocks = new Tally<string>();

  constructor(dependencies: LedgerDependencies) {
    this.#deps = dependencies;
  }

  start(): Cancel {
    const { stateStore, demands } = this.#deps;
    const recount = (): void => {
      for (const { spec } of stateStore.blocks.all()) if (!this.#proposed.has(spec.id)) this.#settle(spec.id);
    };
    recount();
    return stateStore.onApplied((command) => {
      if (command.type === 'instance-put') this.#settle(command.instance.spec.id);
      if (command.type === 'instance-remove') this.#settle(command.id);
      // A deploy may bring a limit, and a version that goes live joins the count of its function.
      if (command.type.startsWith('tenant-') || changesFunctions(command.type)) recount();
      if (command.type !== 'call-usage') return;
      for (const { spec, isAllocated } of stateStore.blocks.all()) if (isAllocated) demands.charged(spec);
    });
  }

  ofTask(taskId: string): readonly BudgetBlock[] {
    const committed = this.#deps.stateStore.blocks
      .ofTask(taskId)
      .map((each) => this.#proposed.get(each.spec.id) ?? each);
    const created = this.#created.get(taskId);
    return created === undefined ? committed : [...committed, ...created.values()];
  }

  workers(): readonly BudgetBlock[] {
    return this.ofTask(WORKERS);
  }

  /** The number of blocks of processes that all functions have on the domain. */
  blocksOn(domain: Pick<DomainOffer, 'node' | 'domain'>): number {
    return this.#blocks.of(keyOf(domain));
  }

  /**
   * The blocks of processes that are being released or drained. They count against limits until their nodes have
   * returned the capacity.
   */
  returning(): readonly BudgetBlock[] {
    return this.#deps.stateStore.blocks
      .all()
      .map((each) => this.#proposed.get(each.spec.id) ?? each)
      .filter(({ state }) => state === 'releasing' || state === 'draining');
  }

  isChanging({ spec }: BudgetBlock): boolean {
    return this.#proposed.has(spec.id);
  }

  /** `create`, `update` and `remove` each resolve with whether the change was committed. */
  create(fields: Omit<BudgetBlock, 'generation'>): Promise<boolean> {
    return this.update({ ...fields, generation: 0 }, {});
  }

  update(
    { spec, assignment, state, isAllocated, processes, processType, isProven, generation }: BudgetBlock,
    change: Partial<BudgetBlock>,
  ): Promise<boolean> {
    const size = {
      ...(processes !== undefined && { processes }),
      ...(processType !== undefined && { processType }),
      ...(isProven && { isProven }),
    };
    const block = { spec, assignment, state, isAllocated, ...size, ...change, generation: generation + 1 };
    return this.#propose(block, { type: 'instance-put', instance: block, atMs: this.#deps.clock.nowMs() });
  }

  remove(block: BudgetBlock): Promise<boolean> {
    const command = {
      type: 'instance-remove',
      ...fenceOf(block),
      atMs: this.#deps.clock.nowMs(),
    } as const;
    return this.#propose({ ...block, state: 'draining', generation: block.generation + 1 }, command);
  }

  async #propose(next: BudgetBlock, command: Command): Promise<boolean> {
    const { propose } = this.#deps;
    const { id } = next.spec;
    const taskId = ownerOf(next);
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
    const proposed = this.#proposed.get(id);
    const taskId = proposed === undefined ? '' : ownerOf(proposed);
    this.#proposed.delete(id);
    this.#created.get(taskId)?.delete(id);
    if (this.#created.get(taskId)?.size === 0) this.#created.delete(taskId);
    const record = stateStore.blocks.get(id);
    this.#blocks.release(id);
    if (record === undefined) demands.unreserve(id);
    else this.#count(record, 'committed');
  }

  #count(record: BudgetBlock, state: 'pending' | 'committed'): void {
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
