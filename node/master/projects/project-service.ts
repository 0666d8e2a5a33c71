/**
 * Deploys a project. Every function is built and loaded before any change is visible. One log entry then commits the
 * versions, aliases, schedules and routes, so a failure before that entry changes nothing, even if the master itself
 * fails.
 */

import type { EventSource } from '../../../protocols/schema/event-source.ts';
import { configOf } from '../../../protocols/schema/function-config.ts';
import { type Answer, fail, succeed, withHeadline } from '../../../protocols/schema/outcome.ts';
import type { Project } from '../../../protocols/schema/project.ts';
import { calleesOf } from '../../../protocols/schema/route-set.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import type { QualifiedName } from '../../../protocols/schema/tenant.ts';
import type { Clock, Random } from '../../base/lib/ports.ts';
import { encodeCommand } from '../../cluster/state/commands.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { Authorize } from '../access/effects.ts';
import { routeChanges, urlChanges } from '../functions/access-changes.ts';
import type { DeployService } from '../functions/deploy-service.ts';
import type { OnProgress, Prepared, WriteVersions } from '../functions/deploy-types.ts';
import { accessChangeOf } from '../functions/public-ways.ts';
import { prepareCall } from '../inputs/function-call.ts';
import { unknownName } from '../names.ts';
import { type Propose, unavailable } from '../propose.ts';
import type { SourceService } from '../sources/service.ts';
import { checkProject } from './check-project.ts';
import { prepareFunctions } from './prepare-functions.ts';
import { projectEffects } from './project-effects.ts';
import { projectEntry } from './project-entry.ts';
import type { DeployedProject, ProjectRequest, ProjectView } from './types.ts';

/** The size limit of a project's log entry, which stays below the limit for any log entry. */
const MAX_ENTRY_BYTES = 1_000_000;

export interface ProjectServiceDependencies {
  readonly stateStore: StateStore;
  readonly deploys: Pick<DeployService, 'prepare' | 'commit'>;
  readonly sources: Pick<SourceService, 'problemOf'>;
  readonly propose: Propose;
  readonly clock: Pick<Clock, 'nowMs'>;
  readonly random: Pick<Random, 'id'>;
}

export class ProjectService {
  readonly #deps: ProjectServiceDependencies;

  constructor(dependencies: ProjectServiceDependencies) {
    this.#deps = dependencies;
  }

  async deploy(request: ProjectRequest, onProgress?: OnProgress): Promise<Answer<DeployedProject>> {
    const { stateStore, deploys, clock } = this.#deps;
    // This comes first, because the CLI answers a refusal by leaving out the aliases and triggers that may conflict.
    const allowed = await request.authorize(projectEffects(request, stateStore));
    if (!allowed.ok) return allowed;
    const valid = checkProject(request, stateStore, clock.nowMs());
    if (!valid.ok) return valid;
    const previous = stateStore.projects.named(request);
    const previousSources = stateStore.eventSources.ofProject(request);
    await using uncommitted = new AsyncDisposableStack();
    const { prepared, failures } = await prepareFunctions(request, {
      stateStore,
      deploys,
      uncommitted,
      onProgress,
    });
    const volumeWarnings = prepared.flatMap((each) => each.volumeWarnings);
    const [failure, ...others] = failures;
    if (failure !== undefined) {
      const message = `nothing was deployed because of ${failure.functionName}: ${failure.message}`;
      // The first line of a failure names the volumes that its function has created.
      const also = others.map((each) => `${each.functionName} failed too: ${each.message.split('\n', 1)}`);
      return withHeadline({ ...failure, message }, [...volumeWarnings, ...also]);
    }
    let project: Project | undefined;
    let changes: readonly string[] = [];
    const write: WriteVersions = async (tasks) => {
      changes = accessChanges(request, prepared, stateStore);
      const written = await this.#write(request, prepared, tasks);
      if (written.ok) project = written.value;
      return written;
    };
    const functions = prepared.map(({ task }) => ({ name: task.name, taskId: task.id }));
    const preview = projectEntry(request, functions, [], { stateStore, nowMs: 0, newId: () => '' });
    const committed = await deploys.commit(prepared, write, accessChangeOf(preview, stateStore));
    if (!committed.ok) return withHeadline(committed.error, volumeWarnings);
    if (project === undefined) throw new Error('the versions were committed without the project');
    return succeed({
      project,
      release: stateStore.releases.of(request).at(-1)?.number ?? null,
      functions: committed.value,
      warnings: [
        ...changes,
        ...leftBehind(previous, request, stateStore),
        ...(await this.#checkSources(request, previousSources)),
      ],
    });
  }

  /** A broker that is down must not stop a deploy, so its problem is only a warning. */
  async #checkSources(project: QualifiedName, earlier: readonly EventSource[]): Promise<string[]> {
    const { stateStore, sources } = this.#deps;
    const own = stateStore.eventSources.ofProject(project);
    const isNew = (source: EventSource): boolean => !earlier.some(({ id }) => id === source.id);
    const problems = await Promise.all(own.map((source) => sources.problemOf(source, isNew(source))));
    return own.flatMap(({ settings }, at) =>
      problems[at] ? `trigger ${settings.name}: ${problems[at]}` : [],
    );
  }

