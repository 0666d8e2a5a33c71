/**
 * Maps partitions to resctrl control groups. A group has one mask per LLC domain, so one CLOSID can serve one
 * partition in each domain. A group keeps the name of the lease that created it.
 */
import type { Span } from '../allocation/spans.ts';

interface Entry {
  readonly group: string;
  readonly domain: number;
  /** The mask last written; null before the first write. */
  span: Span | null;
}

export class GroupTable {
  readonly #entries = new Map<string, Entry>();

  get groups(): ReadonlySet<string> {
    return new Set([...this.#entries.values()].map(({ group }) => group));
  }

  groupOf(partition: string): string | undefined {
    return this.#entries.get(partition)?.group;
  }

  /** Returns a group that has no partition in the domain. */
  unusedIn(domain: number): string | undefined {
    return [...this.groups].find((group) => this.spanOf(group, domain) === undefined);
  }

  spanOf(group: string, domain: number): Span | null | undefined {
    return [...this.#entries.values()].find((each) => each.group === group && each.domain === domain)?.span;
  }

  add(partition: string, group: string, domain: number): void {
    this.#entries.set(partition, { group, domain, span: null });
  }

  setSpan(partition: string, span: Span): void {
    const entry = this.#entries.get(partition);
    if (entry !== undefined) entry.span = span;
  }

  /** Whether the partition's group also serves a partition in another domain. */
  isReused(partition: string): boolean {
    const group = this.groupOf(partition);
    return [...this.#entries].some(([id, entry]) => id !== partition && entry.group === group);
  }

  rename(from: string, to: string): void {
    const entry = this.#entries.get(from);
    if (entry !== undefined) this.#entries.set(to, entry);
    this.delete(from);
  }

  delete(partition: string): void {
    this.#entries.delete(partition);
  }
}
