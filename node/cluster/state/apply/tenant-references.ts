/**
 * A reference is an entry of `callers` or `calls` that names another tenant. It ends when that tenant is deleted, so
 * that the next tenant of the name does not inherit it. A function's reference stays ended in all versions, because a
 * rollback or a job that deploys the same file again does not mean the new tenant. Only `references-renew` revives it.
 */
import {
  callerOf,
  REFERENCE_SETTINGS,
  type References,
  withTenant,
} from '../../../../protocols/schema/callers.ts';
import type { Task } from '../../../../protocols/schema/task.ts';
import { DEFAULT_TENANT, tenantOf } from '../../../../protocols/schema/tenant.ts';
import type { ApiToken, AuditEntry } from '../../../../protocols/schema/token.ts';
import { KEPT_AUDIT_ENTRIES } from '../audit-trail.ts';
import type { State } from '../registry.ts';
import { STALE } from '../results.ts';
import { changed, type Handlers } from './handler.ts';

/** Whether a reference that was written at `atMs` has lost the tenant that it names. */
type HasEnded = (tenant: string, atMs: number) => boolean;

export function endReferencesTo(state: State, name: string): void {
  if (state.versions.supports('tenantReferences')) endReferences(state, (tenant) => tenant === name);
}

function endReferences(state: State, hasEnded: HasEnded): void {
  const endedAmong = (
    entries: readonly string[],
    owner: { tenant?: string; createdAtMs: number },
  ): string[] =>
    entries.filter((entry) => {
      const { tenant } = withTenant(entry, tenantOf(owner));
      // The default tenant outlives its record.
      return tenant !== tenantOf(owner) && tenant !== DEFAULT_TENANT && hasEnded(tenant, owner.createdAtMs);
    });
  for (const task of state.tasks.all())
    for (const setting of REFERENCE_SETTINGS)
      endInFunction(state, task, setting, endedAmong(task.settings?.[setting] ?? [], task));
  for (const token of state.tokens.apiTokens())
    endInToken(state, token, endedAmong(token.calls ?? [], token));
}

function endInFunction(state: State, task: Task, setting: keyof References, ended: string[]): void {
  if (ended.length === 0) return;
  const owner = { tenant: tenantOf(task), name: task.name };
  const known = state.endedReferences.of(callerOf(owner));
  state.endedReferences.put(owner, { ...known, [setting]: [...new Set([...known[setting], ...ended])] });
  changed(state, 'tasks');
}

/** A token loses the references, or is revoked if it has no others. */
function endInToken(state: State, token: ApiToken, ended: string[]): void {
  if (ended.length === 0 || token.revokedAtMs !== null) return;
  const left = token.calls?.filter((entry) => !ended.includes(entry)) ?? [];
  // The command has no time. The last audit entry is normally that of its request.
  const atMs = Math.max(token.createdAtMs, state.audit.all().at(-1)?.atMs ?? 0);
  if (left.length === 0) state.tokens.revoke(token.id, atMs);
  else state.tokens.narrow(token, left);
  changed(state, 'members');
}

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

/** Applies the deletions from before the feature. A reference that is newer than its tenant means that tenant. */
export function endEarlierReferences(state: State): void {
  const audit = state.audit.all();
  const deleted = new Map<string, boolean>();
  endReferences(state, (tenant, atMs) => {
    const createdAtMs = state.tenants.get(tenant)?.createdAtMs ?? Infinity;
    const wasDeleted = deleted.getOrInsertComputed(tenant, () =>
      mayHaveBeenDeleted(audit, tenant, createdAtMs),
    );
    return wasDeleted && atMs < createdAtMs;
  });
}

/** A deleted tenant leaves no row, only this action in the audit trail. Stored logs replay with it, so it is frozen. */
const DELETION = 'DELETE /tenants/:name';

/** A full audit trail may have lost the deletion. A reference to a name that was never used waits for its tenant. */
export const mayHaveBeenDeleted = (audit: readonly AuditEntry[], name: string, byMs = Infinity): boolean =>
  audit.length >= KEPT_AUDIT_ENTRIES ||
  audit.some(({ action, subject, atMs }) => action === DELETION && subject === name && atMs <= byMs);
