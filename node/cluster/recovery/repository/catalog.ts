/**
 * The backups in a restic repository, and the choice among them. Pure.
 *
 * A backup is several restic snapshots with the same tag `backup=ID`, each of one file:
 *
 *     cluster.backup     the state and its files, as `fsched backup` writes them
 *     TENANT_NAME.tar    a volume, as `fsched volume export` writes it
 *     set                the names of one function's volumes, which are a set
 *     cluster-key        the keys of the secrets
 *
 * The state comes first, so that no run counts as finished whose writes are missing from a volume. restic saves a
 * truncated stream if the daemon dies, so nothing counts without the keys, and no volume without its `set`. The tags of
 * the keys judge the state, and those of a `set` its volumes. A slow set may follow the keys.
 *
 * Up to 0.7.1, backups have no sets, and the keys come last and judge everything.
 */
import type { BackupPlan } from '../../../../protocols/schema/backup-plan.ts';
import { DEFAULT_TENANT, type Tenant } from '../../../../protocols/schema/tenant.ts';
import type { Volume } from '../../../../protocols/schema/volume.ts';

/** A change that earlier releases would misread takes the next number, and must still read the earlier ones. */
const FORMAT = 1;
/** This many backups with a complete state are kept whatever their age, because a clock may jump. */
export const MIN_KEPT = 3;
/** Parts without keys may belong to a backup that another master is still writing. */
export const ABANDONED_MS = 86_400_000;

export const STATE_FILE = 'cluster.backup';
export const SET_FILE = 'set';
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
  /** When its backup was finished, or its set if that was later. */
  readonly atMs: number;
  /** Whether its set has all volumes as of one moment, and fits the state. Unknown if its backup has no sets, and failed. */
  readonly isComplete?: boolean;
  /** The id of the snapshot `set`. */
  readonly set?: string;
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
  /** Whether it has everything, and that could be read back. Release 0.6.0 recorded neither this nor the retention. */
  readonly isComplete?: boolean;
  /** The same for the state alone. A backup without sets has one verdict for both. */
  readonly isStateComplete?: boolean;
  readonly keepSeconds?: number;
  /** The ids of the snapshots. An expired backup has no state, and only the volumes that are still needed. */
  readonly state: string | null;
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
  /** The parts that lack their keys or their set. */
  readonly unfinished: readonly {
    readonly snapshot: string;
    readonly backup: string;
    readonly atMs: number;
  }[];
}

export type Part =
  | { readonly part: 'state' }
  | ({
      readonly part: 'keys';
      /** The number of sets that it needs to have everything. Absent unless the state is complete. */
      readonly sets?: number;
    } & Pick<SavedBackup, 'number' | 'clusterId' | 'series' | 'isComplete' | 'keepSeconds'>)
  | { readonly part: 'set'; readonly setId: string; readonly isComplete: boolean }
  | ({ readonly part: 'volume'; readonly setId?: string } & VolumeKey &
      Pick<SavedVolume, 'sizeBytes' | 'group'>);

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

interface Tagged {
  readonly snapshot: string;
  readonly atMs: number;
  readonly fields: Readonly<Record<string, string | undefined>>;
}

/** Returns nothing for a volume that lacks its set. */
function copyOf({ snapshot, fields }: Tagged, keys: Tagged, set: Tagged | undefined): SavedVolume | [] {
  const { tenant = '', name = '', tenantSinceMs, sizeBytes, group, setId } = fields;
  if (setId !== undefined && set === undefined) return [];
  const isComplete = (set ?? keys).fields.isComplete === 'true';
  return {
    snapshot,
    atMs: Math.max(keys.atMs, set?.atMs ?? 0),
    tenant,
    name,
    tenantSinceMs: Number(tenantSinceMs),
    sizeBytes: Number(sizeBytes),
    ...(group !== undefined && { group: group.split(LIST_SEPARATOR) }),
    ...((set !== undefined || isComplete) && { isComplete }),
    ...(set !== undefined && { set: set.snapshot }),
  };
}

