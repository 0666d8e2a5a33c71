/**
 * Deletes a function in several log entries. The newest version goes last, so the name never falls back to older code,
 * and after a failover a repeated request still finds the function and finishes the deletion.
 */

import type { AliasKey } from '../../../protocols/schema/alias.ts';
import type { Domain } from '../../../protocols/schema/domain.ts';
import { isSuperseded } from '../../../protocols/schema/lambda.ts';
import { type Answer, fail, succeed } from '../../../protocols/schema/outcome.ts';
import { type QualifiedName, tenantOf } from '../../../protocols/schema/tenant.ts';
import type { OwnedKind } from '../../cluster/state/relations.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { type FunctionResources, referencesTo, resourcesOf } from './function-resources.ts';

type Deletion = Promise<Answer<unknown>>;

interface VersionOwners {
  readonly aliases: { delete(key: AliasKey): Deletion };
  deleteTask(taskId: string, force: boolean): Deletion;
}

/** The master's services that own the resources of a function. */
export interface ResourceOwners extends VersionOwners {
  readonly functions: { readonly service: { isDeploying(name: QualifiedName): boolean } };
  readonly schedules: { delete(name: QualifiedName): Deletion };
  readonly triggers: { remove(name: QualifiedName): Deletion };
  readonly sources: { remove(name: QualifiedName): Deletion };
  readonly domains: { delete(name: string, isVisible: (domain: Domain) => boolean): Deletion };
}

/** An object that a concurrent request has already deleted is no failure. */
export const hasFailed = (answer: Answer<unknown>): boolean =>
  !answer.ok && answer.error.code !== 'NOT_FOUND';

export function beingDeployed({ name }: QualifiedName): Answer<never> {
  const message = `a deployment of ${name} is in progress; wait for it, or stop its build or release with "fsched cancel RUN"`;
  return fail({ code: 'CONFLICT', message });
}

/** Deletes a function with its schedules, triggers and domains. Returns what it had before. */
export async function deleteFunction(
  wanted: QualifiedName,
  stateStore: StateStore,
  owners: ResourceOwners,
): Promise<Answer<FunctionResources>> {
  const { tenant } = wanted;
  if (owners.functions.service.isDeploying(wanted)) return beingDeployed(wanted);
  const resources = resourcesOf(stateStore, wanted);
  if (!resources.ok) return resources;
  const ownerOfTrigger = (name: string) =>
    stateStore.triggers.named({ tenant, name }) ? owners.triggers : owners.sources;
  const remove: Record<OwnedKind, (name: string) => Deletion> = {
    schedules: (name) => owners.schedules.delete({ tenant, name }),
    triggers: (name) => ownerOfTrigger(name).remove({ tenant, name }),
    domains: (name) => owners.domains.delete(name, (domain) => domain.tenant === tenant),
  };
  const removeOwned = async (): Promise<Answer<unknown> | undefined> => {
    const kinds = Object.keys(remove) as OwnedKind[];
    const removals = kinds.flatMap((kind) => referencesTo(stateStore, wanted, kind).map(remove[kind]));
    return (await Promise.all(removals)).find(hasFailed);
  };
  // These go first, because they would start new runs while the old ones are cancelled.
  const deleted = (await removeOwned()) ?? (await deleteVersions(wanted, stateStore, owners));
  if (!deleted.ok) return deleted;
  if (stateStore.versionsOf(wanted.name, tenant).length > 0) return resources;
  // Removing a trigger takes seconds. A schedule created meanwhile would call the next function of this name.
  const outcome = (await removeOwned()) ?? deleted;
  return outcome.ok ? resources : outcome;
}

/** Deletes the aliases and versions of a function, and cancels its runs. Lambda's DeleteFunction does only this. */
export async function deleteVersions(
  { tenant, name }: QualifiedName,
  stateStore: StateStore,
  owners: VersionOwners,
): Deletion {
  for (const alias of stateStore.aliases.ofFunction(name, tenant)) {
    const deleted = await owners.aliases.delete({ tenant, functionName: name, name: alias.name });
    if (hasFailed(deleted)) return deleted;
  }
  const superseded = stateStore
    .tasks()
    .filter((task) => isSuperseded(task) && task.name === name && tenantOf(task) === tenant);
  for (const { id } of [...superseded, ...stateStore.versionsOf(name, tenant)]) {
    const deleted = await owners.deleteTask(id, true);
    if (hasFailed(deleted)) return deleted;
  }
  return succeed(undefined);
}
