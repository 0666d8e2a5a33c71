/** What the state machine needs from each table in `registry.ts`, and the storage that simple tables share. */
import type { BlobRef } from '../../../protocols/schema/files.ts';
import type { Row, RowOf } from './snapshot.ts';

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

type FieldOf<T extends Row['type']> = Exclude<keyof RowOf<T>, 'type'>;
/** The record in a row that has only one field. */
type RecordOf<T extends Row['type']> = RowOf<T>[FieldOf<T>];

/** A table whose snapshot has one row of type `T` for each record. */
export abstract class RecordTable<T extends Row['type'], Item = RecordOf<T>> implements Table {
  readonly rowTypes: readonly [T];
  readonly #field: FieldOf<T>;

  /** @param field the field of the row that contains the record */
  constructor(type: T, field: FieldOf<T>) {
    this.rowTypes = [type];
    this.#field = field;
  }

  abstract all(): readonly Item[];
  abstract put(item: Item): void;
  abstract clear(): void;

  rows(): RowOf<T>[] {
    return this.all().map((item) => ({ type: this.rowTypes[0], [this.#field]: item }) as RowOf<T>);
  }
  restore(row: RowOf<T>): void {
    this.put(row[this.#field] as Item);
  }
  toJSON(): unknown {
    return this.all();
  }
}

/** A table with at most one record. */
export class SingleRecord<T extends Row['type']> extends RecordTable<T> {
  value: RecordOf<T> | null = null;

  all(): readonly RecordOf<T>[] {
    return this.value === null ? [] : [this.value];
  }
  put(item: RecordOf<T>): void {
    this.value = item;
  }
  clear(): void {
    this.value = null;
  }
}

/** Records in insertion order. Replacing a record does not change its position. */
export abstract class Records<T extends Row['type'], Item = RecordOf<T>> extends RecordTable<T, Item> {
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

/** An index of a table: the ids of the records that share a key, in insertion order. */
export class IdsByKey {
  readonly #groups = new Map<string, Set<string>>();

  of(key: string): string[] {
    return [...(this.#groups.get(key) ?? [])];
  }
  add(key: string, id: string): void {
    this.#groups.set(key, (this.#groups.get(key) ?? new Set<string>()).add(id));
  }
  delete(key: string, id: string): void {
    const ids = this.#groups.get(key);
    if (ids?.delete(id) && ids.size === 0) this.#groups.delete(key);
  }
  clear(): void {
    this.#groups.clear();
  }
}

/** Records that are identified by some of their fields. */
export class RecordsByKey<T extends Row['type'], Key> extends Records<T, RecordOf<T> & Key> {
  readonly #keyOf: (key: Key) => string;

  constructor(type: T, field: FieldOf<T>, keyOf: (key: Key) => string) {
    super(type, field);
    this.#keyOf = keyOf;
  }

  get(key: Key): RecordOf<T> | undefined {
    return this.byKey.get(this.#keyOf(key));
  }
  put(item: RecordOf<T> & Key): void {
    this.byKey.set(this.#keyOf(item), item);
  }
  delete(key: Key): boolean {
    return this.byKey.delete(this.#keyOf(key));
  }
  deleteWhere(matches: (item: RecordOf<T>) => boolean): void {
    for (const item of this.all()) if (matches(item)) this.delete(item);
  }
}

export type Name = Readonly<Record<'tenant' | 'name', string>>;

export class RecordsByName<T extends Row['type']> extends RecordsByKey<T, Name> {
  constructor(type: T, field: FieldOf<T>) {
    super(type, field, ({ tenant, name }) => `${tenant}\n${name}`);
  }
  named(name: Name): RecordOf<T> | undefined {
    return this.get(name);
  }
}

type Identified<T extends Row['type']> = RecordOf<T> & { readonly id: string; readonly settings: Name };

/** Records that have an id, and their name in their settings. */
export class RecordsById<T extends Row['type']> extends Records<T, Identified<T>> {
  get(id: string): RecordOf<T> | undefined {
    return this.byKey.get(id);
  }
  named({ tenant, name }: Name): RecordOf<T> | undefined {
    return this.all().find(({ settings }) => settings.tenant === tenant && settings.name === name);
  }
  put(item: Identified<T>): void {
    this.byKey.set(item.id, item);
  }
  delete(id: string): boolean {
    return this.byKey.delete(id);
  }
  deleteWhere(matches: (settings: Name) => boolean): void {
    for (const { id, settings } of this.all()) if (matches(settings)) this.delete(id);
  }
}
