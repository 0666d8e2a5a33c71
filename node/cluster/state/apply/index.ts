/**
 * Routes each command to its handler. A command without a handler does not compile. Subjects with longer handlers have
 * files of their own.
 */

import type { ArrayCommand } from '../../../../protocols/schema/array.ts';
import type { Command } from '../../../../protocols/schema/command.ts';
import { DEFAULT_TENANT } from '../../../../protocols/schema/tenant.ts';
import { taskNamed } from '../references.ts';
import type { State } from '../registry.ts';
import { EXISTS, NOT_FOUND, OK, STALE } from '../results.ts';
import type { ApplyResult } from '../types.ts';
import { ALIAS_HANDLERS } from './aliases.ts';
import { ASYNC_EVENT_HANDLERS } from './async-events.ts';
import { BLOCK_HANDLERS } from './blocks.ts';
import { CERTIFICATE_HANDLERS } from './certificates.ts';
import { DOMAIN_HANDLERS } from './domains.ts';
import { EVENT_SOURCE_HANDLERS } from './event-sources.ts';
import { type CommandOf, changed, type Handlers } from './handler.ts';
import { HISTORY_HANDLERS } from './history.ts';
import { LAMBDA_HANDLERS } from './lambda.ts';
import { MEMBER_HANDLERS } from './members.ts';
import { PROJECT_HANDLERS } from './projects.ts';
import { ROUTE_HANDLERS } from './route-sets.ts';
import { RUN_HANDLERS } from './runs.ts';
import { SECRET_HANDLERS } from './secrets.ts';
import { TASK_HANDLERS } from './tasks.ts';
import { REFERENCE_HANDLERS } from './tenant-references.ts';
import { missingOwner, TENANT_HANDLERS } from './tenants.ts';
import { VOLUME_HANDLERS } from './volumes.ts';

