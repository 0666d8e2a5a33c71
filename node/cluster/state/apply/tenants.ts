/**
 * Commands for tenants. Rows name their tenant, and names can be reused, so a name is emptied twice: when its tenant is
 * deleted, and again in the entry that creates the next one. The second time covers the late writes of older
 * feature levels, and the run history, which operators can read until then.
 */
import type { Command } from '../../../../protocols/schema/command.ts';
import { runsBefore } from '../../../../protocols/schema/run.ts';
import { DEFAULT_TENANT, isWithin, parentOf, tenantOf } from '../../../../protocols/schema/tenant.ts';
import { outsideUsesOf } from '../outside-uses.ts';
import type { State } from '../registry.ts';
import { RELATIONS } from '../relations.ts';
import { IN_USE, NOT_FOUND } from '../results.ts';
import { changed, type Handlers } from './handler.ts';
import { endReferencesTo, mayHaveBeenDeleted } from './tenant-references.ts';

export const TENANT_HANDLERS = {
  'tenant-put': (state, { tenant }) => {
    const { name } = tenant;
    const before = state.tenants.get(name);
    if (before === undefined && losesHistory(state, name)) {
      if (isInUse(state, name, true)) return IN_USE;
      empty(state, name, true);
      if (mayHaveBeenDeleted(state.audit.all(), name)) endReferencesTo(state, name);
    }
    state.tenants.put(tenant);
    state.networkExceptions.review(before, tenant, () => outsideUsesOf(state).map(({ use }) => use));
    return changed(state, 'members');
  },
  'tenant-delete': (state, { name }) => {
    if (state.tenants.get(name) === undefined) return NOT_FOUND;
    if (isInUse(state, name, false)) return IN_USE;
    state.tenants.delete(name);
    empty(state, name, false);
    endReferencesTo(state, name);
    return changed(state, 'members');
  },
} satisfies Partial<Handlers>;

/**
 * Returns the tenant for which a command would create a record, if that tenant is gone. The master cannot rule this
 * out, because the deletion may be in the log and not yet applied when it checks.
 */
export function missingOwner({ tenants, versions }: State, command: Command): string | undefined {
  const owner = ownerOfNew(command) ?? DEFAULT_TENANT;
  const isGone = owner !== DEFAULT_TENANT && tenants.get(owner) === undefined;
  return isGone && versions.supports('ownedRecords') ? owner : undefined;
}

/** The other records need a function or a volume, or their handlers look for the tenant. */
function ownerOfNew(command: Command): string | undefined {
  switch (command.type) {
    case 'task-create':
      return command.task.tenant;
    case 'project-put':
      return command.project.tenant;
    case 'secrets-put':
      return command.store.tenant;
    case 'routes-put':
      return command.routeSet.tenant;
    case 'schedule-put':
      return command.schedule.tenant;
    case 'webhook-put':
      return command.webhook.tenant;
    case 'api-token-put':
      return command.token.tenant;
    case 'file-put':
      return command.file.tenant;
    case 'run-create':
      return command.spec.tenant;
    case 'array-create':
      return command.array.tenant;
    case 'tenant-put':
      return parentOf(command.tenant.name);
    default:
      return undefined;
  }
}

/** The default tenant exists with or without its record, so its runs stay. */
const losesHistory = ({ versions }: State, name: string): boolean =>
  name !== DEFAULT_TENANT && versions.supports('reusedTenantNames');

const ownedBy =
  (name: string) =>
  (record: { readonly tenant?: string }): boolean =>
    isWithin(tenantOf(record), name);

function isInUse(state: State, name: string, withHistory: boolean): boolean {
  const { runs, archive } = state;
  // A run of a parent tenant or of an operator may wait for the output of this tenant's runs.
  const needed = (withHistory ? runs.active.all() : [])
    .flatMap(({ spec }) => runsBefore(spec.after))
    .flatMap((id) => (runs.get(id) ?? archive.pinned.get(id))?.spec ?? []);
  const blocking = RELATIONS.filter(
    ({ ofTenant }) => ofTenant === 'blocks' || ofTenant === 'blocks-then-history',
  );
  return needed.some(ownedBy(name)) || blocking.some(({ records }) => records(state).some(ownedBy(name)));
}

function empty(state: State, name: string, withHistory: boolean): void {
  for (const { table: key, ofTenant } of RELATIONS) {
    const table = state[key];
    const isHistory = ofTenant === 'history' || ofTenant === 'blocks-then-history';
    if ((ofTenant === 'emptied' || (withHistory && isHistory)) && 'deleteWhere' in table)
      table.deleteWhere(ownedBy(name));
  }
  if (withHistory) changed(state, 'runs');
}
