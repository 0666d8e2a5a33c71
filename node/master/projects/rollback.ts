/** Turns an earlier release into the deployment that brings it back. Pure. */
import { configOf } from '../../../protocols/schema/function-config.ts';
import { type Answer, conflict, notFound, succeed } from '../../../protocols/schema/outcome.ts';
import type { Release } from '../../../protocols/schema/project.ts';
import type { QualifiedName } from '../../../protocols/schema/tenant.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { openedRoutes } from '../functions/access-changes.ts';
import type { ProjectFunction, ProjectRequest } from './types.ts';

type Tables = Pick<StateStore, 'releases' | 'task' | 'taskNamed' | 'routeSets'>;

export function rollbackRequest(
  { tenant, name }: QualifiedName,
  number: number,
  tables: Tables,
): Answer<Omit<ProjectRequest, 'by' | 'authorize'>> {
  const release = tables.releases.of({ tenant, name }).find((each) => each.number === number);
  if (release === undefined)
    return notFound(`the project ${name} has no release ${number}; "fsched project show ${name}" lists them`);
  const { schedules, eventSources, routeSet } = release.content;
  const functions: ProjectFunction[] = [];
  for (const { taskId, ...each } of release.content.functions) {
    const task = tables.task(taskId);
    if (task === undefined)
      return conflict(`the version of ${each.name} in release ${number} was deleted; deploy its code again`);
    functions.push({ ...each, from: taskId, config: configOf(task), secrets: [] });
  }
  return succeed({
    tenant,
    name,
    functions,
    schedules: schedules.map(({ schedule, paused }) => {
      const { functionName, cron, timezone, parameters, eventBridge, argv } = schedule;
      const kind = { ...(eventBridge && { eventBridge }), ...(argv && { argv }) };
      return { name: schedule.name, functionName, cron, timezone, parameters, ...kind, paused };
    }),
    eventSources,
    http: routeSet,
    upgrade: false,
    commit: release.commit,
    origin: `rollback to ${number}`,
    // Only an administrator's own command may run without a sandbox.
    ...(schedules.some(({ schedule }) => schedule.untrusted) && { untrusted: true }),
  });
}

/** Names the routes and URLs that a rollback to the release would open to more callers than they have now. */
export function openedBy({ tenant, project, content }: Release, tables: Tables): string[] {
  const isPublic = (task: ReturnType<Tables['task']>): boolean => task?.settings?.url === 'public';
  const urls = content.functions.flatMap(({ name, taskId }) =>
    isPublic(tables.task(taskId)) && !isPublic(tables.taskNamed(name, tenant))
      ? `the URL of ${name} is now public`
      : [],
  );
  return [
    ...openedRoutes(tables.routeSets.named({ tenant, name: project }), content.routeSet ?? undefined),
    ...urls,
  ];
}
