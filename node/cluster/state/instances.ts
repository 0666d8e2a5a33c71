/** The table of resident instances (long-lived function processes), and the CPUs and cache ways that they hold. */
import type { InstanceRecord } from '../../../protocols/schema/instance.ts';
import type { NodeId } from '../consensus/types.ts';
import { AllocatedWays, holderOf } from './allocated-ways.ts';
import type { Row, RowOf } from './snapshot.ts';
import type { Table } from './table.ts';

type Index = Map<string, Map<string, InstanceRecord>>;

export class InstanceTable implements Table {
  readonly rowTypes = ['instance'] as const;
  readonly #records = new Map<string, InstanceRecord>();
  readonly #byTask: Index = new Map();
  readonly #byNode: Index = new Map();
  readonly #allocated = new AllocatedWays();

  get allocated(): Pick<AllocatedWays, 'on'> {
    return this.#allocated;
  }

  get(id: string): InstanceRecord | undefined {
    return this.#records.get(id);
  }

  /** Returns the instances, oldest first. `ofTask` and `onNode` use the same order. */
  all(): readonly InstanceRecord[] {
    return [...this.#records.values()];
  }

  ofTask(taskId: string): readonly InstanceRecord[] {
    return [...(this.#byTask.get(taskId)?.values() ?? [])];
  }

  onNode(node: NodeId): readonly InstanceRecord[] {
    return [...(this.#byNode.get(node)?.values() ?? [])];
  }

  /** Adds or updates an instance. An update must not change the instance's task or node. */
  put(record: InstanceRecord): void {
    const { spec, assignment } = record;
    this.#free(spec.id);
    this.#records.set(spec.id, record);
    for (const [index, key] of this.#indexes(record))
      index.set(key, (index.get(key) ?? new Map()).set(spec.id, record));
    if (record.isAllocated) this.#allocated.add(holderOf(spec, assignment));
  }

  delete(record: InstanceRecord): void {
    const { id } = record.spec;
    this.#free(id);
    this.#records.delete(id);
    for (const [index, key] of this.#indexes(record)) {
      index.get(key)?.delete(id);
      if (index.get(key)?.size === 0) index.delete(key);
    }
  }

  rows(): Row[] {
    return this.all().map((instance) => ({ type: 'instance', instance }));
  }

  restore(row: RowOf<'instance'>): void {
    this.put(row.instance);
  }

  clear(): void {
    for (const record of this.all()) this.delete(record);
  }

  #free(id: string): void {
    const known = this.#records.get(id);
    if (known?.isAllocated) this.#allocated.remove(holderOf(known.spec, known.assignment));
  }

  #indexes({ spec, assignment }: InstanceRecord): readonly (readonly [Index, string])[] {
    return [
      [this.#byTask, spec.taskId],
      [this.#byNode, assignment.node],
    ];
  }
}
