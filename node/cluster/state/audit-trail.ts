/** The audit trail: a bounded list of the latest entries. */

import type { AuditEntry } from '../../../protocols/schema/token.ts';
import { NO_TENANT, TenantLru } from '../../base/lib/tenant-shares.ts';
import { RecordTable } from './table.ts';

export const KEPT_AUDIT_ENTRIES = 10_000;

export class AuditTrail extends RecordTable<'audit'> {
  #entries = new TenantLru<number, AuditEntry>(KEPT_AUDIT_ENTRIES);
  #appended = 0;

  constructor() {
    super('audit', 'entry');
  }

  put(entry: AuditEntry): void {
    this.#entries.set(entry.tenant ?? NO_TENANT, this.#appended++, entry);
  }

  /** Oldest first. */
  all(): readonly AuditEntry[] {
    return this.#entries.values();
  }

  clear(): void {
    this.#entries = new TenantLru(KEPT_AUDIT_ENTRIES);
  }
}
