/** Commands for tokens, tenants, the cluster key and the audit trail. */
import { isWithin, tenantOf } from '../../../protocols/schema/tenant.ts';
import { EXISTS, IN_USE, NOT_FOUND, OK, STALE } from '../results.ts';
import { changed, type Handlers } from './handler.ts';

export const ACCESS_HANDLERS = {
  'join-token-put': (state, command) => (state.tokens.putJoin(command) ? changed(state, 'members') : EXISTS),
  'api-token-put': (state, command) => (state.tokens.putApi(command) ? changed(state, 'members') : EXISTS),
  'token-revoke': (state, command) =>
    state.tokens.revoke(command.id, command.atMs) ? changed(state, 'members') : NOT_FOUND,
  audit: (state, command) => {
    state.audit.append(command.entry);
    return OK;
  },
  'cluster-key-put': (state, command) =>
    state.clusterKeys.put(command.id, command.removals) ? changed(state, 'members') : STALE,
  'tenant-put': (state, command) => {
    state.tenants.put(command.tenant);
    return changed(state, 'members');
  },
  'tenant-delete': (state, { name }) => {
    const { tenants, tasks, runs } = state;
    if (tenants.get(name) === undefined) return NOT_FOUND;
    const isOwned = (entity: { readonly tenant?: string }): boolean => isWithin(tenantOf(entity), name);
    const hasChildren = tenants.all().some((other) => other.name !== name && isWithin(other.name, name));
    if (hasChildren || tasks.all().some(isOwned) || runs.active.all().some(({ spec }) => isOwned(spec)))
      return IN_USE;
    tenants.delete(name);
    state.files.deleteWhere(isOwned);
    state.arrays.deleteWhere(isOwned);
    state.domains.deleteWhere(isOwned);
    state.eventSources.deleteWhere(isOwned);
    state.projects.deleteWhere(isOwned);
    state.registryLogins.deleteWhere(isOwned);
    state.routeSets.deleteWhere(isOwned);
    state.triggers.deleteWhere(isOwned);
    return changed(state, 'members');
  },
} satisfies Partial<Handlers>;