/** Returns nothing for parts without keys. */
function backupOf(id: string, parts: readonly Tagged[]): SavedBackup | [] {
  const {
    state: [state] = [],
    keys: [keys] = [],
    volume = [],
    set = [],
  } = Object.groupBy(parts, ({ fields }) => String(fields.part));
  if (keys === undefined) return [];
  const { number, clusterId = '', series = '', isComplete, keepSeconds, sets } = keys.fields;
  const setsById = new Map(set.map((each) => [each.fields.setId, each]));
  const isStateComplete = state !== undefined && (isComplete === 'true' || sets !== undefined);
  const completeSets = set.filter(({ fields }) => fields.isComplete === 'true').length;
  return {
    id,
    number: Number(number),
    atMs: keys.atMs,
    clusterId,
    series,
    ...((isComplete !== undefined || state === undefined) && {
      isComplete: isStateComplete && completeSets >= Number(sets ?? 0),
      isStateComplete,
    }),
    ...(keepSeconds !== undefined && { keepSeconds: Number(keepSeconds) }),
    state: state?.snapshot ?? null,
    keys: keys.snapshot,
    volumes: volume.flatMap((each) => copyOf(each, keys, setsById.get(each.fields.setId))),
  };
}

/** In the order of their removal: a half-removed backup must not count as complete. */
const snapshotsOf = ({ state, keys, volumes }: SavedBackup): string[] =>
  [state, ...new Set(volumes.map(({ set }) => set)), ...volumes.map(({ snapshot }) => snapshot), keys].filter(
    (each) => typeof each === 'string',
  );

