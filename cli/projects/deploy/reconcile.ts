/** Reconciles a project's plan with what the cluster has deployed, supports and permits. */
import type { Alias, EventSource, Project, TaskDetail } from '../../../client/index.ts';
import { BASE_LEVEL, supports } from '../../../protocols/schema/features.ts';
import { settingsIn } from '../../../protocols/schema/function-config.ts';
import { revisionHas } from '../../../protocols/schema/runtime-revision.ts';
import { type ApiClient, ifFound } from '../../api-client.ts';
import { runsMake } from '../packaging/build-script.ts';
import { type PlannedFunction, type ProjectPlan, referenceTo } from '../reading/plan.ts';
import type { Deployed } from '../reading/reading.ts';

/** Looks up what a project has deployed, so that a repeated deploy can leave it as it is. */
export async function deployedOf(client: ApiClient, project: Project | null): Promise<Deployed> {
  const tasks: TaskDetail[] = [];
  for (const { name } of project?.functions ?? []) {
    const task = await ifFound(client.get('/functions/{name}', { path: { name } }));
    if (task !== null) tasks.push(task);
  }
  const http = project && (await ifFound(client.get('/routes/{name}', { path: { name: project.name } })));
  return {
    functions: tasks.map(({ name }) => name),
    withUrl: tasks.filter(({ settings }) => settings?.url).map(({ name }) => name),
    withoutMake: tasks.filter(predatesMake).map(({ name }) => name),
    schedules: project?.schedules ?? [],
    routes: http?.routes ?? [],
  };
}

function predatesMake({ deployment, settings }: TaskDetail): boolean {
  const revision = deployment?.runtime_revision;
  return revision !== undefined && !revisionHas(revision, 'makefiles') && !runsMake(settings?.build ?? '');
}

/** The keys that a project of an earlier release can have without its author having chosen them. */
const newKeysIn = ({ config, hasInferredCalls }: PlannedFunction, level: number): string[] =>
  settingsIn(config).flatMap(([key, { feature }]) =>
    (feature === 'asyncEvents' || (key === 'calls' && hasInferredCalls)) && !supports(level, feature)
      ? key
      : [],
  );

const without = (
  plan: ProjectPlan,
  keysOf: (planned: PlannedFunction) => readonly string[],
): ProjectPlan => ({
  ...plan,
  functions: plan.functions.map((planned) => ({
    ...planned,
    config: Object.fromEntries(
      Object.entries(planned.config).filter(([key]) => !keysOf(planned).includes(key)),
    ),
  })),
});

/**
 * Lets a project that deployed on an earlier release deploy while the cluster is being upgraded. Leaves out the
 * settings for which the cluster's feature level is too low.
 */
export async function withSupportedSettings(
  client: Pick<ApiClient, 'get'>,
  plan: ProjectPlan,
  warn: (warning: string) => void,
): Promise<ProjectPlan> {
  if (plan.functions.every((each) => newKeysIn(each, BASE_LEVEL).length === 0)) return plan;
  const { feature_level: level = BASE_LEVEL } = await client.get('/cluster');
  const keys = new Set(plan.functions.flatMap((each) => newKeysIn(each, level)));
  if (keys.size === 0) return plan;
  warn(
    `until every node is upgraded and the project is deployed again, these settings are left out: ${[...keys].join(', ')}`,
  );
  return without(plan, (each) => newKeysIn(each, level));
}

export const withoutInferredCalls = (plan: ProjectPlan): ProjectPlan =>
  without(plan, ({ hasInferredCalls }) => (hasInferredCalls ? ['calls'] : []));

/**
 * Lets a token without the scope `operate` deploy a project whose aliases and triggers were never created. Returns the
 * aliases and triggers to leave out. Returns none if one of them exists, or if something calls an alias.
 */
export function dispensableParts(
  { name, functions, schedules, http, sources = [] }: ProjectPlan,
  aliases: readonly Pick<Alias, 'reference'>[],
  triggers: readonly Pick<EventSource, 'project'>[],
): string[] {
  const wanted = functions.filter(({ alias }) => alias !== undefined).map(referenceTo);
  const callers = [...schedules, ...(http?.routes ?? []), ...(http?.authorizers ?? [])];
  const isNeeded =
    triggers.some(({ project }) => project === name) ||
    aliases.some(({ reference }) => wanted.includes(reference)) ||
    callers.some((each) => 'functionName' in each && wanted.includes(each.functionName)) ||
    functions.some(({ config }) => config.url_alias !== undefined);
  return isNeeded ? [] : [...wanted, ...sources.map((each) => each.name)];
}
