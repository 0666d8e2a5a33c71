/** A project is a set of functions, routes and schedules that are deployed together. */

import Type from 'typebox';
import { Alias, AliasName, AliasRevision } from './alias.ts';
import { EventSource, MAX_EVENT_SOURCES, SourceSettings } from './event-source.ts';
import { FunctionName, listOf, moment, name, nullable, TaskId, type Value, whole } from './fields.ts';
import { HostLabel } from './function-url.ts';
import { RouteSet } from './route-set.ts';
import { Schedule, ScheduleId } from './schedule.ts';
import { Task } from './task.ts';
import { TenantName } from './tenant.ts';
import { Actor, AuditEntry } from './token.ts';

export const MAX_PROJECTS_PER_TENANT = 200;
export const MAX_PROJECT_FUNCTIONS = 200;
export const MAX_PROJECT_SCHEDULES = 200;

const Revision = name(128);

/** The resources of a project's last deployment. The next deployment uses this record to remove obsolete resources. */
export const Project = Type.Object({
  tenant: TenantName,
  /** The project's name, which is also the name of its route set. */
  name: HostLabel,
  revision: Revision,
  /** The function versions that the project deployed. They may have been replaced or deleted since. */
  functions: listOf(Type.Object({ name: FunctionName, taskId: TaskId }), MAX_PROJECT_FUNCTIONS),
  /**
   * The project's schedules. `paused` is the value that the deployment specified. If an operator later pauses or
   * resumes the schedule, that state lasts until a deployment changes the schedule.
   */
  schedules: listOf(Type.Object({ id: ScheduleId, paused: Type.Boolean() }), MAX_PROJECT_SCHEDULES),
  hasRoutes: Type.Boolean(),
  deployedAtMs: moment(),
});
export type Project = Value<typeof Project>;

export const Commit = Type.String({
  pattern: '^[0-9a-f]{7,64}(-dirty)?$',
  description: 'The git commit of the code, with -dirty if files differed from it.',
  'x-expected': 'the hash of a git commit',
});

/** What a deploy, a promotion or a rollback made of a project. It has all that a rollback needs, except the versions. */
export const Release = Type.Object({
  tenant: TenantName,
  project: HostLabel,
  number: whole({ minimum: 1 }),
  by: Actor,
  atMs: moment(),
  commit: Type.Optional(Commit),
  /** Such as "rollback to 3" or "promoted from acme.staging". */
  origin: Type.Optional(name(200)),
  content: Type.Object({
    functions: listOf(
      Type.Object({ name: FunctionName, taskId: TaskId, alias: nullable(AliasName) }),
      MAX_PROJECT_FUNCTIONS,
    ),
    schedules: listOf(Type.Object({ schedule: Schedule, paused: Type.Boolean() }), MAX_PROJECT_SCHEDULES),
    eventSources: listOf(
      Type.Object({ settings: SourceSettings, paused: Type.Boolean() }),
      MAX_EVENT_SOURCES,
    ),
    routeSet: nullable(RouteSet),
  }),
});
export type Release = Value<typeof Release>;

/** A project keeps its last two releases, and earlier ones up to this number and this total size. */
export const KEPT_RELEASES = { count: 20, bytes: 256 * 1024 };

export const PROJECT_COMMANDS = [
  /**
   * Deploys a project atomically. Fails with `STALE` unless the stored project has the revision `replaces` (null means
   * that no project is stored). The stored project's schedules are deleted unless `project` lists them.
   */
  Type.Object({
    type: Type.Literal('project-put'),
    project: Project,
    replaces: nullable(Revision),
    /** This command lists only the function versions, schedules and aliases that are new in the deployment. */
    tasks: listOf(Task, MAX_PROJECT_FUNCTIONS),
    schedules: listOf(Schedule, MAX_PROJECT_SCHEDULES),
    aliases: listOf(Alias, MAX_PROJECT_FUNCTIONS),
    routeSet: nullable(RouteSet),
    /** All of the project's event sources. Absent if it has none. */
    eventSources: Type.Optional(listOf(EventSource, MAX_EVENT_SOURCES)),
    /** Records a release and its audit entry, unless the project is as in its last release. */
    release: Type.Optional(
      Type.Object({
        audit: AuditEntry,
        commit: Release.properties.commit,
        origin: Release.properties.origin,
        /** The alias of each function, in their order. */
        aliases: listOf(nullable(AliasName), MAX_PROJECT_FUNCTIONS),
      }),
    ),
    /**
     * The revisions that `aliases` and `eventSources` replace, in their order, or null for a new one. The command
     * fails with `STALE` if one differs.
     */
    ifRevisions: Type.Optional(
      Type.Object({
        aliases: listOf(nullable(AliasRevision), MAX_PROJECT_FUNCTIONS),
        eventSources: listOf(nullable(whole()), MAX_EVENT_SOURCES),
      }),
    ),
  }),
  /** Deletes a project with its routes, schedules and event sources. The project's functions remain. */
  Type.Object({ type: Type.Literal('project-delete'), tenant: TenantName, name: HostLabel }),
] as const;
