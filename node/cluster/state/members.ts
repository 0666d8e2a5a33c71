/** The table of members and their drain state. */
import { MAX_MEMBERS } from '../../../protocols/schema/fields.ts';
import type { Member } from '../../../protocols/schema/member.ts';
import type { NodeId } from '../consensus/types.ts';
import type { RowOf } from './snapshot.ts';
import type { Table } from './table.ts';

export class MemberTable implements Table {
  readonly rowTypes = ['member', 'drained'] as const;
  readonly #members = new Map<NodeId, Member>();
  readonly #drained = new Set<NodeId>();
  #list: readonly Member[] | null = null;

  /**
   * Whether the member limit is reached. It is checked when a command is applied, because concurrent admissions may
   * each have seen a free slot.
   */
  get isFull(): boolean {
    return this.#members.size >= MAX_MEMBERS;
  }

  /** Returns all members. The same array is returned until a member changes. */
  all(): readonly Member[] {
    this.#list ??= [...this.#members.values()];
    return this.#list;
  }

  get(id: NodeId): Member | undefined {
    return this.#members.get(id);
  }

  has(id: NodeId): boolean {
    return this.#members.has(id);
  }

  isDrained(id: NodeId): boolean {
    return this.#drained.has(id);
  }

  put(member: Member): void {
    this.#members.set(member.id, member);
    this.#list = null;
  }

  delete(id: NodeId): void {
    this.#members.delete(id);
    this.#drained.delete(id);
    this.#list = null;
  }

  setDrained(id: NodeId, drained: boolean): void {
    if (drained) this.#drained.add(id);
    else this.#drained.delete(id);
  }

  *rows(): Iterable<RowOf<'member' | 'drained'>> {
    for (const member of this.all()) yield { type: 'member', member };
    for (const id of this.#drained) yield { type: 'drained', id };
  }

  restore(row: RowOf<'member' | 'drained'>): void {
    if (row.type === 'member') this.put(row.member);
    else this.#drained.add(row.id);
  }

  clear(): void {
    this.#members.clear();
    this.#drained.clear();
    this.#list = null;
  }

  toJSON(): unknown {
    return [this.all(), [...this.#drained]];
  }
}
