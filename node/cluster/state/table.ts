/** What the state machine needs from each table in `registry.ts`. */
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
