/**
 * Ends the permissions that name a deleted tenant, so that the next tenant of that name does not inherit them. Needs
 * the feature `tenantReferences`. A function's entries end for all of its versions, also for future ones, because a
 * rollback or a job that deploys the same file again does not mean the new tenant.
 */
import {
  callerOf,
  REFERENCE_SETTINGS,
  type References,
  withTenant,
} from '../../../../protocols/schema/callers.ts';
import { DEFAULT_TENANT, tenantOf } from '../../../../protocols/schema/tenant.ts';
import type { AuditEntry } from '../../../../protocols/schema/token.ts';
import { KEPT_AUDIT_ENTRIES } from '../audit-trail.ts';
import type { State } from '../registry.ts';
import { STALE } from '../results.ts';
import { changed, type Handlers } from './handler.ts';

/** How every release records the deletion of a tenant. It is part of the log's meaning. */
const DELETION = 'DELETE /tenants/:name';

/** Whether an entry that was written at `atMs` has lost the tenant that it names. */
type HasEnded = (tenant: string, atMs: number) => boolean;

export const REFERENCE_HANDLERS = {
  'references-renew': (state, { references }) => {
    const { tenants, endedReferences, versions } = state;
    if (!versions.supports('tenantReferences')) return STALE;
    const ended = endedReferences.of(callerOf(references));
    const isRenewed = (setting: keyof References, entry: string): boolean =>
      references[setting].includes(entry) && tenants.get(withTenant(entry, '').tenant) !== undefined;
    endedReferences.put(references, {
      callers: ended.callers.filter((entry) => !isRenewed('callers', entry)),
      calls: ended.calls.filter((entry) => !isRenewed('calls', entry)),
    });
    return changed(state, 'tasks');
  },
} satisfies Partial<Handlers>;

/**
 * Whether a tenant of this name may have been deleted by the given time. Only the audit trail records that, and a full
 * one may have lost it. An entry with a name that was never used waits for its first tenant.
 */
export const mayHaveBeenDeleted = (audit: readonly AuditEntry[], name: string, byMs = Infinity): boolean =>
  audit.length >= KEPT_AUDIT_ENTRIES ||
  audit.some(({ action, subject, atMs }) => action === DELETION && subject === name && atMs <= byMs);

export function endReferencesTo(state: State, name: string): void {
  if (state.versions.supports('tenantReferences')) endReferences(state, (tenant) => tenant === name);
}

/** Catches up with the deletions before the feature. An entry that is newer than its tenant means that tenant. */
export function endEarlierReferences(state: State): void {
  const audit = state.audit.all();
  const deleted = new Map<string, boolean>();
  endReferences(state, (tenant, atMs) => {
    const createdAtMs = state.tenants.get(tenant)?.createdAtMs ?? Infinity;
    if (!deleted.has(tenant)) deleted.set(tenant, mayHaveBeenDeleted(audit, tenant, createdAtMs));
    return atMs < createdAtMs && deleted.get(tenant) === true;
  });
}

/** Whether an entry of a list of `owner` has ended. The default tenant outlives its record. */
function isEnded(
  entry: string,
  owner: { tenant?: string; createdAtMs: number },
  hasEnded: HasEnded,
): boolean {
  const { tenant } = withTenant(entry, tenantOf(owner));
  return tenant !== tenantOf(owner) && tenant !== DEFAULT_TENANT && hasEnded(tenant, owner.createdAtMs);
}

function endReferences(state: State, hasEnded: HasEnded): void {
  endInFunctions(state, hasEnded);
  endInTokens(state, hasEnded);
}

function endInFunctions(state: State, hasEnded: HasEnded): void {
  for (const task of state.tasks.all())
    for (const setting of REFERENCE_SETTINGS) {
      const entries = task.settings?.[setting]?.filter((entry) => isEnded(entry, task, hasEnded)) ?? [];
      if (entries.length === 0) continue;
      const owner = { tenant: tenantOf(task), name: task.name };
      const known = state.endedReferences.of(callerOf(owner));
      const all = [...new Set([...known[setting], ...entries])];
      state.endedReferences.put(owner, { ...known, [setting]: all });
      changed(state, 'tasks');
    }
}

/** A token loses the entries, or is revoked if it has no others. */
function endInTokens(state: State, hasEnded: HasEnded): void {
  for (const token of state.tokens.apiTokens()) {
    const left = token.calls?.filter((entry) => !isEnded(entry, token, hasEnded));
    if (left === undefined || left.length === token.calls?.length || token.revokedAtMs !== null) continue;
    // The command has no time. The last audit entry is normally that of its request.
    const atMs = Math.max(token.createdAtMs, state.audit.all().at(-1)?.atMs ?? 0);
    if (left.length === 0) state.tokens.revoke(token.id, atMs);
    else state.tokens.narrow(token, left);
    changed(state, 'members');
  }
}
