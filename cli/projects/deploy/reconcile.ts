/** Reconciles a project's plan with what the cluster has deployed and permits. */
import type { Project, TaskDetail } from '../../../client/index.ts';
import { type ApiClient, ifFound } from '../../api-client.ts';
import type { ProjectPlan } from '../reading/plan.ts';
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
    schedules: project?.schedules ?? [],
    routes: http?.routes ?? [],
  };
}

export const withoutInferredCalls = (plan: ProjectPlan): ProjectPlan => ({
  ...plan,
  functions: plan.functions.map((planned) => {
    const { calls: _, ...config } = planned.config;
    return planned.hasInferredCalls ? { ...planned, config } : planned;
  }),
});
