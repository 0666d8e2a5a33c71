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
 * Their tags say whether the backup is complete.
 * The state comes first, so that no run counts as finished whose writes are missing from a volume.
 */
import type { BackupPlan } from '../../../../protocols/schema/backup-plan.ts';
import { DEFAULT_TENANT, type Tenant } from '../../../../protocols/schema/tenant.ts';
import type { Volume } from '../../../../protocols/schema/volume.ts';

/** A change takes the next number, and must still read the earlier ones. */
const FORMAT = 1;
/** This many complete backups are kept whatever their age, because a clock may jump. */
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
  /** The names of all volumes that its function mounted then. Release 0.7.0 did not record them. */
  readonly group?: readonly string[];
}

export interface SavedBackup {
  readonly id: string;
  /** One more than that of the backup before. It gives the order, because a clock may be wrong. */
  readonly number: number;
  readonly atMs: number;
  readonly clusterId: string;
  readonly series: string;
  /** Whether it had everything, and that could be read back. Release 0.6.0 recorded neither this nor the retention. */
  readonly isComplete?: boolean;
  readonly keepSeconds?: number;
  /** The ids of the snapshots. */
  readonly state: string;
  readonly keys: string;
  readonly volumes: readonly SavedVolume[];
}

export interface SavedFile {
  readonly snapshot: string;
  readonly file: string;
}

export interface Catalog {
  /** Newest first. */
  readonly backups: readonly SavedBackup[];
  /** The parts of the backups that lack their state or their keys. */
  readonly unfinished: readonly (SavedFile & { readonly backup: string; readonly atMs: number })[];
}

export type Part =
  | { readonly part: 'state' }
  | ({ readonly part: 'keys' } & Pick<
      SavedBackup,
      'number' | 'clusterId' | 'series' | 'isComplete' | 'keepSeconds'
    >)
  | ({ readonly part: 'volume' } & Omit<SavedVolume, 'snapshot' | 'atMs'>);

/** restic would split a tag at a comma. */
const LIST_SEPARATOR = '+';

export const tagsOf = (backup: string, part: Part): string[] =>
  Object.entries({ fsched: FORMAT, backup, ...part }).map(
    ([key, value]) => `${key}=${[value].flat().join(LIST_SEPARATOR)}`,
  );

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

const fileOf = ({ part, tenant = '', name = '' }: Readonly<Record<string, string | undefined>>): string =>
  part === 'volume' ? archiveOf({ tenant, name }) : part === 'keys' ? KEY_FILE : STATE_FILE;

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
      unfinished.push(
        ...own.map(({ snapshot, atMs, fields }) => ({ snapshot, atMs, backup: id, file: fileOf(fields) })),
      );
      continue;
    }
    const { atMs, fields } = keys;
    const volumes = volume.map(
      ({ snapshot, fields: { tenant = '', name = '', tenantSinceMs, sizeBytes, group } }) => ({
        snapshot,
        atMs,
        tenant,
        name,
        tenantSinceMs: Number(tenantSinceMs),
        sizeBytes: Number(sizeBytes),
        ...(group !== undefined && { group: group.split(LIST_SEPARATOR) }),
      }),
    );
    const { clusterId = '', series = '', isComplete, keepSeconds } = fields;
    backups.push({
      id,
      number: Number(fields.number),
      atMs,
      clusterId,
      series,
      ...(isComplete !== undefined && { isComplete: isComplete === 'true' }),
      ...(keepSeconds !== undefined && { keepSeconds: Number(keepSeconds) }),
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

const secondOf = (atMs: number): number => Math.floor(atMs / 1000);

/** Times are shown in whole seconds, and a shown time selects its backup. */
export const finishedBy = <T extends Pick<SavedBackup, 'atMs'>>(
  backups: readonly T[],
  atMs = Number.POSITIVE_INFINITY,
): T[] => backups.filter((each) => secondOf(each.atMs) <= secondOf(atMs));

/** Chooses the newest complete backup, unless `atMs` is the very time of an incomplete one, or none is complete. */
export function chooseBackup(backups: readonly SavedBackup[], atMs?: number): SavedBackup | undefined {
  const finished = finishedBy(backups, atMs);
  const isNamed = (each: SavedBackup): boolean =>
    atMs !== undefined && secondOf(each.atMs) === secondOf(atMs);
  return finished.find((each) => each.isComplete !== false || isNamed(each)) ?? finished[0];
}

export const isCopyOf = (saved: VolumeKey, { tenant, name, tenantSinceMs }: VolumeKey): boolean =>
  saved.name === name && saved.tenant === tenant && saved.tenantSinceMs === tenantSinceMs;

/**
 * Returns copies that fit each other, in the order of the keys: those of the newest backup that has the most of them.
 * That may be an earlier one, because a backup lacks a volume whose node was away. A volume that the chosen backup
 * lacks gets no copy, because one from another time would give its function mixed data.
 */
export function fittingCopies(backups: readonly SavedBackup[], keys: readonly VolumeKey[]): SavedVolume[] {
  let best: SavedVolume[] = [];
  for (const { volumes } of backups) {
    if (best.length === keys.length) break;
    const copies = keys.flatMap((key) => volumes.find((each) => isCopyOf(each, key)) ?? []);
    if (copies.length > best.length) best = copies;
  }
  return best;
}

export interface Retention {
  readonly keepMs: number;
  readonly nowMs: number;
  /** The volumes that exist. */
  readonly volumes: readonly VolumeKey[];
}

/**
 * The backup with the newest copy of an existing volume stays, whatever its age. So do those that may or may not be
 * complete, until enough are known to be.
 */
export function expiredBackups(
  backups: readonly SavedBackup[],
  { keepMs, nowMs, volumes }: Retention,
): SavedBackup[] {
  const needed = new Set(volumes.flatMap((key) => fittingCopies(backups, [key])));
  const last = backups.filter(({ isComplete }) => isComplete).slice(0, MIN_KEPT);
  const isKept = (each: SavedBackup): boolean =>
    nowMs - each.atMs <= keepMs ||
    last.includes(each) ||
    (each.isComplete === undefined && last.length < MIN_KEPT) ||
    each.volumes.some((copy) => needed.has(copy));
  return backups.filter((each) => !isKept(each));
}

/** Returns the snapshots to remove. */
export const expiredIn = ({ backups, unfinished }: Catalog, retention: Retention): string[] => [
  // The keys go first, so that a half-removed backup does not count.
  ...expiredBackups(backups, retention).flatMap(({ keys, state, volumes }) => [
    keys,
    state,
    ...volumes.map(({ snapshot }) => snapshot),
  ]),
  ...unfinished.filter(({ atMs }) => retention.nowMs - atMs > ABANDONED_MS).map(({ snapshot }) => snapshot),
];
