/**
 * Resolves a custom domain to the URL of its target. The domain is then served exactly as that URL is, so it has no
 * access rule of its own that could differ. Pure.
 */

import { hostLabelOf, referenceOf, urlAccessOf } from '../../../protocols/schema/alias.ts';
import type { Domain } from '../../../protocols/schema/domain.ts';
import type { QualifiedName } from '../../../protocols/schema/tenant.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { HostState } from './host-names.ts';

export type DomainState = HostState & Pick<StateStore, 'domains' | 'aliasNamed'>;

export type SiteState = Pick<StateStore, 'routeSets' | 'lambdaResources' | 'taskNamed' | 'aliasNamed'>;

export interface DomainView {
  readonly domain: Domain;
  /** The host name label of the target's URL. Null if the target was deleted or has no URL. */
  readonly host: QualifiedName | null;
  /** The values that the Domain attribute of a cookie may have. */
  readonly cookieDomains: readonly string[];
}

export function viewDomain(stateStore: DomainState, domain: Domain): DomainView {
  const name = domain.detached ? null : labelOf(stateStore, domain);
  const host = name === null ? null : { tenant: domain.tenant, name };
  return { domain, host, cookieDomains: stateStore.domains.cookieDomainsOf(domain) };
}

/** Whether the domain's target exists and has a URL. Otherwise the domain responds with 404. */
export const hasSite = (stateStore: SiteState, domain: Domain): boolean =>
  !domain.detached && labelOf(stateStore, domain) !== null;

/** Returns the host name label of the target's URL. Null if it has none, or if something else is served there. */
export function labelOf(
  stateStore: SiteState,
  { tenant, target }: Pick<Domain, 'tenant' | 'target'>,
): string | null {
  const { routeSets, lambdaResources } = stateStore;
  const { name: functionName } = target;
  const hasRoutes = (name: string): boolean => routeSets.named({ tenant, name }) !== undefined;
  if (target.type === 'routes') return hasRoutes(target.name) ? target.name : null;
  const reference = target.alias === null ? functionName : referenceOf({ functionName, name: target.alias });
  const task = stateStore.taskNamed(reference, tenant);
  if (task?.name !== functionName) return null;
  const configured = lambdaResources.get({ tenant, functionName, alias: target.alias }).url;
  if (configured !== null) return hasRoutes(configured.label) ? null : configured.label;
  const alias = stateStore.aliasNamed(reference, tenant);
  const label = alias ? hostLabelOf(alias) : functionName;
  if (hasRoutes(label) || lambdaResources.at(tenant, label)) return null;
  if (alias === undefined) return task.settings?.url ? label : null;
  return urlAccessOf(alias, task) && !stateStore.taskNamed(label, tenant)?.settings?.url ? label : null;
}
