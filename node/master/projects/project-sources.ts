/** The event sources of a project. They have no credentials of their own, and use those of their functions. Pure. */
import { isDeepStrictEqual } from 'node:util';
import type { EventSource } from '../../../protocols/schema/event-source.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { type LimitedTables, limitRefusal } from '../access/cluster-limits.ts';
import { eventFormat } from '../sources/kafka-options.ts';
import type { ProjectRequest, ProjectSource } from './types.ts';

/** Returns why the project cannot have its sources, or null. */
export function sourceConflictOf(
  request: Pick<ProjectRequest, 'tenant' | 'name' | 'eventSources'>,
  tables: LimitedTables,
): string | null {
  const { eventSources, triggers } = tables;
  const { eventSources: wanted = [] } = request;
  const owned = eventSources.ofProject(request);
  for (const { settings } of wanted) {
    const holder = triggers.named(settings) ?? eventSources.named(settings);
    if (holder !== undefined && !owned.some(({ id }) => id === holder.id))
      return `the trigger ${settings.name} exists outside the project; remove it, or rename the event`;
  }
  return limitRefusal(tables, 'event sources', request.tenant, wanted.length - owned.length);
}

export const isUnchangedSource = (stored: EventSource, { settings, paused }: ProjectSource): boolean =>
  stored.project?.paused === paused && isDeepStrictEqual(stored.settings, settings);

/** An operator's pause lasts until the file changes whether the source is paused. */
export function projectSources(
  { name, by, eventSources: wanted = [] }: ProjectRequest,
  stateStore: Pick<StateStore, 'eventSources'>,
  { nowMs, newId }: { readonly nowMs: number; readonly newId: () => string },
): EventSource[] {
  return wanted.map(({ settings, paused }) => {
    const stored = stateStore.eventSources.named(settings);
    const isKept = stored?.project?.paused === paused;
    if (stored && isUnchangedSource(stored, { settings, paused })) return stored;
    return {
      ...(stored ?? {
        id: newId(),
        secrets: [],
        createdAtMs: nowMs,
        createdBy: by,
        ...eventFormat(settings),
      }),
      settings,
      paused: isKept ? stored.paused : paused,
      project: { name, paused },
      revision: (stored?.revision ?? 0) + 1,
      updatedAtMs: nowMs,
    };
  });
}
