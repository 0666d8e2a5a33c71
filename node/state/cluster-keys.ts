/** The id of the key that seals secrets. Removing a member makes a rotation due, because that member knows the key. */

import type { KeyId, SealedSecret } from '../../protocols/schema/secret.ts';
import type { RowOf } from './snapshot.ts';
import type { Table } from './table.ts';

export class ClusterKeyTable implements Table {
  readonly rowTypes = ['cluster-key'] as const;
  #current: KeyId | null = null;
  #removals = 0;
  /** The number of removals that preceded the creation of the current key. */
  #covered = 0;

  /** Null until the first secret is submitted. */
  get current(): KeyId | null {
    return this.#current;
  }

  /** The total number of member removals. */
  get removals(): number {
    return this.#removals;
  }

  /** Whether only members know the current key. */
  get isFresh(): boolean {
    return this.#current !== null && this.#removals === this.#covered;
  }

  /** Rejects a key that was created before the last removal, because the removed member may know it. */
  put(id: KeyId, removals: number): boolean {
    if (removals !== this.#removals) return false;
    this.#current = id;
    this.#covered = removals;
    return true;
  }

  memberRemoved(): void {
    this.#removals += 1;
  }

  /** Rejects secrets that are sealed under an old key, or under one that is due for rotation. */
  accepts(secrets: readonly SealedSecret[]): boolean {
    return secrets.every(({ sealed }) => sealed?.keyId === this.#current && this.isFresh);
  }

  rows(): RowOf<'cluster-key'>[] {
    return [
      { type: 'cluster-key', current: this.#current, removals: this.#removals, covered: this.#covered },
    ];
  }

  restore({ current, removals, covered }: RowOf<'cluster-key'>): void {
    this.#current = current;
    this.#removals = removals;
    this.#covered = covered;
  }

  clear(): void {
    this.#current = null;
    this.#removals = this.#covered = 0;
  }

  toJSON(): unknown {
    return [this.#current, this.#removals, this.#covered];
  }
}
