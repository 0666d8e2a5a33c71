/** Reads and changes the EventInvokeConfig of $LATEST, a version or an alias. Pure. */
import { type EventConfig, parseDestination } from '../../../protocols/schema/async-event.ts';
import { MAX_EVENT_CONFIGS, type QualifiedEventConfig } from '../../../protocols/schema/lambda.ts';
import { type Answer, badRequest, conflict, notFound, succeed } from '../../../protocols/schema/outcome.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import { ownEventConfig } from '../../cluster/state/event-settings.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { destinationProblem } from '../async-events/check-destinations.ts';
import type { Found } from './lookup.ts';
import type { ResourceChange } from './resources.ts';

/** Null means no configuration. */
export type EventConfigChange = (stored: EventConfig | null) => EventConfig | null;

const versionOf = ({ alias, isLatest, task }: Found): number | null =>
  alias !== null || isLatest ? null : task.version;

const storedOf = (found: Found): QualifiedEventConfig | undefined =>
  found.resource.eventConfigs?.find(({ version }) => version === versionOf(found));

/** The configuration in effect, in which the version's own settings take precedence. */
export function eventConfigOf(found: Found): Omit<QualifiedEventConfig, 'version'> | null {
  const stored = storedOf(found);
  const config = { ...stored?.config, ...ownEventConfig(found.task) };
  if (stored === undefined && Object.keys(config).length === 0) return null;
  return { config, updatedAtMs: stored?.updatedAtMs ?? found.task.createdAtMs };
}

export const noEventConfig = ({ task }: Found): Answer<never> =>
  notFound(`${task.name} has no EventInvokeConfig for this qualifier`);

export const changeEventConfig =
  (change: EventConfigChange, stateStore: Pick<StateStore, 'taskNamed'>): ResourceChange =>
  (found, { nowMs }) => {
    const { task } = found;
    const { eventConfigs = [], ...resource } = found.resource;
    const exists = (reference: string): boolean =>
      stateStore.taskNamed(reference, tenantOf(task)) !== undefined;
    const stored = storedOf(found);
    const config = change(stored?.config ?? null);
    if (Object.keys(ownEventConfig(task)).length > 0 && (config !== null || stored === undefined))
      return conflict(
        `the asynchronous settings of ${task.name} are fsched settings; change them with "fsched update"`,
      );
    if (config === null && stored === undefined) return noEventConfig(found);
    const problem = config && (destinationProblem(task.name, config) ?? missingFunction(config, exists));
    if (problem !== null) return badRequest(problem);
    const next = [
      // The configurations of deleted versions are dropped here.
      ...eventConfigs.filter(
        (each) => each !== stored && (each.version === null || exists(`${task.name}@${each.version}`)),
      ),
      ...(config ? [{ version: versionOf(found), config, updatedAtMs: nowMs }] : []),
    ];
    if (next.length > MAX_EVENT_CONFIGS)
      return badRequest(`${task.name} has ${MAX_EVENT_CONFIGS} EventInvokeConfigs, the limit; delete one`);
    return succeed({ ...resource, ...(next.length > 0 && { eventConfigs: next }) });
  };

function missingFunction(config: EventConfig, exists: (reference: string) => boolean): string | null {
  for (const kind of ['onSuccess', 'onFailure'] as const) {
    const target = config[kind] === undefined ? null : parseDestination(config[kind], kind);
    if (target?.ok && target.value.type === 'function' && !exists(target.value.reference))
      return `the destination ${target.value.reference} does not exist; create it first`;
  }
  return null;
}
