/** Tells which commands matter to direct calls, and whether a restarted node has applied all of those in its log. */
import type { Command } from '../../protocols/schema/command.ts';
import type { ConsensusDriver } from '../cluster/consensus/driver.ts';
import { decodeCommand } from '../cluster/state/commands.ts';
import type { StateStore } from '../cluster/state/state-store.ts';
import type { ApplyResult } from '../cluster/state/types.ts';

/** Whether a command can change what a request reaches, or who may send it. One that can empties the gateways' caches. */
const CHANGES_CALLS: Readonly<Record<Command['type'], boolean>> = {
  'alias-delete': true,
  'alias-put': true,
  'api-token-put': true,
  'blob-storage-set': true,
  'clock-rewind': true,
  'cluster-key-put': true,
  'domain-delete': true,
  'domain-grant-delete': true,
  'domain-grant-put': true,
  'domain-put': true,
  'event-source-delete': true,
  'event-source-put': true,
  'feature-level': true,
  'join-token-put': true,
  'lambda-resource-put': true,
  'master-begin': true,
  'member-admit': true,
  'member-drain': true,
  'member-put': true,
  'member-remove': true,
  'project-delete': true,
  'project-put': true,
  'references-renew': true,
  'registry-login-delete': true,
  'registry-login-put': true,
  'registry-login-secrets': true,
  'routes-delete': true,
  'routes-put': true,
  'schedule-delete': true,
  'schedule-put': true,
  'secrets-put': true,
  'task-create': true,
  'task-delete': true,
  'task-environment': true,
  'task-image-stored': true,
  'task-limit': true,
  'task-publish': true,
  'task-secrets': true,
  'tenant-delete': true,
  'tenant-put': true,
  'token-confirm': true,
  'token-revoke': true,
  'tokens-suspend': true,
  'trigger-delete': true,
  'trigger-put': true,
  'trigger-secrets': true,
  'volume-forget': true,
  'volume-marks': true,
  'volume-put': true,
  'acme-account-put': false,
  'array-append': false,
  'array-cancel': false,
  'array-create': false,
  'array-delete': false,
  'array-reject': false,
  'array-retry': false,
  'array-secrets': false,
  audit: false,
  'backup-plan-put': false,
  'call-times': false,
  'call-usage': false,
  'certificate-delete': false,
  'certificate-put': false,
  'deliveries-settle': false,
  'failed-events-remove': false,
  'file-delete': false,
  'file-put': false,
  'files-expire': false,
  'instance-put': false,
  'instance-remove': false,
  'model-drop': false,
  'model-put': false,
  'model-select': false,
  'observations-put': false,
  'profile-put': false,
  'restoration-put': false,
  'run-assign': false,
  'run-cancel': false,
  'run-create': false,
  'run-expire': false,
  'run-files-delete': false,
  'run-finish': false,
  'run-move': false,
  'run-pin': false,
  'run-requeue': false,
  'run-result': false,
  'run-start': false,
  'runs-archive': false,
  'runs-forget': false,
  'runs-unpin': false,
  'schedule-pause': false,
  'schedule-skip': false,
  'volume-backups': false,
  'webhook-delete': false,
  'webhook-notified': false,
  'webhook-put': false,
  'webhook-secrets': false,
  'webhook-settle': false,
};

export const changesCalls = ({ type }: Pick<Command, 'type'>): boolean => CHANGES_CALLS[type];

/**
 * The commit index on disk lags, so a restart without a master can undo the last changes, such as one that closed a
 * URL. Those changes are then among the log's unapplied entries, unless the log was damaged.
 */
export function isStoredStateWhole(
  consensus: Pick<ConsensusDriver<ApplyResult>, 'unapplied' | 'healthWarning'>,
  stateStore: Pick<StateStore, 'member'>,
  self: string,
): boolean {
  if (stateStore.member(self) === undefined || consensus.healthWarning !== null) return false;
  return consensus.unapplied().every((entry) => {
    if (entry.kind !== 'command') return true;
    const command = decodeCommand(entry.data);
    return command !== null && !changesCalls(command);
  });
}
