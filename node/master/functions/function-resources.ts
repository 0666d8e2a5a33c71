/** Finds what belongs to a function, and what only names it. Pure. */

import { type Answer, fail, succeed } from '../../../protocols/schema/outcome.ts';
import { calleesOf } from '../../../protocols/schema/route-set.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { type QualifiedName, tenantOf } from '../../../protocols/schema/tenant.ts';
import { refersTo } from '../../base/lib/function-reference.ts';
import { eventSettingsOf } from '../../cluster/state/event-settings.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { isTenant, unknownTenant } from '../access/tenants.ts';
import { destinationsOf } from '../async-events/check-destinations.ts';

export interface FunctionResources extends QualifiedName {
  readonly versions: readonly number[];
  readonly aliases: readonly string[];
  readonly workers: number;
  readonly unfinishedRuns: number;
  readonly schedules: readonly string[];
  /** RabbitMQ triggers and event sources, which share one namespace. */
  readonly triggers: readonly string[];
  readonly domains: readonly string[];
  /** These objects also serve other functions, so they outlive this one. */
  readonly namedBy: Readonly<Record<'routeSets' | 'functions' | 'projects', readonly string[]>>;
}

export function resourcesOf(stateStore: StateStore, wanted: QualifiedName): Answer<FunctionResources> {
  const { tenant, name } = wanted;
  const versions = stateStore.versionsOf(name, tenant);
  if (versions.length === 0) return notAFunction(stateStore, wanted);
  const ofTenant = <T extends { readonly tenant?: string }>(all: readonly T[]): T[] =>
    all.filter((each) => tenantOf(each) === tenant);
  // Another function may itself be called NAME@WORD, and then takes precedence over a version or an alias.
  const isTarget = ({ functionName: reference }: { readonly functionName: string }): boolean =>
    refersTo(name, reference) && (stateStore.taskNamed(reference, tenant)?.name ?? name) === name;
  const sendsHere = (task: Task): boolean =>
    destinationsOf(eventSettingsOf(stateStore.lambdaResources, task, null)).some(
      ({ target }) =>
        target.ok && target.value.type === 'function' && isTarget({ functionName: target.value.reference }),
    );
  const tasks = ofTenant(stateStore.tasks());
  const ids = new Set(tasks.filter((task) => task.name === name).map(({ id }) => id));
  const schedules = stateStore.schedules.all().map(({ schedule }) => schedule);
  const triggers = [...stateStore.triggers.all(), ...stateStore.eventSources.all()];
  const domains = ofTenant(stateStore.domains.all());
  const projects = ofTenant(stateStore.projects.all());
  return succeed({
    tenant,
    name,
    versions: versions.map(({ version }) => version),
    aliases: namesOf(stateStore.aliases.ofFunction(name, tenant)),
    workers: (versions.at(-1)?.settings?.scale ?? []).reduce((sum, { value }) => sum + value, 0),
    unfinishedRuns: stateStore.activeRuns().filter(({ spec }) => ids.has(spec.taskId)).length,
    schedules: namesOf(ofTenant(schedules).filter(isTarget)),
    triggers: namesOf(ofTenant(triggers.map(({ settings }) => settings)).filter(isTarget)),
    domains: namesOf(domains.filter(({ target }) => target.type === 'function' && target.name === name)),
    namedBy: {
      routeSets: namesOf(ofTenant(stateStore.routeSets.all()).filter((set) => calleesOf(set).some(isTarget))),
      functions: namesOf(tasks.filter((task) => task.name !== name && sendsHere(task))),
      projects: namesOf(projects.filter(({ functions }) => namesOf(functions).includes(name))),
    },
  });
}

const namesOf = (all: readonly { readonly name: string }[]): string[] => [
  ...new Set(all.map(({ name }) => name)),
];

function notAFunction(stateStore: StateStore, { tenant, name }: QualifiedName): Answer<never> {
  if (!isTenant(stateStore, tenant)) return unknownTenant(tenant);
  const owner = stateStore.taskNamed(name.replace(/@[^@]*$/, ''), tenant)?.name;
  const advice = owner
    ? `"${owner}" is the function with all its versions; use "fsched task" for one version, and "fsched alias" for an alias`
    : '"fsched function list" (GET /functions) lists them';
  const message = `there is no function ${JSON.stringify(name)} in tenant ${tenant}; ${advice}`;
  return fail({ code: stateStore.taskNamed(name, tenant) ? 'BAD_REQUEST' : 'NOT_FOUND', message });
}
