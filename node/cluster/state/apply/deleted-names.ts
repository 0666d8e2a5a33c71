/**
 * Keeps a later function, version or alias from inheriting what named a deleted one. The records get a `deletedName`
 * instead of being removed: nothing is lost, and a route's requests do not fall through to a more open route. Needs
 * the feature `namesakes`.
 */
import type { Segment } from '../../../../protocols/schema/archive.ts';
import { type EventConfig, functionIn } from '../../../../protocols/schema/async-event.ts';
import { withTenant } from '../../../../protocols/schema/callers.ts';
import { deletedName, isDeletedName } from '../../../../protocols/schema/deleted-name.ts';
import type { Run } from '../../../../protocols/schema/run.ts';
import { DEFAULT_TENANT, type QualifiedName, tenantOf } from '../../../../protocols/schema/tenant.ts';
import { taskNamed } from '../references.ts';
import type { State } from '../registry.ts';
import { changed } from './handler.ts';

/** Returns the new name for a reference in a tenant, or null if it stays. */
type Rename = (reference: string, tenant: string) => string | null;

const QUALIFIER = /@(?:[\w-]+|\*)$/;

/** Call this after the last version of a function was deleted. */
export function markDeletedFunction(state: State, deleted: QualifiedName): void {
  if (!state.versions.supports('namesakes')) return;
  const { name } = deleted;
  const rename: Rename = (reference, tenant) =>
    tenant === deleted.tenant &&
    (reference === name || reference.replace(QUALIFIER, '') === name) &&
    // Another function may itself be called NAME@WORD.
    taskNamed(state, reference, tenant) === undefined
      ? deletedName(name, reference.slice(name.length))
      : null;
  for (const renameIn of [inRoutes, inTriggers, inEvents, inDestinations, inTokens]) renameIn(state, rename);
}

/** Call this after NAME@VERSION or NAME@ALIAS was deleted. Only its routes end, because they may be public. */
export function markDeletedQualifier(state: State, { tenant, name }: QualifiedName): void {
  if (!state.versions.supports('namesakes') || taskNamed(state, name, tenant) !== undefined) return;
  inRoutes(state, (reference, owner) => (owner === tenant && reference === name ? deletedName(name) : null));
}

/** Catches up with the deletions before the feature. Destinations and tokens stay, as they may name future functions. */
export function markEarlierDeletions(state: State): void {
  for (const renameIn of [inRoutes, inTriggers, inEvents]) renameIn(state, ofMissing(state));
}

/** The master may have read a segment's runs before the deletion of their function. */
export const withDeletedNames = (state: State, segment: Segment): Segment =>
  state.versions.supports('namesakes') ? inSegment(segment, ofMissing(state)) : segment;

const ofMissing =
  (state: State): Rename =>
  (reference, tenant) => {
    const name = reference.replace(QUALIFIER, '');
    const exists = taskNamed(state, reference, tenant) ?? taskNamed(state, name, tenant);
    return exists || isDeletedName(reference) ? null : deletedName(name, reference.slice(name.length));
  };

/** Returns the record itself if it stays. */
function renamed<R extends { readonly functionName?: string }>(record: R, tenant: string, rename: Rename): R {
  const functionName = record.functionName === undefined ? null : rename(record.functionName, tenant);
  return functionName === null ? record : { ...record, functionName };
}

function inRoutes(state: State, rename: Rename): void {
  for (const set of state.routeSets.all()) {
    const { tenant, routes, authorizers } = set;
    if ([...routes, ...(authorizers ?? [])].every((each) => renamed(each, tenant, rename) === each)) continue;
    state.routeSets.put({
      ...set,
      routes: routes.map((each) => renamed(each, tenant, rename)),
      ...(authorizers && { authorizers: authorizers.map((each) => renamed(each, tenant, rename)) }),
    });
  }
}

function inTriggers({ schedules, triggers, eventSources }: State, rename: Rename): void {
  for (const each of schedules.all()) {
    const schedule = renamed(each.schedule, tenantOf(each.schedule), rename);
    if (schedule !== each.schedule) schedules.put({ ...each, schedule });
  }
  for (const each of triggers.all()) {
    const settings = renamed(each.settings, each.settings.tenant, rename);
    if (settings !== each.settings) triggers.put({ ...each, settings });
  }
  for (const each of eventSources.all()) {
    const settings = renamed(each.settings, each.settings.tenant, rename);
    if (settings !== each.settings) eventSources.put({ ...each, settings, revision: each.revision + 1 });
  }
}

/** A segment's blob cannot change, so its readers take the names from its row. */
function inSegment(segment: Segment, rename: Rename): Segment {
  const failedEvents = segment.failedEvents?.map((each) => renamed(each, segment.tenant, rename));
  return failedEvents ? { ...segment, failedEvents } : segment;
}

/** Renames failed events, and the pending deliveries that would go to a namesake's destinations. */
function inEvents(state: State, rename: Rename): void {
  const { runs, archive, deliveries } = state;
  const inRun = (run: Run): Run | null => {
    const spec = run.isFailedEvent ? renamed(run.spec, tenantOf(run.spec), rename) : run.spec;
    return spec === run.spec ? null : { ...run, spec };
  };
  for (const run of Array.from(runs.finished(), inRun)) if (run) runs.put(run);
  for (const run of Array.from(archive.pinned.values(), inRun)) if (run) archive.pinned.set(run.spec.id, run);
  archive.mapSegments((segment) => inSegment(segment, rename));
  for (const { outlet, pending } of deliveries.all()) {
    const next = renamed(outlet, outlet.tenant, rename);
    if (next === outlet) continue;
    for (const [runId, endedAtMs] of pending) deliveries.add(next, runId, endedAtMs);
    deliveries.settle(outlet, [...pending.keys()]);
  }
  changed(state, 'runs');
}

function inDestinations({ tasks, lambdaResources }: State, rename: Rename): void {
  const changesOf = (config: EventConfig | undefined, tenant: string): EventConfig | null => {
    const changes = (['onSuccess', 'onFailure'] as const).flatMap((kind) => {
      const name = config?.[kind] && rename(functionIn(config[kind]), tenant);
      return name ? [[kind, name]] : [];
    });
    return changes.length === 0 ? null : Object.fromEntries(changes);
  };
  for (const task of tasks.all()) {
    const changes = changesOf(task.settings, tenantOf(task));
    if (changes) tasks.replace({ ...task, settings: { ...task.settings, ...changes } });
  }
  for (const resource of lambdaResources.all()) {
    if (!resource.eventConfigs?.some(({ config }) => changesOf(config, resource.tenant))) continue;
    const eventConfigs = resource.eventConfigs.map((each) => ({
      ...each,
      config: { ...each.config, ...changesOf(each.config, resource.tenant) },
    }));
    lambdaResources.put({ ...resource, eventConfigs });
  }
}

function inTokens(state: State, rename: Rename): void {
  for (const token of state.tokens.apiTokens()) {
    const calls = token.calls?.map((entry) => {
      const { tenant, name } = withTenant(entry, token.tenant ?? DEFAULT_TENANT);
      return entry.slice(0, -name.length) + (rename(name, tenant) ?? name);
    });
    if (calls === undefined || calls.join() === token.calls?.join()) continue;
    state.tokens.narrow(token, calls);
    changed(state, 'members');
  }
}
