/** Looks up what a project has deployed, so that a repeated deploy can leave it as it is. */
import type { Project, TaskDetail } from '../../../client/index.ts';
import { revisionHas } from '../../../protocols/schema/runtime-revision.ts';
import { type ApiClient, ifFound } from '../../api-client.ts';
import { runsMake } from '../packaging/build-script.ts';
import type { Deployed } from '../reading/reading.ts';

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
