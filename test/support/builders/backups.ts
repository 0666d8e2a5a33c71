import type { BackupPlan } from '../../../protocols/schema/backup-plan.ts';
import type { Restoration } from '../../../protocols/schema/restoration.ts';

export const aPlan = (changes: Partial<BackupPlan> = {}): BackupPlan => ({
  address: '/backups',
  repositoryId: 'repository',
  secrets: [],
  cron: '0 3 * * *',
  timezone: 'UTC',
  keepSeconds: 86_400,
  clusterId: 'cluster',
  series: 'cluster',
  inherited: 0,
  dueAtMs: 0,
  complete: null,
  failures: 0,
  problem: null,
  unsaved: [],
  restoring: null,
  revision: 1,
  ...changes,
});

export const aRestoration = (changes: Partial<Restoration> = {}): Restoration => ({
  role: 'copy',
  clusterId: 'restored',
  takenAtMs: 1000,
  nodeOptions: {},
  ...changes,
});
