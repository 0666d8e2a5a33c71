/** Validates a project before anything is built. Pure. */

import { hostLabelOf, referenceOf } from '../../../protocols/schema/alias.ts';
import { type Answer, badRequest, conflict, fail, succeed } from '../../../protocols/schema/outcome.ts';
import { MAX_PROJECTS_PER_TENANT } from '../../../protocols/schema/project.ts';
import { calleesOf, routeSetProblem } from '../../../protocols/schema/route-set.ts';
import { hasRoomForProject } from '../../cluster/state/apply/projects.ts';
import { hasRoomForRouteSet } from '../../cluster/state/apply/route-sets.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { limitRefusal } from '../access/cluster-limits.ts';
import { type HostOwner, requireFreeHost } from '../functions/host-names.ts';
import { tooManyRouteSets } from '../functions/route-service.ts';
import { checkCommandSchedule, checkSchedule } from '../triggers/schedule-service.ts';
import { sourceConflictOf } from './project-sources.ts';
import type { ProjectRequest } from './types.ts';

export function checkProject(request: ProjectRequest, stateStore: StateStore, nowMs: number): Answer<void> {
  return (
    inconsistencyOf(request, nowMs) ?? conflictOf(request, stateStore) ?? checkHosts(request, stateStore)
  );
}

/** The host names that the project asks for, each with its owner. */
function hostsOf({ tenant, name, functions, http }: ProjectRequest, { aliases }: StateStore) {
  const hosts: [string, HostOwner][] = http === null ? [] : [[name, { kind: 'route set', name }]];
  for (const { name: functionName, config, alias } of functions) {
    if (config.url !== undefined) hosts.push([functionName, { kind: 'function', name: functionName }]);
    const key = alias !== null && { tenant, functionName, name: alias };
    if (key && aliases.get(key)?.url !== 'none')
      hosts.push([hostLabelOf(key), { kind: 'alias', name: referenceOf(key) }]);
  }
  return hosts;
}

function checkHosts(request: ProjectRequest, stateStore: StateStore): Answer<void> {
  const { tenant, functions } = request;
  const hosts = hostsOf(request, stateStore);
  for (const [index, [name, owner]] of hosts.entries()) {
    const [, duplicate] = hosts.slice(0, index).find(([other]) => other === name) ?? [];
    if (duplicate !== undefined)
      return badRequest(
        `the ${duplicate.kind} ${duplicate.name} and the ${owner.kind} ${owner.name} need the same host name; rename one`,
      );
    // A new version without a URL releases the function's host name, unless Lambda's API configured a URL.
    const isReplaced =
      functions.some((each) => each.name === name) && !stateStore.lambdaResources.at(tenant, name);
    const allowed: HostOwner[] = isReplaced ? [owner, { kind: 'function', name }] : [owner];
    const remedy = owner.kind === 'route set' ? 'give the project another --name' : `rename ${owner.name}`;
    const free = requireFreeHost(stateStore, { tenant, name }, allowed, remedy);
    if (!free.ok) return free;
  }
  return succeed(undefined);
}

function inconsistencyOf(
  { functions, schedules, http, eventSources = [] }: ProjectRequest,
  nowMs: number,
): Answer<never> | null {
  const sources = eventSources.map(({ settings }) => settings);
  for (const [kind, named] of [
    ['function', functions],
    ['schedule', schedules],
    ['trigger', sources],
  ] as const) {
    const twice = named.find((each, index) => named.findIndex((other) => other.name === each.name) < index);
    if (twice !== undefined) return badRequest(`the project has the ${kind} ${twice.name} twice`);
  }
  const targets = functions.flatMap(({ name, alias }) =>
    alias === null ? [name] : [name, referenceOf({ functionName: name, name: alias })],
  );
  const callers = [...(http ? calleesOf(http) : []), ...schedules, ...sources];
  const stray = callers.find(({ functionName }) => !targets.includes(functionName));
  if (stray !== undefined)
    return badRequest(`${stray.name}: ${stray.functionName} is not a function or alias of the project`);
  for (const schedule of schedules) {
    const fault = checkSchedule(schedule, nowMs) ?? checkCommandSchedule(schedule);
    if (fault?.ok === false)
      return fail({ ...fault.error, message: `${schedule.name}: ${fault.error.message}` });
  }
  if (http === null) return null;
  const problem = routeSetProblem(http);
  return problem === null ? null : badRequest(problem);
}

/**
 * Returns a conflict if the project would take over something that belongs to another project, or a schedule or route
 * set that was created outside any project. Otherwise returns null.
 */
function conflictOf(request: ProjectRequest, stateStore: StateStore): Answer<never> | null {
  const { tenant, name, functions, schedules, http } = request;
  const previous = stateStore.projects.named(request);
  if (!hasRoomForProject(stateStore, request))
    return conflict(
      `tenant ${tenant} has ${MAX_PROJECTS_PER_TENANT} projects, the limit; remove one with "fsched project delete"`,
    );
  for (const other of stateStore.projects
    .all()
    .filter((each) => each.tenant === tenant && each !== previous)) {
    const taken = other.functions.find(
      (each) => functions.some((own) => own.name === each.name) && stateStore.taskNamed(each.name, tenant),
    );
    if (taken !== undefined)
      return conflict(
        `the function ${taken.name} belongs to the project ${other.name}; rename it, or run "fsched project delete ${other.name}"`,
      );
  }
  const owned = new Set(previous?.schedules.map(({ id }) => id));
  for (const schedule of schedules) {
    const holder = stateStore.schedules.named(schedule.name, tenant);
    if (holder !== undefined && !owned.has(holder.schedule.id))
      return conflict(`the schedule ${schedule.name} exists outside the project; delete or rename it`);
  }
  const replaced = stateStore.schedules.all().filter(({ schedule }) => owned.has(schedule.id));
  const full = limitRefusal(stateStore, 'schedules', tenant, schedules.length - replaced.length);
  if (full !== null) return conflict(full);
  const taken = sourceConflictOf(request, stateStore);
  if (taken !== null) return conflict(taken);
  if (http === null) return null;
  if (!previous?.hasRoutes && stateStore.routeSets.named(request) !== undefined)
    return conflict(
      `the routes ${name} exist outside the project; run "fsched routes delete ${name}", or give another --name`,
    );
  return hasRoomForRouteSet(stateStore, request) ? null : tooManyRouteSets(tenant);
}
