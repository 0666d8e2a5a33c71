/**
 * Builds the single log entry of a project's deployment, from the difference between the project and the current
 * state.
 */

import { isDeepStrictEqual } from 'node:util';
import type { Alias } from '../../../protocols/schema/alias.ts';
import type { Command } from '../../../protocols/schema/command.ts';
import { supports } from '../../../protocols/schema/features.ts';
import type { Project } from '../../../protocols/schema/project.ts';
import type { Schedule } from '../../../protocols/schema/schedule.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { DEFAULT_TENANT } from '../../../protocols/schema/tenant.ts';
import { storedRevisions } from '../../cluster/state/apply/projects.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { projectSources } from './project-sources.ts';
import type { ProjectRequest, ProjectSchedule } from './types.ts';

type Entry = Extract<Command, { type: 'project-put' }>;

export interface EntryContext {
  readonly stateStore: Pick<
    StateStore,
    'projects' | 'schedules' | 'aliases' | 'eventSources' | 'featureLevel'
  >;
  readonly nowMs: number;
  readonly newId: () => string;
}

/**
 * Builds the log entry that deploys the project.
 * @param functions the version of each function, new or not
 * @param tasks the task rows of the new versions
 */
export function projectEntry(
  request: ProjectRequest,
  functions: Project['functions'],
  tasks: readonly Task[],
  context: EntryContext,
): Entry {
  const { tenant, name, http, commit, origin } = request;
  const audit = request.auditEvent?.();
  const { stateStore, nowMs, newId } = context;
  const previous = stateStore.projects.named(request);
  const created: Schedule[] = [];
  const schedules = request.schedules.map(({ paused, ...wanted }) => {
    const stored = stateStore.schedules.named(wanted.name, tenant)?.schedule;
    const listed = previous?.schedules.find(({ id }) => id === stored?.id);
    if (stored && listed?.paused === paused && isSameSchedule(stored, wanted)) return listed;
    const id = newId();
    created.push({
      ...wanted,
      ...(wanted.argv && request.untrusted && tenant === DEFAULT_TENANT && { untrusted: true }),
      id,
      maxSlowdown: null,
      missed: 'once',
      overlap: 'allow',
      createdAtMs: nowMs,
      createdBy: request.by,
      tenantScoped: true,
      ...(tenant !== DEFAULT_TENANT && { tenant }),
    });
    return { id, paused };
  });
  const entry: Entry = {
    type: 'project-put',
    project: {
      tenant,
      name,
      revision: newId(),
      functions,
      schedules,
      hasRoutes: http !== null,
      deployedAtMs: nowMs,
    },
    replaces: previous?.revision ?? null,
    tasks,
    schedules: created,
    aliases: functions.flatMap((version) => movedAlias(request, version, context) ?? []),
    routeSet: http && { ...http, tenant, name, updatedAtMs: nowMs },
    ...(request.eventSources?.length && { eventSources: projectSources(request, stateStore, context) }),
    ...(audit &&
      supports(stateStore.featureLevel, 'releases') && {
        release: {
          audit: { ...audit, atMs: nowMs },
          aliases: request.functions.map(({ alias }) => alias),
          ...(commit !== undefined && { commit }),
          ...(origin !== undefined && { origin }),
        },
      }),
  };
  return { ...entry, ifRevisions: storedRevisions(stateStore, entry) };
}

export const isSameSchedule = (stored: Schedule, wanted: Omit<ProjectSchedule, 'paused'>): boolean =>
  (['functionName', 'cron', 'timezone', 'parameters', 'eventBridge', 'argv'] as const).every((key) =>
    isDeepStrictEqual(stored[key], wanted[key]),
  );

/**
 * Returns the function's alias, moved to this version. Returns null if the function has no alias, or if all of the
 * alias's traffic already goes to this version.
 */
function movedAlias(
  { tenant, functions }: ProjectRequest,
  { name: functionName, taskId }: Project['functions'][number],
  { stateStore, nowMs, newId }: EntryContext,
): Alias | null {
  const name = functions.find((each) => each.name === functionName)?.alias ?? null;
  if (name === null) return null;
  const key = { tenant, functionName, name };
  const { canary, ...stored } = stateStore.aliases.get(key) ?? { canary: undefined, taskId: null };
  if (stored.taskId === taskId && canary === undefined) return null;
  return {
    description: '',
    createdAtMs: nowMs,
    ...stored,
    ...key,
    taskId,
    revision: newId(),
    updatedAtMs: nowMs,
  };
}
