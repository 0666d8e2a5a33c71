/** Route sets, function URLs and alias URLs share the host names of a tenant. One name never has two owners. */

import { hostLabelOf, referenceOf } from '../../../protocols/schema/alias.ts';
import { type Answer, fail, succeed } from '../../../protocols/schema/outcome.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { type QualifiedName, tenantOf } from '../../../protocols/schema/tenant.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';

export type HostState = Pick<StateStore, 'routeSets' | 'taskNamed' | 'aliases' | 'lambdaResources'>;

export interface HostOwner {
  readonly kind: 'route set' | 'function' | 'alias';
  /** NAME, or NAME@ALIAS. */
  readonly name: string;
}

/**
 * Returns the owners of a host name. An alias that inherits its URL setting is an owner even while it has no URL,
 * because moving the alias to another version can give it a URL.
 */
function ownersOf(stateStore: HostState, host: QualifiedName): HostOwner[] {
  const { tenant, name } = host;
  const owners: HostOwner[] = stateStore.aliases
    .all()
    .filter((alias) => alias.tenant === tenant && alias.url !== 'none' && hostLabelOf(alias) === name)
    .map((alias) => ({ kind: 'alias', name: referenceOf(alias) }));
  if (stateStore.routeSets.named(host)) owners.push({ kind: 'route set', name });
  if (stateStore.taskNamed(name, tenant)?.settings?.url) owners.push({ kind: 'function', name });
  const configured = stateStore.lambdaResources.at(tenant, name);
  if (configured) owners.push(ownerOfUrl(configured));
  return owners;
}

export const ownerOfUrl = (url: {
  readonly functionName: string;
  readonly alias: string | null;
}): HostOwner =>
  url.alias === null
    ? { kind: 'function', name: url.functionName }
    : { kind: 'alias', name: referenceOf({ functionName: url.functionName, name: url.alias }) };

/**
 * Fails if the host name has an owner that is not in `allowed`.
 * @param allowed the claimant, and any owner that gives up the name in the same change
 */
export function requireFreeHost(
  stateStore: HostState,
  host: QualifiedName,
  allowed: readonly HostOwner[],
  remedy: string,
): Answer<void> {
  const other = ownersOf(stateStore, host).find(
    (owner) => !allowed.some(({ kind, name }) => kind === owner.kind && name === owner.name),
  );
  if (other === undefined) return succeed(undefined);
  const message = `the host name ${host.name} belongs to the ${other.kind} ${other.name}; ${remedy}`;
  return fail({ code: 'CONFLICT', message });
}

/** Fails if a version has a URL whose host name has another owner. */
export function requireOwnHost(
  stateStore: HostState,
  task: Pick<Task, 'name' | 'tenant' | 'settings'>,
): Answer<void> {
  const { name, settings } = task;
  if (!settings?.url) return succeed(undefined);
  const remedy = 'remove --url, or choose another --name';
  return requireFreeHost(stateStore, { name, tenant: tenantOf(task) }, [{ kind: 'function', name }], remedy);
}
