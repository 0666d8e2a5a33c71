/**
 * Commands for tenants. Rows name their tenant, and names can be reused, so a name is emptied twice: when its tenant is
 * deleted, and again in the entry that creates the next one. The second time covers late writes, and the run history,
 * which operators can read until then.
 */
import { runsBefore } from '../../../../protocols/schema/run.ts';
import { DEFAULT_TENANT, isWithin, tenantOf } from '../../../../protocols/schema/tenant.ts';
import type { State } from '../registry.ts';
import { IN_USE, NOT_FOUND } from '../results.ts';
import { changed, type Handlers } from './handler.ts';
import { endReferencesTo, mayHaveBeenDeleted } from './tenant-references.ts';

type IsOwned = (entity: { readonly tenant?: string }) => boolean;

/** The tables that hold nothing for a tenant to read. */
type ClusterWide =
  | 'versions'
  | 'clusterKeys'
  | 'models'
  | 'members'
  | 'audit'
  | 'blobStorage'
  | 'backupPlan'
  | 'restoration'
  | 'acmeAccounts';
/** The tables whose rows end with their task. A name with tasks is in use. */
type OfTasks =
  | 'tasks'
  | 'profiles'
  | 'observations'
  | 'runTimes'
  | 'aliases'
  | 'lambdaResources'
  | 'blocks'
  | 'endedReferences';
/** A name with volumes is in use too, and nobody can read a deleted one. */
type OfNodes = 'volumes';
/** The tables that `TenantService` empties with their own commands, at the same two moments. */
type OfService = 'tokens' | 'schedules' | 'webhooks';

/** A new table does not compile until it has an entry here or in one of the types above. */
const EMPTIED: Record<
  Exclude<keyof State, ClusterWide | OfTasks | OfNodes | OfService>,
  'always' | 'history'
> = {
  files: 'always',
  arrays: 'always',
  certificates: 'always',
  deliveries: 'always',
  domains: 'always',
  eventSources: 'always',
  projects: 'always',
  registryLogins: 'always',
  routeSets: 'always',
  triggers: 'always',
  tenants: 'history',
  runs: 'history',
  archive: 'history',
};

export const TENANT_HANDLERS = {
  'tenant-put': (state, { tenant }) => {
    const { name } = tenant;
    if (state.tenants.get(name) === undefined && losesHistory(state, name)) {
      if (isInUse(state, name, true)) return IN_USE;
      empty(state, name, true);
      if (mayHaveBeenDeleted(state.audit.entries(), name)) endReferencesTo(state, name);
    }
    state.tenants.put(tenant);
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

const ownedBy =
  (name: string): IsOwned =>
  (entity) =>
    isWithin(tenantOf(entity), name);

/** The default tenant exists with or without its record, so its runs stay. */
const losesHistory = ({ versions }: State, name: string): boolean =>
  name !== DEFAULT_TENANT && versions.supports('reusedTenantNames');

function isInUse(state: State, name: string, withHistory: boolean): boolean {
  const { tenants, tasks, runs, archive } = state;
  const isOwned = ownedBy(name);
  const active = runs.active.all();
  // A run of a parent tenant or of an operator may wait for the output of this tenant's runs.
  const needed = (withHistory ? active : [])
    .flatMap(({ spec }) => runsBefore(spec.after))
    .flatMap((id) => runs.get(id) ?? archive.pinned.get(id) ?? []);
  return (
    tenants.all().some((other) => other.name !== name && isWithin(other.name, name)) ||
    tasks.all().some(isOwned) ||
    state.volumes.all().some((volume) => volume.state !== 'deleted' && isOwned(volume)) ||
    [...active, ...needed].some(({ spec }) => isOwned(spec))
  );
}

function empty(state: State, name: string, withHistory: boolean): void {
  for (const table of Object.keys(EMPTIED) as (keyof typeof EMPTIED)[])
    if (withHistory || EMPTIED[table] === 'always') state[table].deleteWhere(ownedBy(name));
  if (withHistory) changed(state, 'runs');
}
