/** The addresses at which a function is reachable. Pure. */

import type { Alias, CustomDomain, RouteSet, TaskDetail } from '../../../client/index.ts';
import { plural } from '../../base/lib/format.ts';
import { refersTo } from '../../base/lib/function-reference.ts';
import { DOMAIN_STATUS } from './shared/domain-text.ts';

type Domain = Pick<CustomDomain, 'name' | 'tenant' | 'target' | 'status' | 'target_url' | 'https'>;

export interface AddressSources {
  /** The newest version, which the function's URL serves. */
  readonly task: Pick<TaskDetail, 'name' | 'tenant' | 'settings' | 'function_url' | 'configured_url'>;
  readonly aliases: readonly Pick<Alias, 'reference' | 'url' | 'address'>[];
  readonly routeSets: readonly Pick<RouteSet, 'name' | 'tenant' | 'url' | 'routes'>[];
  readonly domains: readonly Domain[];
}

export interface Address {
  /** Null if the address is not served. */
  readonly url: string | null;
  /** The domain's name, or the target as `fsched domains add` takes it. */
  readonly name: string;
  readonly note: string;
}

const ACCESS: Readonly<Record<string, string>> = {
  public: 'public',
  token: 'needs a token',
  denied: 'access denied',
};
const MAX_NAMED_ROUTES = 2;

/** Without `--https`, a domain has the scheme and port of its target, because the same listener serves both. */
export function domainUrl({ name, status, target_url: target, https }: Domain): string | null {
  if (status === 'active' && https) return `https://${name}`;
  if (status !== 'active' || target === null) return null;
  return target.replace(/\/\/[^:/]+/, `//${name}`);
}

function targetsOf({ task, aliases, routeSets }: AddressSources): readonly Address[] {
  const access = task.settings?.url ?? task.configured_url?.access;
  const url = task.function_url ?? task.configured_url?.address ?? null;
  const own = [{ reference: task.name, url: access, address: url }, ...aliases].flatMap((each) => {
    // An alias without a setting of its own has an address if its main version has a URL.
    const note = ACCESS[each.url ?? 'none'] ?? (each.address === null ? undefined : "its version's access");
    return note === undefined ? [] : { url: each.address, name: each.reference, note };
  });
  const routed = routeSets.flatMap((set) => {
    const routes = set.routes.filter((route) => refersTo(task.name, route.function_name));
    if (set.tenant !== task.tenant || routes.length === 0) return [];
    const named = routes.map(({ method, path }) => `${method} ${path}`).join(', ');
    const note = routes.length > MAX_NAMED_ROUTES ? plural(routes.length, 'route') : named;
    return { url: set.url, name: `routes:${set.name}`, note };
  });
  return [...own, ...routed];
}

/** Lists custom domains first, because those are the addresses that callers know. */
export function addressesOf(sources: AddressSources): readonly Address[] {
  const { task, domains } = sources;
  const targets = targetsOf(sources);
  const custom = domains.flatMap((domain) => {
    const target = targets.find(({ name }) => name === domain.target);
    if (domain.tenant !== task.tenant || !(target || refersTo(task.name, domain.target))) return [];
    const note = target && domain.status === 'active' ? target.note : DOMAIN_STATUS[domain.status];
    return { url: domainUrl(domain), name: domain.name, note };
  });
  return [...custom, ...targets];
}
