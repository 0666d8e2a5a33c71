/** Commands for custom domains and their grants. */
import {
  type Domain,
  MAX_DOMAINS_PER_TENANT,
  MAX_GRANTS_PER_TENANT,
} from '../../../../protocols/schema/domain.ts';
import { DEFAULT_TENANT } from '../../../../protocols/schema/tenant.ts';
import type { State } from '../registry.ts';
import { EXISTS, FULL, IN_USE, NOT_FOUND, STALE } from '../results.ts';
import { keyOfFunction } from '../task-versions.ts';
import { changed, type Handlers } from './handler.ts';

export const DOMAIN_HANDLERS = {
  'domain-put': (state, { domain }) => {
    const { name, tenant } = domain;
    if (!state.domains.mayUse(tenant, name)) return STALE;
    if (!hasTarget(state, domain)) return NOT_FOUND;
    const others = state.domains.all().filter((each) => each.tenant === tenant && each.name !== name);
    if (others.length >= MAX_DOMAINS_PER_TENANT) return FULL;
    state.domains.put(domain);
    return changed(state, 'tasks');
  },
  'domain-delete': (state, { name, tenant }) => {
    if (state.domains.named(name)?.tenant !== tenant) return NOT_FOUND;
    state.domains.delete(name);
    return changed(state, 'tasks');
  },
  'domain-grant-put': (state, { grant }) => {
    const { pattern, tenant } = grant;
    if (!state.versions.supports('domains')) return STALE;
    if (tenant !== DEFAULT_TENANT && state.tenants.get(tenant) === undefined) return NOT_FOUND;
    if (state.domains.rivalOf(grant) !== undefined) return EXISTS;
    const others = state.domains
      .grants()
      .filter((each) => each.tenant === tenant && each.pattern !== pattern);
    if (others.length >= MAX_GRANTS_PER_TENANT) return FULL;
    state.domains.putGrant(grant);
    return changed(state, 'tasks');
  },
  'domain-grant-delete': (state, { pattern, force }) => {
    if (state.domains.grant(pattern) === undefined) return NOT_FOUND;
    if (!force && state.domains.dependentsOf(pattern).length > 0) return IN_USE;
    state.domains.deleteGrant(pattern);
    return changed(state, 'tasks');
  },
} satisfies Partial<Handlers>;

function hasTarget({ routeSets, aliases, tasks }: State, { tenant, target }: Domain): boolean {
  const { name } = target;
  if (target.type === 'routes') return routeSets.named({ tenant, name }) !== undefined;
  if (target.alias === null) return tasks.newest(keyOfFunction({ name, tenant })) !== undefined;
  return aliases.get({ tenant, functionName: name, name: target.alias }) !== undefined;
}

/** Call after deleting a version, an alias or a route set. A later one with the same name must not inherit a domain. */
export function detachDomains(state: State): void {
  for (const domain of state.domains.all())
    if (!hasTarget(state, domain)) state.domains.put({ ...domain, detached: true });
}
