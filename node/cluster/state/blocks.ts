/** The table of budget blocks, and the CPUs and cache ways that they hold. */
import type { BlockRecord, BudgetBlock } from '../../../protocols/schema/budget.ts';
import type { NodeId } from '../consensus/types.ts';
import { AllocatedWays, holderOf } from './allocated-ways.ts';
import { RecordTable } from './table.ts';

/** Workers are listed under this key and not under their task's id, so that no call is routed to one. */
export const WORKERS = 'workers';

export const ownerOf = ({ spec, processType }: BudgetBlock): string =>
  processType === undefined ? spec.taskId : WORKERS;

type Index = Map<string, Map<string, BlockRecord>>;

export class BlockTable extends RecordTable<'instance'> {
  readonly #records = new Map<string, BlockRecord>();
  readonly #byTask: Index = new Map();
  readonly #byNode: Index = new Map();
  readonly #allocated = new AllocatedWays();

  constructor() {
    super('instance', 'instance');
  }

  get allocated(): Pick<AllocatedWays, 'on'> {
    return this.#allocated;
  }

  get(id: string): BlockRecord | undefined {
    return this.#records.get(id);
  }

  /** Returns the blocks, oldest first. `ofTask` and `onNode` use the same order. */
  all(): readonly BlockRecord[] {
    return [...this.#records.values()];
  }

  /** The blocks for the version's calls. */
  ofTask(taskId: string): readonly BlockRecord[] {
    return [...(this.#byTask.get(taskId)?.values() ?? [])];
  }

  onNode(node: NodeId): readonly BlockRecord[] {
    return [...(this.#byNode.get(node)?.values() ?? [])];
  }

  /** Returns the nodes that have blocks. */
  nodes(): readonly NodeId[] {
    return [...this.#byNode.keys()];
  }

  /** Adds or updates a block. An update must not change the block's task or node. */
  put(record: BlockRecord): void {
    const { spec, assignment } = record;
    this.#free(spec.id);
    this.#records.set(spec.id, record);
    for (const [index, key] of this.#indexes(record))
      index.set(key, (index.get(key) ?? new Map()).set(spec.id, record));
    if (record.isAllocated) this.#allocated.add(holderOf(spec, assignment));
  }

  delete(record: BlockRecord): void {
    const { id } = record.spec;
    this.#free(id);
    this.#records.delete(id);
    for (const [index, key] of this.#indexes(record)) {
      index.get(key)?.delete(id);
      if (index.get(key)?.size === 0) index.delete(key);
    }
  }

  clear(): void {
    for (const record of this.all()) this.delete(record);
  }

  #free(id: string): void {
    const known = this.#records.get(id);
    if (known?.isAllocated) this.#allocated.remove(holderOf(known.spec, known.assignment));
  }

  #indexes(record: BlockRecord): readonly (readonly [Index, string])[] {
    return [
      [this.#byTask, ownerOf(record)],
      [this.#byNode, record.assignment.node],
    ];
  }
}
