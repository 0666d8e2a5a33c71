/**
 * Resolves the names of functions, schedules and webhooks. A name is looked up in exactly one tenant, never in its
 * parent or sub-tenants, however much the caller may see. Only ids and lists span tenants.
 */

import { parseAlias, selectsCanary } from '../../protocols/schema/alias.ts';
import { isDeletedName } from '../../protocols/schema/deleted-name.ts';
import { type Answer, fail, succeed } from '../../protocols/schema/outcome.ts';
import type { ScheduleState } from '../../protocols/schema/schedule.ts';
import type { Task } from '../../protocols/schema/task.ts';
import { type QualifiedName, tenantOf } from '../../protocols/schema/tenant.ts';
import type { WebhookState } from '../../protocols/schema/webhook.ts';
import type { Random } from '../base/lib/ports.ts';
import type { StateStore } from '../cluster/state/state-store.ts';

/** Resolves NAME to the newest version, NAME@VERSION to that version, and NAME@ALIAS to the alias's main version. */
export function resolveFunction(
  stateStore: Pick<StateStore, 'taskNamed'>,
  wanted: QualifiedName,
  kind: 'function' | 'handler function' = 'function',
): Answer<Task> {
  const task = stateStore.taskNamed(wanted.name, wanted.tenant);
  if (task) return succeed(task);
  const alias = parseAlias(wanted.name);
  return unknownName(
    alias && stateStore.taskNamed(alias.functionName, wanted.tenant) ? 'alias' : kind,
    wanted,
  );
}

/** Resolves the version for one run. For an alias with a canary, each call makes a new random draw. */
export function drawFunction(
  stateStore: Pick<StateStore, 'taskNamed' | 'aliasNamed' | 'task'>,
  wanted: QualifiedName,
  random: Pick<Random, 'next'>,
): Answer<Task> {
  const canary = stateStore.aliasNamed(wanted.name, wanted.tenant)?.canary;
  const task = canary && selectsCanary(canary, random.next()) ? stateStore.task(canary.taskId) : undefined;
  return task ? succeed(task) : resolveFunction(stateStore, wanted);
}

export function resolveSchedule(
  stateStore: Pick<StateStore, 'schedules'>,
  wanted: QualifiedName,
): Answer<ScheduleState> {
  const state = stateStore.schedules.named(wanted.name, wanted.tenant);
  return state ? succeed(state) : unknownName('schedule', wanted);
}

/** The names of cluster-wide webhooks belong to the default tenant. */
export function resolveWebhook(
  stateStore: Pick<StateStore, 'webhooks'>,
  wanted: QualifiedName,
): Answer<WebhookState> {
  const state = stateStore.webhooks
    .all()
    .find(({ webhook }) => webhook.name === wanted.name && tenantOf(webhook) === wanted.tenant);
  return state ? succeed(state) : unknownName('webhook', wanted);
}

const REMEDIES = {
  alias: '"fsched alias list" (GET /aliases) lists them',
  'event source': '"fsched trigger list" (GET /event-sources) lists them',
  function: 'deploy it, or upload its file with POST /controller/task/new first',
  'handler function': 'deploy it first',
  'route set': 'GET /routes lists them',
  project: '"fsched project" (GET /projects) lists them',
  schedule: 'GET /schedules lists them',
  trigger: 'GET /triggers lists them',
  webhook: 'GET /webhooks lists them',
} as const;

/** The failure for an unknown name. The message does not reveal whether another tenant uses the name. */
export function unknownName(kind: keyof typeof REMEDIES, { tenant, name }: QualifiedName): Answer<never> {
  const remedy = isDeletedName(name)
    ? 'that stands for a deleted one, so name one that exists instead'
    : REMEDIES[kind];
  const message = `there is no ${kind} ${JSON.stringify(name)} in tenant ${tenant}; ${remedy}`;
  return fail({ code: 'NOT_FOUND', message });
}
