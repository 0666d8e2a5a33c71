/**
 * Lists the stored settings for which the daemon connects to the outside, for tenants with network rules. Exceptions
 * are derived from this list, so it is part of the log's meaning: a change needs a feature. Pure.
 */
import { DESTINATION_KINDS } from '../../../protocols/schema/async-event.ts';
import type { SourceSettings } from '../../../protocols/schema/event-source.ts';
import { queueAt } from '../../../protocols/schema/event-source-fields.ts';
import { ENDPOINT_VARIABLES } from '../../../protocols/schema/event-source-mapping.ts';
import { originOf } from '../../../protocols/schema/oci-image.ts';
import { functionNameIn, type Problem } from '../../../protocols/schema/problem.ts';
import { variableOf } from '../../../protocols/schema/secret.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import type { TriggerSettings } from '../../../protocols/schema/trigger.ts';
import type { OutsideUse } from '../../base/net/outbound-policy.ts';
import { type EventSettings, eventSettingsOf, referenceOfOutlet } from './event-settings.ts';
import { taskNamed } from './references.ts';
import type { State } from './registry.ts';

export interface StoredUse extends Pick<Problem, 'subject' | 'functionName'> {
  readonly use: OutsideUse;
  /** False for a version that is neither the newest nor that of an alias. */
  readonly isCurrent: boolean;
  /** The other ends, as far as the settings name them. Brokers, issuers and registries can name further ones. */
  urls(variablesOf: (task: Task) => Readonly<Record<string, string>> | null): readonly string[];
}

type Tables = Pick<
  State,
  'tenants' | 'tasks' | 'aliases' | 'lambdaResources' | 'eventSources' | 'triggers' | 'routeSets'
>;

/**
 * The variables of a function decide where an ARN leads, so they belong to its setting. The state machine cannot read
 * a secret, so one that is given again counts as changed.
 */
export function useOfQueue(task: Task, address: string): OutsideUse {
  const endpointIn = (name: string): string =>
    task.secrets.some((secret) => variableOf(secret.name) === name)
      ? `secret of ${task.secretsFrom ?? task.id}`
      : (task.environment?.find((variable) => variable.name === name)?.value ?? '');
  const endpoints = address.startsWith('arn:') ? ENDPOINT_VARIABLES.map(endpointIn) : [];
  return { tenant: tenantOf(task), purpose: 'events', setting: [task.name, address, ...endpoints].join(' ') };
}

const brokersOf = ({ sqs, kafka, rabbitmq }: SourceSettings): string[] =>
  kafka?.brokers.map((broker) => `kafka://${broker}`) ?? [sqs?.queueUrl ?? rabbitmq?.url ?? ''];

export const useOfSource = (settings: SourceSettings): OutsideUse => ({
  tenant: settings.tenant,
  purpose: 'events',
  setting: [settings.name, ...brokersOf(settings)].join(' '),
});

export const useOfTrigger = ({ tenant, name, url }: TriggerSettings): OutsideUse => ({
  tenant,
  purpose: 'events',
  setting: `${name} ${url}`,
});

/** Stored destinations are valid. `parseDestination` would make the log's meaning depend on Node's URL parser. */
const QUEUE = /^(?:https?:|arn:[^:]*:sqs:)/;

/** The queues that a version's events go to. */
export function queuesOf(
  task: Task,
  settings: EventSettings = {},
  qualifier: string | null = null,
): StoredUse[] {
  const name = referenceOfOutlet({ functionName: task.name, qualifier });
  return DESTINATION_KINDS.flatMap((kind): StoredUse[] => {
    const address = settings[kind];
    if (address === undefined || !QUEUE.test(address)) return [];
    const urls: StoredUse['urls'] = (variablesOf) => {
      const variables = variablesOf(task);
      return variables === null ? [] : [queueAt(address, variables).queueUrl];
    };
    const subject = { kind: 'destination', tenant: tenantOf(task), name } as const;
    return [{ use: useOfQueue(task, address), subject, functionName: task.name, isCurrent: true, urls }];
  });
}

function registryOf(task: Task): StoredUse[] {
  const registry = task.deployment?.image?.source?.registry;
  if (registry === undefined) return [];
  const tenant = tenantOf(task);
  const use = { tenant, purpose: 'pull', setting: registry } as const;
  const subject = { kind: 'function', tenant, name: task.name } as const;
  return [{ use, subject, functionName: task.name, isCurrent: true, urls: () => [originOf(registry)] }];
}

function ofFunctions(state: Tables): StoredUse[] {
  const { tenants, tasks, aliases, lambdaResources } = state;
  const usesOf = (task: Task, qualifier: string | null): StoredUse[] => [
    ...queuesOf(task, eventSettingsOf(lambdaResources, task, qualifier), qualifier),
    ...registryOf(task),
  ];
  const ofVersions = tasks.all().flatMap((task) => {
    if (!tenants.hasNetworkRules(task)) return [];
    const pinned = usesOf(task, String(task.version)).map((each) => ({ ...each, isCurrent: false }));
    return tasks.named(task.name, tenantOf(task)) === task ? [...pinned, ...usesOf(task, null)] : pinned;
  });
  const ofAliases = aliases.all().flatMap(({ tenant, functionName, name }) => {
    const task = taskNamed(state, `${functionName}@${name}`, tenant);
    return task && tenants.hasNetworkRules(task) ? usesOf(task, name) : [];
  });
  return [...ofVersions, ...ofAliases];
}

function ofTrigger(
  { tenant, name, functionName }: SourceSettings | TriggerSettings,
  use: OutsideUse,
  urls: readonly string[],
): StoredUse {
  const subject = { kind: 'trigger', tenant, name } as const;
  return { use, subject, functionName: functionNameIn(functionName), isCurrent: true, urls: () => urls };
}

const ofIssuers = ({ routeSets }: Tables): StoredUse[] =>
  routeSets.all().flatMap(({ tenant, name, authorizers = [] }) =>
    authorizers.flatMap(({ issuers = [], jwksUri }) =>
      (jwksUri === undefined ? issuers : [jwksUri]).map(
        (setting): StoredUse => ({
          use: { tenant, purpose: 'keys', setting },
          subject: { kind: 'routes', tenant, name },
          isCurrent: true,
          urls: () => [setting],
        }),
      ),
    ),
  );

export function outsideUsesOf(state: Tables): StoredUse[] {
  const { tenants, eventSources, triggers } = state;
  if (!tenants.all().some(({ network }) => network !== undefined)) return [];
  const others = [
    ...eventSources
      .all()
      .map(({ settings }) => ofTrigger(settings, useOfSource(settings), brokersOf(settings))),
    ...triggers.all().map(({ settings }) => ofTrigger(settings, useOfTrigger(settings), [settings.url])),
    ...ofIssuers(state),
  ];
  return [...ofFunctions(state), ...others.filter(({ use }) => tenants.hasNetworkRules(use))];
}