  async delete({ tenant, name }: QualifiedName, authorize: Authorize): Promise<Answer<ProjectView>> {
    const { stateStore, propose } = this.#deps;
    const project = stateStore.projects.named({ tenant, name });
    if (project === undefined) return unknownName('project', { tenant, name });
    const allowed = await authorize(projectEffects({ tenant, name, functions: [], http: null }, stateStore));
    if (!allowed.ok) return allowed;
    const view = viewProject(project, stateStore);
    const outcome = await propose({ type: 'project-delete', tenant, name });
    return outcome.ok ? succeed(view) : unavailable(outcome.error);
  }

  async #write(
    request: ProjectRequest,
    prepared: readonly Prepared[],
    tasks: readonly Task[],
  ): Promise<Answer<Project>> {
    const { stateStore, clock, random, propose } = this.#deps;
    // Check the project again, because the builds may have taken minutes.
    const allowed = await request.authorize(projectEffects(request, stateStore));
    if (!allowed.ok) return allowed;
    const nowMs = clock.nowMs();
    const valid = checkProject(withAllSettings(request, prepared), stateStore, nowMs);
    const callable = valid.ok ? checkCalls(request, prepared, stateStore) : valid;
    if (!callable.ok) return callable;
    const functions = prepared.map(({ task }) => ({ name: task.name, taskId: task.id }));
    const entry = projectEntry(request, functions, tasks, { stateStore, nowMs, newId: () => random.id() });
    if (encodeCommand(entry).length > MAX_ENTRY_BYTES) {
      const message = `the settings, variables and routes of ${request.name} exceed 1 MB; split the project`;
      return fail({ code: 'TOO_LARGE', message });
    }
    const outcome = await propose(entry);
    if (!outcome.ok) return unavailable(outcome.error);
    if (outcome.value.ok) return succeed(entry.project);
    const cause =
      outcome.value.code === 'FULL'
        ? 'a function has too many aliases, or the tenant too many route sets; delete one'
        : 'its functions, aliases, triggers, schedules or routes changed meanwhile; try again';
    return fail({ code: 'CONFLICT', message: `nothing of ${request.name} was deployed: ${cause}` });
  }
}

/** A URL that a function has kept, or that its own `fsched.json` gives, needs its host name too. */
const withAllSettings = (request: ProjectRequest, prepared: readonly Prepared[]): ProjectRequest => ({
  ...request,
  functions: request.functions.map((each, at) => ({ ...each, config: configOf(prepared[at]?.task ?? {}) })),
});

/** Whether each function can take the requests and scheduled events that are routed to it. */
function checkCalls(
  { http, schedules, eventSources = [] }: ProjectRequest,
  prepared: readonly Prepared[],
  stateStore: StateStore,
): Answer<void> {
  for (const { task } of prepared) {
    const isOwn = ({ functionName }: { readonly functionName: string }): boolean =>
      functionName === task.name || functionName.startsWith(`${task.name}@`);
    const callers = [...(http ? calleesOf(http) : []), ...eventSources.map(({ settings }) => settings)];
    if (!task.deployment?.handler && callers.some(isOwn))
      return fail({
        code: 'BAD_REQUEST',
        message: `${task.name} is a plain program, but a route or a trigger needs a handler`,
      });
    for (const schedule of schedules.filter(isOwn)) {
      if (schedule.argv !== undefined) continue;
      const call = prepareCall(stateStore, task, schedule);
      if (!call.ok) return fail({ ...call.error, message: `${schedule.name}: ${call.error.message}` });
    }
  }
  return succeed(undefined);
}

/** Compares a request with the state before its commit. The first deploy of a project changes only existing functions. */
function accessChanges(
  request: ProjectRequest,
  prepared: readonly Prepared[],
  stateStore: StateStore,
): string[] {
  const previous = stateStore.projects.named(request);
  const routes = previous?.hasRoutes ? stateStore.routeSets.named(request) : undefined;
  const urls = prepared.flatMap(({ task: { name, settings } }) => {
    const live = stateStore.taskNamed(name, request.tenant);
    return previous || live ? urlChanges(name, live?.settings?.url, settings?.url) : [];
  });
  return [...(previous ? routeChanges(routes, request.http ?? undefined) : []), ...urls];
}

/**
 * Returns a warning for each function that the project no longer lists. Such a function is not deleted, because it has
 * history and may have other callers.
 */
function leftBehind(
  previous: Project | undefined,
  { tenant, functions }: ProjectRequest,
  stateStore: StateStore,
): string[] {
  return (previous?.functions ?? []).flatMap(({ name }) => {
    const task = functions.some((each) => each.name === name)
      ? undefined
      : stateStore.taskNamed(name, tenant);
    const url = task?.settings?.url ? `, with its ${task.settings.url} URL` : '';
    return task
      ? [`${name} left the project but stays deployed${url}; "fsched function delete ${name}" deletes it`]
      : [];
  });
}

export const versionOf = (
  { name, taskId }: Project['functions'][number],
  tenant: string,
  stateStore: StateStore,
): number | null => stateStore.versionsOf(name, tenant).find(({ id }) => id === taskId)?.version ?? null;

export const viewProject = (project: Project, stateStore: StateStore): ProjectView => ({
  project,
  functions: project.functions.map((each) => ({
    name: each.name,
    version: versionOf(each, project.tenant, stateStore),
  })),
  schedules: project.schedules.flatMap(({ id }) => stateStore.schedules.get(id)?.schedule.name ?? []),
});