/** Leaves out the snapshots of other programs. Returns null if a later release has written to the repository. */
export function catalogOf(snapshots: readonly Snapshot[]): Catalog | null {
  const parts = snapshots
    .map(({ id, time, tags }): Tagged => {
      const fields = Object.fromEntries((tags ?? []).map((tag) => tag.split('=', 2)));
      return { snapshot: id, atMs: Date.parse(time), fields };
    })
    .filter(({ fields }) => fields.fsched !== undefined && fields.backup !== undefined);
  if (parts.some(({ fields }) => Number(fields.fsched) > FORMAT)) return null;
  const byBackup = Map.groupBy(parts, ({ fields }) => String(fields.backup));
  const backups = [...byBackup].flatMap(([id, own]) => backupOf(id, own));
  const counted = new Set(backups.flatMap(snapshotsOf));
  return {
    backups: backups.sort((a, b) => b.number - a.number),
    unfinished: parts
      .filter(({ snapshot }) => !counted.has(snapshot))
      .map(({ snapshot, atMs, fields }) => ({ snapshot, atMs, backup: String(fields.backup) })),
  };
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

const isNamed = (backup: SavedBackup, atMs: number | undefined): boolean =>
  atMs !== undefined && secondOf(backup.atMs) === secondOf(atMs);

export type RestorableBackup = SavedBackup & { readonly state: string };

/** Chooses the newest complete state, unless `atMs` is the very time of an incomplete one, or none is complete. */
export function chooseBackup(backups: readonly SavedBackup[], atMs?: number): RestorableBackup | undefined {
  const finished = finishedBy(backups, atMs).filter((each): each is RestorableBackup => each.state !== null);
  return finished.find((each) => each.isStateComplete !== false || isNamed(each, atMs)) ?? finished[0];
}

/** Leaves out the backups after a time, and also the sets after it unless it is the very time of their backup. */
export const copiesBy = (backups: readonly SavedBackup[], atMs?: number): SavedBackup[] =>
  finishedBy(backups, atMs).map((each) =>
    isNamed(each, atMs) ? each : { ...each, volumes: finishedBy(each.volumes, atMs) },
  );

export const isCopyOf = (saved: VolumeKey, { tenant, name, tenantSinceMs }: VolumeKey): boolean =>
  saved.name === name && saved.tenant === tenant && saved.tenantSinceMs === tenantSinceMs;

/** Returns the accepted copies of the newest backup that has the most of them, in the order of the keys. */
export function newestCopies(
  backups: readonly SavedBackup[],
  keys: readonly VolumeKey[],
  accepts: (copy: SavedVolume) => boolean = () => true,
): SavedVolume[] {
  let best: SavedVolume[] = [];
  for (const { volumes } of backups) {
    if (best.length === keys.length) break;
    const copies = keys.flatMap((key) => volumes.find((each) => isCopyOf(each, key) && accepts(each)) ?? []);
    if (copies.length > best.length) best = copies;
  }
  return best;
}

/**
 * Returns the copies that a function is restored from: its newest complete set, unless only an incomplete one has more
 * of its volumes. A volume that the chosen backup lacks gets no copy, because one from another time would give the
 * function mixed data.
 */
export function fittingCopies(backups: readonly SavedBackup[], keys: readonly VolumeKey[]): SavedVolume[] {
  const complete = newestCopies(backups, keys, ({ isComplete }) => isComplete !== false);
  const any = newestCopies(backups, keys);
  return any.length > complete.length ? any : complete;
}

/** Whether a copy is as new as the backup's state, and fits it. */
export const isCurrent = (copy: SavedVolume, { volumes }: SavedBackup): boolean =>
  copy.isComplete !== false && volumes.includes(copy);

export interface Retention {
  readonly keepMs: number;
  readonly nowMs: number;
  /** The volumes that exist, by function. */
  readonly groups: readonly (readonly VolumeKey[])[];
  /** The ids of the backups that still get sets. */
  readonly open?: ReadonlySet<string>;
  /** The backup that this cluster was restored from, and the functions that still wait for their volumes. */
  readonly restoring?: Pick<Retention, 'groups'> & { readonly backup: string };
}

/** Backups that may or may not be complete stay until enough are known to be. */
export function expiredBackups(backups: readonly SavedBackup[], { keepMs, nowMs }: Retention): SavedBackup[] {
  const last = backups.filter(({ isStateComplete }) => isStateComplete).slice(0, MIN_KEPT);
  const isKept = (each: SavedBackup): boolean =>
    nowMs - each.atMs <= keepMs ||
    last.includes(each) ||
    (each.isStateComplete === undefined && last.length < MIN_KEPT);
  return backups.filter((each) => !isKept(each));
}

/** The copies that stay whatever their age: those that a restore takes, and the newest that are known to be complete. */
const neededCopies = (backups: readonly SavedBackup[], group: readonly VolumeKey[]): SavedVolume[] =>
  [group, ...group.map((key) => [key])].flatMap((keys) => [
    ...fittingCopies(backups, keys),
    ...newestCopies(backups, keys),
    ...newestCopies(backups, keys, ({ isComplete }) => isComplete === true),
  ]);

/** Returns the snapshots to remove. A needed copy keeps neither the state nor other functions' volumes with it. */
export function expiredIn({ backups, unfinished }: Catalog, retention: Retention): string[] {
  const { groups, open = new Set(), restoring, nowMs } = retention;
  const restored = backups.find(({ id }) => id === restoring?.backup);
  const sources = restored === undefined ? [] : backups.slice(backups.indexOf(restored));
  const needed = new Set([
    ...groups.flatMap((group) => neededCopies(backups, group)),
    ...(restoring?.groups ?? []).flatMap((group) => fittingCopies(sources, group)),
  ]);
  const expired = expiredBackups(backups, retention).flatMap((backup) => {
    const volumes = backup.volumes.filter((copy) => needed.has(copy));
    const stays = volumes.length > 0 || open.has(backup.id) || backup === restored;
    const kept = new Set(stays ? snapshotsOf({ ...backup, state: null, volumes }) : []);
    return snapshotsOf(backup).filter((snapshot) => !kept.has(snapshot));
  });
  const abandoned = unfinished.filter(({ backup, atMs }) => nowMs - atMs > ABANDONED_MS && !open.has(backup));
  return [...expired, ...abandoned.map(({ snapshot }) => snapshot)];
}
