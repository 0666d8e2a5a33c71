/** The id of the key that seals secrets. Removing a member makes a rotation due, because that member knows the key. */

import type { KeyId, SealedSecret } from '../../../protocols/schema/secret.ts';
import type { RowOf } from './snapshot.ts';
import type { Table } from './table.ts';

export class ClusterKeyTable implements Table {
  readonly rowTypes = ['cluster-key'] as const;
  #current: KeyId | null = null;
  #removals = 0;
  /** The number of member removals before the current key was created. */
  #covered = 0;

  /** The id of the current key. Null until the first secret is submitted. */
  get current(): KeyId | null {
    return this.#current;
  }

  /** The total number of member removals. */
  get removals(): number {
    return this.#removals;
  }

  /** Whether a key exists and no member has been removed since its creation, so that only members know it. */
  get isFresh(): boolean {
    return this.#current !== null && this.#removals === this.#covered;
  }

  /**
   * Sets the current key. Returns false for a key created before the last removal, which the removed member may know.
   */
  put(id: KeyId, removals: number): boolean {
    if (removals !== this.#removals) return false;
    this.#current = id;
    this.#covered = removals;
    return true;
  }

  memberRemoved(): void {
    this.#removals += 1;
  }

  /** Whether all secrets are sealed under the current key, and that key is not due for rotation. */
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
