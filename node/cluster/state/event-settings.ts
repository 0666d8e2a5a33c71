/** Finds the settings for a function's asynchronous events, which can come from a version or Lambda's API. Pure. */
import {
  DESTINATION_KEYS,
  DESTINATION_KINDS,
  type DestinationKind,
  EVENT_CONFIG_KEYS,
  type EventConfig,
  type Outlet,
  parseDestination,
} from '../../../protocols/schema/async-event.ts';
import type { LambdaResource, ResourceKey } from '../../../protocols/schema/lambda.ts';
import type { RunSpec } from '../../../protocols/schema/run.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';

export type EventSettings = EventConfig & { readonly deadLetterQueue?: string };

interface Resources {
  get(key: ResourceKey): LambdaResource;
}

export const destinationsOf = (settings: EventSettings = {}) =>
  DESTINATION_KINDS.flatMap((kind) => {
    const text = settings[kind];
    return text === undefined ? [] : [{ key: DESTINATION_KEYS[kind], target: parseDestination(text, kind) }];
  });

export const outletOf = (spec: RunSpec, kind: DestinationKind): Outlet => ({
  tenant: tenantOf(spec),
  functionName: spec.functionName ?? '',
  qualifier: spec.qualifier ?? null,
  kind,
});

export const referenceOfOutlet = ({
  functionName,
  qualifier,
}: Pick<Outlet, 'functionName' | 'qualifier'>): string =>
  qualifier === null ? functionName : `${functionName}@${qualifier}`;

/** The version that has an outlet's destination. The newest one takes over from a deleted version or alias. */
export const taskOfOutlet = (
  functions: { taskNamed(reference: string, tenant: string): Task | undefined },
  outlet: Outlet,
): Task | undefined =>
  functions.taskNamed(referenceOfOutlet(outlet), outlet.tenant) ??
  functions.taskNamed(outlet.functionName, outlet.tenant);

/** The part of Lambda's EventInvokeConfig that a version sets itself. */
export const ownEventConfig = ({ settings = {} }: Pick<Task, 'settings'>): EventConfig =>
  Object.fromEntries(
    EVENT_CONFIG_KEYS.flatMap((key) => (settings[key] === undefined ? [] : [[key, settings[key]]])),
  );

/**
 * A version's own settings take precedence. As on Lambda, a configuration from the API applies only to events that are
 * sent to its qualifier.
 * @param task the version that the qualifier resolves to
 */
export function eventSettingsOf(resources: Resources, task: Task, qualifier: string | null): EventSettings {
  const version = qualifier !== null && /^\d+$/.test(qualifier) ? Number(qualifier) : null;
  const alias = version === null ? qualifier : null;
  const { eventConfigs } = resources.get({ tenant: tenantOf(task), functionName: task.name, alias });
  const { deadLetterQueue } = task.settings ?? {};
  return {
    ...eventConfigs?.find((each) => each.version === version)?.config,
    ...ownEventConfig(task),
    ...(deadLetterQueue !== undefined && { deadLetterQueue }),
  };
}