const HANDLERS: Handlers = {
  ...ALIAS_HANDLERS,
  ...ASYNC_EVENT_HANDLERS,
  ...VOLUME_HANDLERS,
  ...CERTIFICATE_HANDLERS,
  ...DOMAIN_HANDLERS,
  ...EVENT_SOURCE_HANDLERS,
  ...HISTORY_HANDLERS,
  ...BLOCK_HANDLERS,
  ...LAMBDA_HANDLERS,
  ...MEMBER_HANDLERS,
  ...PROJECT_HANDLERS,
  ...SECRET_HANDLERS,
  ...REFERENCE_HANDLERS,
  ...ROUTE_HANDLERS,
  ...RUN_HANDLERS,
  ...TASK_HANDLERS,
  ...TENANT_HANDLERS,

  // Commands for tokens, the cluster key and the audit trail.
  'join-token-put': (state, command) => (state.tokens.putJoin(command) ? changed(state, 'members') : EXISTS),
  'api-token-put': (state, command) => (state.tokens.putApi(command) ? changed(state, 'members') : EXISTS),
  'token-revoke': (state, command) =>
    state.tokens.revoke(command.id, command.atMs) ? changed(state, 'members') : NOT_FOUND,
  'tokens-suspend': (state, { atMs }) => {
    if (!state.versions.supports('unconfirmedTokens')) return STALE;
    state.tokens.suspend(atMs);
    return changed(state, 'members');
  },
  'token-confirm': (state, { id }) => {
    if (!state.versions.supports('unconfirmedTokens')) return STALE;
    return state.tokens.confirm(id) ? changed(state, 'members') : NOT_FOUND;
  },
  audit: (state, command) => {
    state.audit.put(command.entry);
    return OK;
  },
  'cluster-key-put': (state, command) =>
    state.clusterKeys.put(command.id, command.removals) ? changed(state, 'members') : STALE,

  // The command that changes where blobs are stored.
  'blob-storage-set': (state, { storage }) => {
    const isNext = storage.revision === (state.blobStorage.value?.revision ?? 0) + 1;
    if (!state.versions.supports('blobStores') || !isNext) return STALE;
    state.blobStorage.value = storage;
    return changed(state, 'members');
  },

  // The command that repairs the times which a master with a fast clock left in the future.
  'clock-rewind': (state, command) => {
    state.schedules.rewind(command);
    state.tenants.rewind(command);
    for (const record of state.blocks.all())
      if (record.chargedAtMs > command.afterMs) state.blocks.put({ ...record, chargedAtMs: command.atMs });
    return changed(state, 'tasks');
  },

  // Commands for profiles and predictor models.
  'profile-put': (state, { profile }) => {
    if (!state.tasks.get(profile.taskId)) return NOT_FOUND;
    state.profiles.put(profile);
    return changed(state, 'profiles');
  },
  'model-put': (state, { model }) => {
    const modelVersion = state.models.put(model);
    if (modelVersion === null) return STALE;
    changed(state, 'models');
    return { ok: true, modelVersion };
  },
  'model-drop': (state, command) => {
    state.models.drop(command.model);
    return changed(state, 'models');
  },
  'model-select': (state, command) =>
    state.models.select(command.version) ? changed(state, 'models') : NOT_FOUND,

  // Commands for the credentials of image registries.
  'registry-login-put': (state, { login }) => {
    if (!state.versions.supports('images') || !state.clusterKeys.accepts(login.secrets)) return STALE;
    // Require the tenant to exist, so that a later tenant with the same name cannot inherit the credentials.
    if (login.tenant !== DEFAULT_TENANT && state.tenants.get(login.tenant) === undefined) return NOT_FOUND;
    state.registryLogins.put(login);
    return changed(state, 'members');
  },
  'registry-login-secrets': (state, command) => {
    const login = state.registryLogins.get(command);
    if (login === undefined) return NOT_FOUND;
    if (login.revision !== command.revision || !state.clusterKeys.accepts(command.secrets)) return STALE;
    state.registryLogins.put({ ...login, secrets: command.secrets });
    return changed(state, 'members');
  },
  'registry-login-delete': (state, key) =>
    state.registryLogins.delete(key) ? changed(state, 'members') : NOT_FOUND,

  'backup-plan-put': (state, { plan }) => {
    const { versions, backupPlan, clusterKeys } = state;
    const old = backupPlan.value;
    if (!versions.supports('scheduledBackups') || plan.revision !== (old?.revision ?? 0) + 1) return STALE;
    // A result must be recorded also while a rotation of the key is due.
    const keyIds = [clusterKeys.current, old?.secrets[0]?.sealed?.keyId];
    if (!plan.secrets.every(({ sealed }) => sealed !== null && keyIds.includes(sealed.keyId))) return STALE;
    backupPlan.value = plan;
    return changed(state, 'members');
  },
  'restoration-put': (state, { restoration }) => {
    if (!state.versions.supports('restoredClusters')) return STALE;
    state.restoration.value = restoration;
    return changed(state, 'members');
  },

  // Commands for cron schedules.
  'schedule-put': (state, command) =>
    state.schedules.create(command.schedule) ? changed(state, 'tasks') : EXISTS,
  'schedule-pause': (state, command) =>
    state.schedules.pause(command) ? changed(state, 'tasks') : NOT_FOUND,
  'schedule-skip': (state, command) => (state.schedules.skip(command) ? changed(state, 'tasks') : STALE),
  'schedule-delete': (state, command) =>
    state.schedules.delete(command.id) ? changed(state, 'tasks') : NOT_FOUND,

  // Commands for queue triggers.
  'trigger-put': (state, { trigger }) => {
    const { settings } = trigger;
    if (!state.versions.supports('triggers') || !state.clusterKeys.accepts(trigger.secrets)) return STALE;
    // A tenant with a function cannot be deleted, so this also proves that the tenant still exists.
    if (!taskNamed(state, settings.functionName, settings.tenant)) return NOT_FOUND;
    if (
      state.triggers.get(trigger.id) ??
      state.triggers.named(settings) ??
      state.eventSources.named(settings)
    )
      return EXISTS;
    state.triggers.put(trigger);
    return changed(state, 'tasks');
  },
  'trigger-secrets': (state, { id, secrets, revision }) => {
    const trigger = state.triggers.get(id);
    if (trigger === undefined) return NOT_FOUND;
    if (revision < trigger.revision || !state.clusterKeys.accepts(secrets)) return STALE;
    state.triggers.put({ ...trigger, secrets, revision });
    return changed(state, 'tasks');
  },
  'trigger-delete': (state, { id }) => (state.triggers.delete(id) ? changed(state, 'tasks') : NOT_FOUND),

  // Commands for webhooks.
  'webhook-put': (state, command) => {
    if (!state.clusterKeys.accepts(command.webhook.secrets)) return STALE;
    return state.webhooks.put(command.webhook) ? changed(state, 'tasks') : EXISTS;
  },
  'webhook-secrets': (state, command) => {
    if (!state.clusterKeys.accepts(command.secrets)) return STALE;
    return state.webhooks.seal(command) ? changed(state, 'tasks') : NOT_FOUND;
  },
  'webhook-settle': (state, command) => (state.webhooks.settle(command) ? changed(state, 'tasks') : STALE),
  'webhook-notified': (state, command) =>
    state.webhooks.notified(command) ? changed(state, 'tasks') : NOT_FOUND,
  'webhook-delete': (state, command) =>
    state.webhooks.delete(command.id) ? changed(state, 'tasks') : NOT_FOUND,

  // Commands for arrays.
  'array-create': changeArray,
  'array-append': changeArray,
  'array-reject': changeArray,
  'array-cancel': changeArray,
  'array-retry': changeArray,
  'array-secrets': changeArray,
  'array-delete': changeArray,
};

export function applyCommand<T extends Command['type']>(
  state: State,
  type: T,
  command: CommandOf<T>,
): ApplyResult {
  const tenant = missingOwner(state, command);
  return tenant === undefined ? HANDLERS[type](state, command) : { ok: false, code: 'NO_TENANT', tenant };
}

function changeArray(state: State, command: ArrayCommand): ApplyResult {
  const owner = command.type === 'array-create' ? command.array : command;
  if ('secrets' in owner && !state.clusterKeys.accepts(owner.secrets)) return STALE;
  const result = state.arrays.apply(command);
  return result.ok ? changed(state, 'runs') : result;
}
