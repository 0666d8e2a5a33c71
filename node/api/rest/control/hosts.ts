/**
 * Finds what a host name serves. If a route set has the name, its routes serve the requests. Otherwise the function or
 * alias with that name does. A custom domain serves the same as its target's host name.
 */

import { hostLabelOf, referenceOf } from '../../../../protocols/schema/alias.ts';
import { functionOfHost, hostPrefixOf } from '../../../../protocols/schema/function-url.ts';
import { type LambdaResource, urlAccessOf } from '../../../../protocols/schema/lambda.ts';
import { type Answer, succeed } from '../../../../protocols/schema/outcome.ts';
import type { QualifiedName } from '../../../../protocols/schema/tenant.ts';
import { cookieDomainsAt, type OwnNames, reservedBy } from '../../../base/net/domain-names.ts';
import type { FunctionHost, Host } from '../../../calls/entries/urls/host.ts';
import type { Invoker, ResolvedTask } from '../../../calls/routing/types.ts';
import type { StateStore } from '../../../cluster/state/state-store.ts';
import { viewDomain } from '../../../master/functions/domain-targets.ts';
import type { ApiServices } from '../../service/services.ts';

type Services = Pick<ApiServices, 'invoker' | 'stateStore'>;

/**
 * Fails with UNAVAILABLE once this node's lease for `calls` has ended.
 * @param hostName as `hostNameOf` returns it
 */
export async function describeHost(
  services: Services,
  own: OwnNames,
  hostName: string,
): Promise<Answer<Host>> {
  const domain = own.functionUrls?.domain;
  const wanted = domain === undefined ? null : functionOfHost(hostName, domain);
  const found = await (wanted ? findLabel(services, wanted) : findDomain(services, own, hostName));
  if (!found.ok) return found;
  if (found.value !== null) return succeed(found.value);
  const message = `no function has a URL at this host name; deploy it with --url, and use NAME.${domain}, NAME.TENANT.${domain} or a name from "fsched domains"`;
  return succeed({ type: 'refused', cors: undefined, failure: { code: 'NOT_FOUND', message } });
}

async function findDomain(services: Services, own: OwnNames, name: string): Promise<Answer<Host | null>> {
  // The master could check only its own reserved names.
  if (reservedBy(name, own) !== null) return succeed(null);
  const lease = await services.invoker.lease.confirm('calls');
  if (!lease.ok) return lease;
  const domain = services.stateStore.domains.named(name);
  const view = domain && viewDomain(services.stateStore, domain);
  if (!view?.host) return succeed(null);
  const found = await findLabel(services, view.host);
  if (!found.ok || found.value === null || found.value.type === 'refused') return found;
  return succeed({
    ...found.value,
    domain: { name, cookieDomains: cookieDomainsAt(view.cookieDomains, own) },
  });
}

async function findLabel(services: Services, wanted: QualifiedName): Promise<Answer<Host | null>> {
  // Resolve the name even if it belongs to a route set, because that checks this node's lease.
  const named = await services.invoker.resolve(wanted.name, wanted.tenant);
  if (!named.ok && named.error.code === 'UNAVAILABLE') return named;
  const set = services.stateStore.routeSets.named(wanted);
  if (set)
    return succeed({ type: 'routes', tenant: set.tenant, urlId: hostPrefixOf(set.name, set.tenant), set });
  const configured = await findConfiguredUrl(services, wanted);
  return succeed(configured ?? (await findUrl(services, wanted, taskOf(named))));
}

async function findConfiguredUrl(services: Services, label: QualifiedName): Promise<Host | null> {
  const resource = services.stateStore.lambdaResources.at(label.tenant, label.name);
  if (resource === undefined) return null;
  const task = taskOf(await services.invoker.resolve(referenceOfResource(resource), label.tenant));
  return task && configuredHost(resource, task);
}

/**
 * Returns a function's or alias's URL. Returns null both for a function without a URL and for an unknown function, so
 * that callers cannot tell the two apart.
 * @param named what the name itself resolves to
 */
async function findUrl(
  services: Services,
  { name, tenant }: QualifiedName,
  named: ResolvedTask | null,
): Promise<FunctionHost | null> {
  // Check that the function has this name, because the lookup also accepts a task id. With an id, a caller could reach
  // an old version after the function's URL was disabled.
  const isOwn = named?.settings?.url !== undefined && named.name === name;
  const task = isOwn ? named : await resolveAliasHost(services, { name, tenant });
  const access = task?.selection ? task.selection.url : task?.settings?.url;
  if (task === null || access === undefined) return null;
  // The newest version still decides who may call, so that rolling the alias back never reopens a URL.
  const alias = isOwn ? task.settings?.urlAlias : undefined;
  const called =
    alias === undefined ? task : taskOf(await services.invoker.resolve(`${name}@${alias}`, tenant));
  // The CORS settings are not those of the version that is drawn, because a preflight request and the call that
  // follows may get different versions.
  const cors = task.settings?.urlCors;
  return { type: 'function', tenant, urlId: hostPrefixOf(name, tenant), access, cors, task: called };
}

const taskOf = (found: Answer<ResolvedTask>): ResolvedTask | null => (found.ok ? found.value : null);

/** Resolves the alias behind the host label NAME--ALIAS. Returns null unless the alias has a URL. */
export async function resolveAliasHost(
  services: {
    readonly invoker: Pick<Invoker, 'resolve'>;
    readonly stateStore: { readonly aliases: Pick<StateStore['aliases'], 'ofFunction'> };
  },
  { name: label, tenant }: QualifiedName,
): Promise<ResolvedTask | null> {
  // Try every split, because the function name and the alias name may themselves contain two dashes.
  for (let at = label.indexOf('--'); at > 0; at = label.indexOf('--', at + 1)) {
    const name = label.slice(0, at);
    let found = await services.invoker.resolve(`${name}@${label.slice(at + 2)}`, tenant);
    if (!found.ok) {
      // Host names are in lower case, but alias names may contain capitals.
      const [only, other] = services.stateStore.aliases
        .ofFunction(name, tenant)
        .filter((alias) => hostLabelOf(alias) === label);
      if (only && !other) found = await services.invoker.resolve(referenceOf(only), tenant);
    }
    if (found.ok && found.value.selection?.url !== undefined) return found.value;
  }
  return null;
}

const referenceOfResource = ({ functionName, alias }: LambdaResource): string =>
  alias === null ? functionName : `${functionName}@${alias}`;

/**
 * Returns what a URL that was configured through Lambda's API serves, or null if the resource has no usable URL. Such
 * URLs belong to a function or alias, and not to a version.
 * @param task the version that the resource's function or alias resolves to
 */
export function configuredHost(resource: LambdaResource, task: ResolvedTask): Host | null {
  const { tenant, alias, url } = resource;
  const configured = urlAccessOf(resource);
  if (url === null || configured === null) return null;
  if (configured === 'denied') {
    const message =
      'this URL has no permission for public access; add one for lambda:InvokeFunctionUrl, or use AWS_IAM';
    return { type: 'refused', cors: url.cors, failure: { code: 'FORBIDDEN', message } };
  }
  // A function that was deployed with "--url token" must not become public.
  const access = alias === null && task.settings?.url === 'token' ? 'token' : configured;
  const urlId = hostPrefixOf(url.label, tenant);
  return { type: 'function', tenant, urlId, access, cors: url.cors, task };
}
