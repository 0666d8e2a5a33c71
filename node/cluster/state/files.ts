/** The table of uploaded input files, by tenant and hash. */

import type { BlobRef, StoredFile } from '../../../protocols/schema/files.ts';
import type { RowOf } from './snapshot.ts';
import type { Table } from './table.ts';

type FileKey = Pick<StoredFile, 'tenant' | 'sha256'>;

const keyOf = ({ tenant, sha256 }: FileKey): string => `${tenant} ${sha256}`;

export class FileTable implements Table {
  readonly rowTypes = ['file'] as const;
  readonly #files = new Map<string, StoredFile>();

  get isEmpty(): boolean {
    return this.#files.size === 0;
  }

  get(key: FileKey): StoredFile | undefined {
    return this.#files.get(keyOf(key));
  }

  all(): readonly StoredFile[] {
    return [...this.#files.values()];
  }

  put(file: StoredFile): void {
    this.#files.set(keyOf(file), file);
  }

  delete(key: FileKey): boolean {
    return this.#files.delete(keyOf(key));
  }

  deleteWhere(matches: (file: StoredFile) => boolean): void {
    for (const file of this.#files.values()) if (matches(file)) this.delete(file);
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

  clear(): void {
    this.#files.clear();
  }

  toJSON(): unknown {
    return this.all();
  }
}
