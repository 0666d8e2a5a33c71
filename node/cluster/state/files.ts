/** The table of uploaded input files, by tenant and hash. */

import type { BlobRef, StoredFile } from '../../../protocols/schema/files.ts';
import type { RowOf } from './snapshot.ts';
import { RecordsByKey, type Table } from './table.ts';

type FileKey = Pick<StoredFile, 'tenant' | 'sha256'>;

export class FileTable extends RecordsByKey<FileKey, StoredFile> implements Table {
  readonly rowTypes = ['file'] as const;

  protected keyOf({ tenant, sha256 }: FileKey): string {
    return `${tenant} ${sha256}`;
  }

  rows(): readonly RowOf<'file'>[] {
    return this.all().map((file) => ({ type: 'file', file }));
  }

  restore({ file }: RowOf<'file'>): void {
    this.put(file);
  }

  blobs(): Iterable<BlobRef> {
    return this.all();
  }

  toJSON(): unknown {
    return this.all();
  }
}
