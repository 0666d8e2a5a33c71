/** The one-row table that says where the cluster stores its blobs. */
import { type BlobStorage, DEFAULT_STORAGE } from '../../../protocols/schema/blob-storage.ts';
import type { RowOf } from './snapshot.ts';
import type { Table } from './table.ts';

export class BlobStorageTable implements Table {
  readonly rowTypes = ['blob-storage'] as const;
  value: BlobStorage = DEFAULT_STORAGE;

  rows(): RowOf<'blob-storage'>[] {
    return this.value.revision === 0 ? [] : [{ type: 'blob-storage', storage: this.value }];
  }
  restore({ storage }: RowOf<'blob-storage'>): void {
    this.value = storage;
  }
  clear(): void {
    this.value = DEFAULT_STORAGE;
  }
}
