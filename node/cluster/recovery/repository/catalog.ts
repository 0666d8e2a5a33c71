/**
 * The backups in a restic repository, and the choice among them. Pure.
 *
 * A backup is several restic snapshots with the same tag `backup=ID`, each of one file:
 *
 *     cluster.backup     the state and its files, as `fsched backup` writes them
 *     TENANT_NAME.tar    a volume, as `fsched volume export` writes it
 *     cluster-key        the keys of the secrets
 *
 * The keys come last, and nothing counts without them, because restic saves a truncated stream if the daemon dies.
 * The state comes first, so that no run counts as finished whose writes are missing from a volume.
 */
import type { BackupPlan } from '../../../../protocols/schema/backup-plan.ts';
import { DEFAULT_TENANT, type Tenant } from '../../../../protocols/schema/tenant.ts';
import type { Volume } from '../../../../protocols/schema/volume.ts';

/** A change takes the next number, and must still read the earlier ones. */
const FORMAT = 1;
/** This many backups are kept whatever their age, because a clock may jump. */
export const MIN_KEPT = 3;
/** Parts without keys may belong to a backup that another master is still writing. */
export const ABANDONED_MS = 86_400_000;

export const STATE_FILE = 'cluster.backup';
export const KEY_FILE = 'cluster-key';

/** As `restic snapshots --json` prints it. */
export interface Snapshot {
  readonly id: string;
  readonly time: string;
  readonly tags?: readonly string[] | null;
}

export interface VolumeKey extends Pick<Volume, 'tenant' | 'name'> {
  /** When the tenant was created, so that a later tenant of the same name inherits nothing. */
  readonly tenantSinceMs: number;
}

export interface SavedVolume extends VolumeKey, Pick<Volume, 'sizeBytes'> {
  readonly snapshot: string;
  /** When its backup was finished. */
  readonly atMs: number;
}

export interface SavedBackup {
  readonly id: string;
  /** One more than that of the backup before. It gives the order, because a clock may be wrong. */
  readonly number: number;
  readonly atMs: number;
  readonly clusterId: string;
  readonly series: string;
  /** The ids of the snapshots. */
  readonly state: string;
  readonly keys: string;
  readonly volumes: readonly SavedVolume[];
}

export interface Catalog {
  /** Newest first. */
  readonly backups: readonly SavedBackup[];
  readonly unfinished: readonly { readonly snapshot: string; readonly atMs: number }[];
}

export type Part =
  | { readonly part: 'state' }
  | ({ readonly part: 'keys' } & Pick<SavedBackup, 'number' | 'clusterId' | 'series'>)
  | ({ readonly part: 'volume' } & Omit<SavedVolume, 'snapshot' | 'atMs'>);

export const tagsOf = (backup: string, part: Part): string[] =>
  Object.entries({ fsched: FORMAT, backup, ...part }).map(([key, value]) => `${key}=${value}`);

export const archiveOf = ({ tenant, name }: Pick<Volume, 'tenant' | 'name'>): string =>
  `${tenant}_${name}.tar`;

export function volumeKeyOf(
  { tenant, name }: Pick<Volume, 'tenant' | 'name'>,
  tenants: { get(name: string): Pick<Tenant, 'createdAtMs'> | undefined },
): VolumeKey {
  // The default tenant gets a record only with its first limit.
  return {
    tenant,
    name,
    tenantSinceMs: tenant === DEFAULT_TENANT ? 0 : (tenants.get(tenant)?.createdAtMs ?? -1),
  };
}

/** Leaves out the snapshots of other programs. Returns null if a later release has written to the repository. */
export function catalogOf(snapshots: readonly Snapshot[]): Catalog | null {
  const parts = snapshots
    .map(({ id, time, tags }) => {
      const fields: Record<string, string | undefined> = Object.fromEntries(
        (tags ?? []).map((tag) => tag.split('=', 2)),
      );
      return { snapshot: id, atMs: Date.parse(time), fields };
    })
    .filter(({ fields }) => fields.fsched !== undefined && fields.backup !== undefined);
  if (parts.some(({ fields }) => Number(fields.fsched) > FORMAT)) return null;
  const backups: SavedBackup[] = [];
  const unfinished: Catalog['unfinished'][number][] = [];
  for (const [id, own] of Map.groupBy(parts, ({ fields }) => String(fields.backup))) {
    const {
      state: [state] = [],
      keys: [keys] = [],
      volume = [],
    } = Object.groupBy(own, ({ fields }) => String(fields.part));
    if (state === undefined || keys === undefined) {
      unfinished.push(...own.map(({ snapshot, atMs }) => ({ snapshot, atMs })));
      continue;
    }
    const { atMs, fields } = keys;
    const volumes = volume.map(
      ({ snapshot, fields: { tenant = '', name = '', tenantSinceMs, sizeBytes } }) => ({
        snapshot,
        atMs,
        tenant,
        name,
        tenantSinceMs: Number(tenantSinceMs),
        sizeBytes: Number(sizeBytes),
      }),
    );
    const { clusterId = '', series = '' } = fields;
    backups.push({
      id,
      number: Number(fields.number),
      atMs,
      clusterId,
      series,
      state: state.snapshot,
      keys: keys.snapshot,
      volumes,
    });
  }
  return { backups: backups.sort((a, b) => b.number - a.number), unfinished };
}

/** Whether a plan's cluster has made the backup, or found it when it was set up. Others are of a restored copy. */
export const isOwn = (backup: SavedBackup, plan: Pick<BackupPlan, 'clusterId' | 'inherited'>): boolean =>
  backup.clusterId === plan.clusterId || backup.number <= plan.inherited;

/** Times are shown in whole seconds, and a shown time selects its backup. */
export const finishedBy = (backups: readonly SavedBackup[], atMs = Number.POSITIVE_INFINITY): SavedBackup[] =>
  backups.filter((each) => Math.floor(each.atMs / 1000) <= Math.floor(atMs / 1000));

export const isCopyOf = (saved: VolumeKey, { tenant, name, tenantSinceMs }: VolumeKey): boolean =>
  saved.name === name && saved.tenant === tenant && saved.tenantSinceMs === tenantSinceMs;

/** A backup lacks a volume whose node was away, so the newest copy may be in an earlier one. */
export function newestCopy(backups: readonly SavedBackup[], key: VolumeKey): SavedVolume | undefined {
  return backups
    .values()
    .flatMap(({ volumes }) => volumes)
    .find((each) => isCopyOf(each, key));
}

/** Returns the snapshots to remove. The backup with the newest copy of an existing volume stays, whatever its age. */
export function expiredIn(
  { backups, unfinished }: Catalog,
  {
    keepMs,
    nowMs,
    volumes,
  }: { readonly keepMs: number; readonly nowMs: number; readonly volumes: readonly VolumeKey[] },
): string[] {
  const needed = new Set(volumes.map((key) => newestCopy(backups, key)));
  const expired = backups
    .slice(MIN_KEPT)
    .filter((each) => nowMs - each.atMs > keepMs && !each.volumes.some((copy) => needed.has(copy)));
  return [
    ...expired.flatMap((each) => [each.keys, each.state, ...each.volumes.map(({ snapshot }) => snapshot)]),
    ...unfinished.filter(({ atMs }) => nowMs - atMs > ABANDONED_MS).map(({ snapshot }) => snapshot),
  ];
}
