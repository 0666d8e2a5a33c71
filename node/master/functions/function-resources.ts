/** Finds what belongs to a function, and what only names it. Pure. */

import { type Answer, fail, succeed } from '../../../protocols/schema/outcome.ts';
import { type QualifiedName, tenantOf } from '../../../protocols/schema/tenant.ts';
import { refersTo } from '../../base/lib/function-reference.ts';
import type { OwnedKind, ReferenceKind, SharedKind } from '../../cluster/state/relations.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { isTenant, unknownTenant } from '../access/tenants.ts';

export interface FunctionResources extends QualifiedName, Readonly<Record<OwnedKind, readonly string[]>> {
  readonly versions: readonly number[];
  readonly aliases: readonly string[];
  readonly workers: number;
  readonly unfinishedRuns: number;
  readonly namedBy: Readonly<Record<SharedKind, readonly string[]>>;
}

/** Returns the names of the objects of a kind that name the function, which need not exist. */
export function referencesTo(
  stateStore: StateStore,
  { tenant, name }: QualifiedName,
  kind: ReferenceKind,
): string[] {
  // Another function may itself be called NAME@WORD, and then takes precedence over a version or an alias.
  const isTarget = ({ functionName: reference }: { readonly functionName: string }): boolean =>
    refersTo(name, reference) && (stateStore.taskNamed(reference, tenant)?.name ?? name) === name;
  return stateStore.referencesTo({ tenant, name, isTarget }, kind);
}

export function resourcesOf(stateStore: StateStore, wanted: QualifiedName): Answer<FunctionResources> {
  const { tenant, name } = wanted;
  const versions = stateStore.versionsOf(name, tenant);
  if (versions.length === 0) return notAFunction(stateStore, wanted);
  const named = (kind: ReferenceKind): string[] => referencesTo(stateStore, wanted, kind);
  const tasks = stateStore.tasks().filter((task) => task.name === name && tenantOf(task) === tenant);
  const ids = new Set(tasks.map(({ id }) => id));
  return succeed({
    tenant,
    name,
    versions: versions.map(({ version }) => version),
    aliases: stateStore.aliases.ofFunction(name, tenant).map((alias) => alias.name),
    workers: (versions.at(-1)?.settings?.scale ?? []).reduce((sum, { value }) => sum + value, 0),
    unfinishedRuns: stateStore.activeRuns().filter(({ spec }) => ids.has(spec.taskId)).length,
    schedules: named('schedules'),
    triggers: named('triggers'),
    domains: named('domains'),
    namedBy: { routeSets: named('routeSets'), functions: named('functions'), projects: named('projects') },
  });
}

function notAFunction(stateStore: StateStore, { tenant, name }: QualifiedName): Answer<never> {
  if (!isTenant(stateStore, tenant)) return unknownTenant(tenant);
  const owner = stateStore.taskNamed(name.replace(/@[^@]*$/, ''), tenant)?.name;
  const advice = owner
    ? `"${owner}" is the function with all its versions; use "fsched task" for one version, and "fsched alias" for an alias`
    : '"fsched function list" (GET /functions) lists them';
  const message = `there is no function ${JSON.stringify(name)} in tenant ${tenant}; ${advice}`;
  return fail({ code: stateStore.taskNamed(name, tenant) ? 'BAD_REQUEST' : 'NOT_FOUND', message });
}
