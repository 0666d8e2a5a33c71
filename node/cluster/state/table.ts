/** What the state machine needs from each table in `registry.ts`, and the storage that simple tables share. */
import type { BlobRef } from '../../../protocols/schema/files.ts';
import type { Row } from './snapshot.ts';

export interface Table {
  /** The snapshot rows that belong to this table. */
  readonly rowTypes: readonly Row['type'][];
  /**
   * Returns the table's rows, in a deterministic order. Rows are encoded later, so a table replaces its records and
   * never mutates them. A table must have no rows below the feature level that introduced it.
   */
  rows(featureLevel: number): Iterable<Row>;
  /** Receives the table's own rows in their original order, after `clear`. */
  restore(row: Row): void;
  clear(): void;
  /** The blobs that the table refers to, for replication, garbage collection and backups. */
  blobs?(): Iterable<BlobRef>;
}

/** Records in insertion order. Replacing a record does not change its position. */
export class Records<Item> {
  protected readonly byKey = new Map<string, Item>();

  get isEmpty(): boolean {
    return this.byKey.size === 0;
  }
  /** Oldest first. */
  all(): readonly Item[] {
    return [...this.byKey.values()];
  }
  clear(): void {
    this.byKey.clear();
  }
}

/** Records that are identified by some of their fields. */
export abstract class RecordsByKey<Key, Item extends Key> extends Records<Item> {
  protected abstract keyOf(key: Key): string;

  get(key: Key): Item | undefined {
    return this.byKey.get(this.keyOf(key));
  }
  put(item: Item): void {
    this.byKey.set(this.keyOf(item), item);
  }
  delete(key: Key): boolean {
    return this.byKey.delete(this.keyOf(key));
  }
  deleteWhere(matches: (item: Item) => boolean): void {
    for (const item of this.all()) if (matches(item)) this.delete(item);
  }
}

export type Name = Readonly<Record<'tenant' | 'name', string>>;

export class RecordsByName<Item extends Name> extends RecordsByKey<Name, Item> {
  protected keyOf({ tenant, name }: Name): string {
    return `${tenant}\n${name}`;
  }
  named(name: Name): Item | undefined {
    return this.get(name);
  }
}

/** Records that have an id, and their name in their settings. */
export class RecordsById<Item extends { id: string; settings: Name }> extends Records<Item> {
  get(id: string): Item | undefined {
    return this.byKey.get(id);
  }
  named({ tenant, name }: Name): Item | undefined {
    return this.all().find(({ settings }) => settings.tenant === tenant && settings.name === name);
  }
  put(item: Item): void {
    this.byKey.set(item.id, item);
  }
  delete(id: string): boolean {
    return this.byKey.delete(id);
  }
  deleteWhere(matches: (settings: Item['settings']) => boolean): void {
    for (const { id, settings } of this.all()) if (matches(settings)) this.delete(id);
  }
}
