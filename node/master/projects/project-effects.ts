/** Finds the effects of a project's deployment that need the scope `operate`. Pure. */
import type { StateStore } from '../../cluster/state/state-store.ts';
import { aliasEffect, detachedDomains } from '../access/effects.ts';
import { isSameSchedule } from './project-entry.ts';
import { isUnchangedSource } from './project-sources.ts';
import type { ProjectRequest } from './types.ts';

/**
 * Every alias counts, because whether it moves is known only after builds and release commands, which a refusal could
 * not undo.
 */
export function projectEffects(
  request: Pick<ProjectRequest, 'tenant' | 'name' | 'functions' | 'eventSources' | 'http'> &
    Partial<Pick<ProjectRequest, 'schedules'>>,
  {
    projects,
    eventSources,
    domains,
    schedules,
  }: Pick<StateStore, 'projects' | 'eventSources' | 'domains' | 'schedules'>,
): string[] {
  const { functions, eventSources: wanted = [], http } = request;
  const stored = new Map(eventSources.ofProject(request).map((source) => [source.settings.name, source]));
  const kept = new Set(wanted.map(({ settings }) => settings.name));
  return [
    ...[...stored.keys()].flatMap((name) => (kept.has(name) ? [] : `delete the trigger ${name}`)),
    ...(http === null && projects.named(request)?.hasRoutes ? detachedDomains(domains.all(), request) : []),
    ...wanted.flatMap((source) => {
      const { name } = source.settings;
      const old = stored.get(name);
      if (old === undefined) return `create the trigger ${name}`;
      return isUnchangedSource(old, source) ? [] : `change the trigger ${name}`;
    }),
    ...(request.schedules ?? []).flatMap((each) => {
      const old = each.argv && schedules.named(each.name, request.tenant)?.schedule;
      return each.argv === undefined || (old && isSameSchedule(old, each))
        ? []
        : `schedule the command ${each.name}`;
    }),
    ...functions.flatMap(({ name, alias }) =>
      alias === null ? [] : aliasEffect({ functionName: name, name: alias }),
    ),
  ];
}
