/** The audit trail: a bounded list of the latest entries. */

import { supports } from '../../../protocols/schema/features.ts';
import type { AuditEntry } from '../../../protocols/schema/token.ts';
import type { RowOf } from './snapshot.ts';
import type { Table } from './table.ts';

export const KEPT_AUDIT_ENTRIES = 10_000;

/** Leaves out what a member at the feature level would drop, so that all members store the same entry. */
export function entryAtLevel(entry: AuditEntry, level: number): AuditEntry {
  const { clientAddress: _clientAddress, ...older } = entry;
  return supports(level, 'clientAddresses') ? entry : older;
}

export class AuditTrail implements Table {
  readonly rowTypes = ['audit'] as const;
  /** Oldest first. Entries before `#first` have expired. */
  #entries: AuditEntry[] = [];
  #first = 0;

  append(entry: AuditEntry): void {
    this.#entries.push(entry);
    if (this.#entries.length - this.#first > KEPT_AUDIT_ENTRIES) this.#first += 1;
    if (this.#first < KEPT_AUDIT_ENTRIES) return;
    this.#entries = this.#entries.slice(this.#first);
    this.#first = 0;
  }

  entries(): readonly AuditEntry[] {
    return this.#entries.slice(this.#first);
  }

  rows(): RowOf<'audit'>[] {
    return this.entries().map((entry) => ({ type: 'audit', entry }));
  }

  restore({ entry }: RowOf<'audit'>): void {
    this.append(entry);
  }

  clear(): void {
    this.#entries = [];
    this.#first = 0;
  }

  toJSON(): unknown {
    return this.entries();
  }
}
