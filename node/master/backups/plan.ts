/** A plan's settings, when a backup is due, and what its history says about its health. Pure. */
import {
  type BackupPlan,
  DEFAULT_BACKUP_CRON,
  DEFAULT_KEEP_SECONDS,
  MAX_PROBLEM_LENGTH,
} from '../../../protocols/schema/backup-plan.ts';
import { shortened } from '../../../protocols/schema/text.ts';
import { backOff } from '../../base/lib/back-off.ts';
import { parseCron } from '../../base/lib/cron.ts';
import { formatIso } from '../../base/lib/format.ts';

export const RETRY = { firstMs: 60_000, longestMs: 6 * 3_600_000 };
/** A backup counts as missed this long after it was due, or after twice the time that the last one took. */
export const GRACE_MS = 3_600_000;
export const SUSPECT = 'some data of the backups could not be read, so their repository may be damaged';

const MAX_NAMED = 3;

export function joinProblems(problems: readonly string[]): string | null {
  const more = problems.length > MAX_NAMED ? [`and ${problems.length - MAX_NAMED} more`] : [];
  return problems.length === 0 ? null : [...problems.slice(0, MAX_NAMED), ...more].join('; ');
}

export interface Settings extends Pick<BackupPlan, 'timezone' | 'keepSeconds'> {
  readonly cron: string;
}

/**
 * Fills in the settings that a request omits.
 * @param foundKeepSeconds the retention under which another plan has filled the repository. A state that was restored
 *   from an early backup may have a shorter one.
 */
export const settingsOf = (
  given: Partial<Settings>,
  old: BackupPlan | null,
  foundKeepSeconds = 0,
): Settings => ({
  cron: given.cron ?? old?.cron ?? old?.lastCron ?? DEFAULT_BACKUP_CRON,
  timezone: given.timezone ?? old?.timezone ?? 'UTC',
  keepSeconds: given.keepSeconds ?? Math.max(old?.keepSeconds ?? DEFAULT_KEEP_SECONDS, foundKeepSeconds),
});

export function nextAfter(
  { cron, timezone }: Pick<BackupPlan, 'cron' | 'timezone'>,
  atMs: number,
): number | null {
  const expression = cron === null ? null : parseCron({ cron, timezone });
  return expression?.ok ? expression.value.after(atMs) : null;
}

export const isPaused = (plan: BackupPlan, clusterId: string | null): boolean => plan.clusterId !== clusterId;

/** For an original that returns. Its next backup would hide its successor's newer data from a restore. */
export const replacedBy = ({ clusterId }: Pick<BackupPlan, 'clusterId'>, address: string): string =>
  `the cluster ${clusterId} has replaced this one, and now writes to ${address}: stop this cluster, or give it another repository`;

/** A due time beyond the next occurrence was set while the clock was ahead. */
export function isDue(plan: BackupPlan, nowMs: number): boolean {
  const { dueAtMs } = plan;
  return dueAtMs !== null && (dueAtMs <= nowMs || dueAtMs > (nextAfter(plan, nowMs) ?? nowMs));
}

export interface BackupResult {
  /** The plan when the backup began. */
  readonly began: BackupPlan;
  readonly startedAtMs: number;
  readonly endedAtMs: number;
  readonly problem: string | null;
  /** Whether all functions' volumes are saved, some are still being copied, or some have failed. */
  readonly volumes?: 'saved' | 'late' | 'failed';
}

/** A request or a change of the plan during the backup keeps its due time, and so gets a backup of its own. */
export function afterBackup(
  plan: BackupPlan,
  { began, startedAtMs, endedAtMs, problem, volumes = 'saved' }: BackupResult,
): BackupPlan {
  if (plan.repositoryId !== began.repositoryId) return plan;
  const nextMs = nextAfter(plan, endedAtMs);
  const hasFailed = problem !== null || volumes === 'failed';
  const retryMs = hasFailed ? endedAtMs + backOff(RETRY, plan.failures) : Number.POSITIVE_INFINITY;
  return {
    ...plan,
    dueAtMs: plan.dueAtMs === began.dueAtMs ? nextMs && Math.min(nextMs, retryMs) : plan.dueAtMs,
    complete: problem === null && volumes === 'saved' ? { startedAtMs, endedAtMs } : plan.complete,
    unsaved: [],
    failures: hasFailed ? plan.failures + 1 : 0,
    problem: problem && shortened(problem, MAX_PROBLEM_LENGTH),
  };
}

/** Returns the health warning of a plan, or null. */
export function backupWarning(
  plan: BackupPlan | null,
  clusterId: string | null,
  nowMs: number,
): string | null {
  if (plan === null || plan.cron === null) return null;
  if (isPaused(plan, clusterId))
    return 'this cluster was restored or recovered, so it makes no backups and tells no monitor: if it replaces the original, run "fsched promote"';
  const { complete, problem, dueAtMs } = plan;
  const last = complete
    ? `the last complete one began at ${formatIso(complete.startedAtMs)}`
    : 'none is complete';
  if (problem !== null)
    return `the last backup failed, and ${last}: ${problem}; "fsched backups now" tries again`;
  if (plan.isSuspect) return `${SUSPECT}; "fsched backups now" checks all of it`;
  const graceMs = Math.max(GRACE_MS, complete ? 2 * (complete.endedAtMs - complete.startedAtMs) : 0);
  return dueAtMs !== null && nowMs > dueAtMs + graceMs
    ? `the backup that was due at ${formatIso(dueAtMs)} has not finished, and ${last}`
    : null;
}
