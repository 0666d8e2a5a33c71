/** Describes the custom domains that a change would leave without a site. Call these before the change. Pure. */
import { type AliasKey, type AliasUrl, referenceOf } from '../../../protocols/schema/alias.ts';
import { type Domain, type DomainTarget, formatTarget } from '../../../protocols/schema/domain.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { hasSite, type SiteState } from './domain-targets.ts';
import { revivedBy } from './lost-volumes.ts';

export type SiteChangeState = SiteState & Pick<StateStore, 'domains' | 'aliases' | 'projects' | 'versionsOf'>;

/** An absent field keeps its value. With the URL null, the alias inherits that of its version. */
interface AliasMove extends AliasKey {
  readonly type: 'set-alias';
  readonly version?: number | 'latest' | undefined;
  readonly url?: AliasUrl | null | undefined;
}

/** A change that creates no version. */
export type SiteChange = { readonly tenant: string } & (
  | { readonly type: 'delete-version'; readonly name: string; readonly id: string }
  | { readonly type: 'delete-target'; readonly target: DomainTarget }
  | { readonly type: 'delete-project-routes'; readonly name: string }
  | AliasMove
);

const warningOf = (domain: string, cause: string, remedy: string): string =>
  `the domain ${domain} loses its site and responds with 404, because ${cause}; ${remedy}`;

/**
 * @param next the version that becomes the function's newest
 * @param movedAlias an alias that moves to `next` in the same change
 */
export function domainsLostByVersion(
  state: SiteChangeState,
  next: Task,
  movedAlias?: string | null,
): string[] {
  const tenant = tenantOf(next);
  const followers = state.aliases
    .ofFunction(next.name, tenant)
    .filter(({ name, taskId }) => taskId === null || name === movedAlias);
  const references = [next.name, ...followers.map(referenceOf)];
  return lostUrls(state, tenant, {
    taskNamed: (name) => (references.includes(name) ? next : state.taskNamed(name, tenant)),
  });
}

export function domainsLostBy(state: SiteChangeState, change: SiteChange): string[] {
  const { tenant } = change;
  switch (change.type) {
    case 'delete-version': {
      const { name, id } = change;
      const versions = state.versionsOf(name, tenant);
      if (versions.at(-1)?.id !== id) return [];
      const revived = revivedBy(id, versions);
      return revived === undefined
        ? lostTarget(state, tenant, { type: 'function', name, alias: null })
        : domainsLostByVersion(state, revived);
    }
    case 'delete-target':
      return lostTarget(state, tenant, change.target);
    case 'delete-project-routes':
      return state.projects.named(change)?.hasRoutes
        ? lostTarget(state, tenant, { type: 'routes', name: change.name })
        : [];
    case 'set-alias':
      return lostByAlias(state, change);
  }
}

function lostByAlias(state: SiteChangeState, change: AliasMove): string[] {
  const { tenant, functionName, version } = change;
  const reference = referenceOf(change);
  const stored = state.aliasNamed(reference, tenant);
  const main =
    version === undefined
      ? state.taskNamed(reference, tenant)
      : state
          .versionsOf(functionName, tenant)
          .findLast((each) => version === 'latest' || each.version === version);
  if (stored === undefined || main === undefined) return [];
  const { url: storedUrl, ...rest } = stored;
  const { url = storedUrl } = change;
  const alias = { ...rest, ...(url && { url }) };
  return lostUrls(state, tenant, {
    taskNamed: (name) => (name === reference ? main : state.taskNamed(name, tenant)),
    aliasNamed: (name) => (name === reference ? alias : state.aliasNamed(name, tenant)),
  });
}

const servedDomains = (state: SiteChangeState, tenant: string): Domain[] =>
  state.domains.all().filter((domain) => domain.tenant === tenant && hasSite(state, domain));

/** @param changed the tenant's lookups that the change affects, as they would answer after it */
function lostUrls(state: SiteChangeState, tenant: string, changed: Partial<SiteState>): string[] {
  const after: SiteState = {
    routeSets: state.routeSets,
    lambdaResources: state.lambdaResources,
    taskNamed: (name) => state.taskNamed(name, tenant),
    aliasNamed: (name) => state.aliasNamed(name, tenant),
    ...changed,
  };
  return servedDomains(state, tenant)
    .filter((domain) => !hasSite(after, domain))
    .map(({ name, target }) => {
      const reference = formatTarget(target);
      const access =
        state.aliasNamed(reference, tenant)?.url ?? state.taskNamed(reference, tenant)?.settings?.url;
      const remedy =
        reference === target.name
          ? `deploy with --url ${access}, or run "fsched update ${reference} --url ${access}" afterwards`
          : `"fsched alias set ${reference} --url ${access}" gives the alias a URL`;
      return warningOf(name, `${reference} no longer has a URL`, remedy);
    });
}

function lostTarget(state: SiteChangeState, tenant: string, target: DomainTarget): string[] {
  const deleted = formatTarget(target);
  return servedDomains(state, tenant)
    .filter((domain) => formatTarget(domain.target) === deleted)
    .map(({ name }) =>
      warningOf(
        name,
        `its target ${deleted} is deleted`,
        `"fsched domains add ${name} TARGET" gives it another`,
      ),
    );
}
