/** Commands for projects. Every check precedes the first change, so an entry applies completely or not at all. */
import { isDeepStrictEqual } from 'node:util';
import type { EventSource } from '../../../../protocols/schema/event-source.ts';
import { MAX_PROJECTS_PER_TENANT, type Project, type Release } from '../../../../protocols/schema/project.ts';
import { MAX_SUBJECT } from '../../../../protocols/schema/token.ts';
import type { State } from '../registry.ts';
import { EXISTS, FULL, NOT_FOUND, STALE } from '../results.ts';
import type { ApplyResult } from '../types.ts';
import { hasRoomForAlias } from './aliases.ts';
import { detachDomains } from './domains.ts';
import { isNameTaken } from './event-sources.ts';
import { type CommandOf, changed, type Handlers } from './handler.ts';
import { addVersion, beforeAliasPut } from './lambda.ts';
import { routeSetRefusal } from './route-sets.ts';
import { versionRefusal } from './tasks.ts';

export const PROJECT_HANDLERS = {
  'project-put': (state, command) => {
    const { project, tasks, schedules, aliases, routeSet } = command;
    const previous = state.projects.named(project);
    const refusal = refusalOf(state, command, previous);
    if (refusal !== null) return refusal;
    for (const task of tasks) addVersion(state, task);
    for (const alias of aliases) {
      beforeAliasPut(state, alias);
      state.aliases.put(alias);
    }
    for (const id of droppedSchedules(previous, project)) state.schedules.delete(id);
    for (const schedule of schedules) state.schedules.create(schedule);
    for (const { id, paused } of project.schedules)
      if (paused && schedules.some((schedule) => schedule.id === id))
        state.schedules.pause({ type: 'schedule-pause', id, paused, atMs: project.deployedAtMs });
    if (routeSet !== null) state.routeSets.put(routeSet);
    else if (previous?.hasRoutes) state.routeSets.delete(project);
    replaceSources(state, project, command.eventSources ?? []);
    state.projects.put(project);
    recordRelease(state, command);
    detachDomains(state);
    return changed(state, 'tasks');
  },
  'project-delete': (state, name) => {
    const project = state.projects.named(name);
    if (project === undefined) return NOT_FOUND;
    for (const { id } of project.schedules) state.schedules.delete(id);
    if (project.hasRoutes) state.routeSets.delete(project);
    replaceSources(state, project, []);
    state.projects.delete(project);
    state.releases.deleteWhere((each) => each.tenant === project.tenant && each.project === project.name);
    detachDomains(state);
    return changed(state, 'tasks');
  },
} satisfies Partial<Handlers>;

export const hasRoomForProject = (
  { projects }: { readonly projects: { all(): readonly Pick<Project, 'tenant' | 'name'>[] } },
  { tenant, name }: Pick<Project, 'tenant' | 'name'>,
): boolean =>
  projects.all().filter((each) => each.tenant === tenant && each.name !== name).length <
  MAX_PROJECTS_PER_TENANT;

type Put = CommandOf<'project-put'>;

/** Returns the stored revisions of the aliases and event sources that a deployment would overwrite. */
export const storedRevisions = (
  state: { readonly [Table in 'aliases' | 'eventSources']: Pick<State[Table], 'get'> },
  { aliases, eventSources = [] }: Put,
): NonNullable<Put['ifRevisions']> => ({
  aliases: aliases.map((alias) => state.aliases.get(alias)?.revision ?? null),
  eventSources: eventSources.map(({ id }) => state.eventSources.get(id)?.revision ?? null),
});

/** Precondition: the rest of the command has been applied. */
function recordRelease(state: State, { project, routeSet, eventSources = [], release }: Put): void {
  if (release === undefined) return;
  const { audit, aliases, ...notes } = release;
  const content: Release['content'] = {
    functions: project.functions.map((each, at) => ({ ...each, alias: aliases[at] ?? null })),
    schedules: project.schedules.flatMap(({ id, paused }) => {
      const schedule = state.schedules.get(id)?.schedule;
      return schedule ? { schedule, paused } : [];
    }),
    eventSources: eventSources.map((each) => ({
      settings: each.settings,
      paused: each.project?.paused === true,
    })),
    routeSet: routeSet && { ...routeSet, updatedAtMs: 0 },
  };
  const last = state.releases.of(project).at(-1);
  if (isDeepStrictEqual(last?.content, content)) return;
  const number = (last?.number ?? 0) + 1;
  const { tenant, name } = project;
  state.releases.put({ tenant, project: name, number, by: audit.who, atMs: audit.atMs, ...notes, content });
  const subject = [`${audit.subject}: release ${number}`, notes.origin ?? [], notes.commit ?? []]
    .flat()
    .join(', ');
  state.audit.put({ ...audit, subject: subject.slice(0, MAX_SUBJECT) });
}

function replaceSources(state: State, project: Project, sources: readonly EventSource[]): void {
  for (const { id } of state.eventSources.ofProject(project))
    if (!sources.some((source) => source.id === id)) state.eventSources.delete(id);
  for (const source of sources) state.eventSources.put(source);
}

const droppedSchedules = (previous: Project | undefined, next: Project): string[] =>
  (previous?.schedules ?? [])
    .map(({ id }) => id)
    .filter((id) => !next.schedules.some((each) => each.id === id));

function refusalOf(state: State, command: Put, previous: Project | undefined): ApplyResult | null {
  const { project, tasks, schedules, aliases, routeSet } = command;
  const { tenant } = project;
  if (!state.versions.supports('projects') || (previous?.revision ?? null) !== command.replaces) return STALE;
  if (command.ifRevisions && !isDeepStrictEqual(command.ifRevisions, storedRevisions(state, command)))
    return STALE;
  for (const task of tasks) {
    const refusal = versionRefusal(state, task);
    if (refusal !== null) return refusal;
  }
  // A function that this deployment does not replace must still be at the version that the master saw when it planned
  // the deployment.
  const isLive = ({ name, taskId }: Project['functions'][number]): boolean =>
    tasks.some(({ id }) => id === taskId) || state.tasks.named(name, tenant)?.id === taskId;
  if (!project.functions.every(isLive)) return STALE;
  if (!hasRoomForProject(state, project) || !aliases.every((alias) => hasRoomForAlias(state, alias)))
    return FULL;
  const dropped = droppedSchedules(previous, project);
  for (const { name } of schedules) {
    const holder = state.schedules.named(name, tenant);
    if (holder !== undefined && !dropped.includes(holder.schedule.id)) return EXISTS;
  }
  if (command.eventSources && !state.versions.supports('eventSources')) return STALE;
  if (command.eventSources?.some((source) => isNameTaken(state, source))) return EXISTS;
  if (routeSet === null) return null;
  if (!previous?.hasRoutes && state.routeSets.named(project) !== undefined) return EXISTS;
  return routeSetRefusal(state, routeSet, tasks);
}
