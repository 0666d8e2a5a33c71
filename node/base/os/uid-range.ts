/** Ranges of per-run uids, and their conflicts with existing ids. Pure. */

/** An inclusive range. Each uid has a gid with the same number. */
export interface UidRange {
  readonly first: number;
  readonly last: number;
}

/**
 * The default range. It is above the default ranges of subordinate ids (up to 600,100,000, login.defs), systemd's
 * containers (up to 1,879,048,191) and SSSD and FreeIPA (up to 2,000,200,000). It is below systemd's foreign ids (from
 * 2,147,352,576), and below 2^31, which some programs read as a negative number.
 */
export const WIDE_RUN_UIDS: UidRange = { first: 2_100_000_000, last: 2_100_065_535 };

/**
 * The default where the wide range is unavailable. It fits within the 65,536 ids that a container usually has. It is
 * above regular users (up to 60000, login.defs) and systemd's homed users (up to 60513) and greeters (up to 60705), and
 * below systemd's dynamic users (from 61184).
 */
export const NARROW_RUN_UIDS: UidRange = { first: 60_800, last: 61_183 };

export const formatUidRange = ({ first, last }: UidRange): string => `${first}-${last}`;

/** The text of the user, group and subordinate id databases. A missing database is an empty string. */
export interface IdTables {
  /** Lines of passwd(5). */
  readonly users: string;
  /** Lines of group(5). */
  readonly groups: string;
  /** Lines of subuid(5) and subgid(5). */
  readonly subIds: string;
}

/** Describes the first user, group or subordinate range that overlaps the range. Null if there is none. */
export function findTaken(range: UidRange, { users, groups, subIds }: IdTables): string | null {
  const named = (what: string, table: string) =>
    table.split('\n').flatMap((line) => {
      const [name = '', , id = ''] = line.split(':');
      return isNumber(id) && overlaps(range, Number(id), 1) ? [`the ${what} "${name}" (${id})`] : [];
    });
  const subordinate = subIds.split('\n').flatMap((line) => {
    const [name = '', first = '', count = ''] = line.split(':');
    if (!isNumber(first) || !isNumber(count) || !overlaps(range, Number(first), Number(count))) return [];
    return [`the sub-ids of "${name}" (from ${first})`];
  });
  return [...named('user', users), ...named('group', groups), ...subordinate][0] ?? null;
}

/** What else decides whether the default range is available. A missing file is an empty string. */
export interface IdSettings {
  /** The text of login.defs(5). */
  readonly loginDefs: string;
  /** The text of the daemon's uid_map and gid_map, see user_namespaces(7). */
  readonly maps: readonly string[];
}

/** Returns the wide range if it exists in the daemon's user namespace, and no account has or may get an id in it. */
export function chooseDefaultRange(tables: IdTables, { loginDefs, maps }: IdSettings): UidRange {
  const { first, last } = WIDE_RUN_UIDS;
  const isMapped = (map: string): boolean =>
    map === '' ||
    [...map.matchAll(/^ *(\d+) +\d+ +(\d+)/gm)].some(
      ([, from, count]) => Number(from) <= first && last < Number(from) + Number(count),
    );
  const setting = (name: string): number =>
    Number([...loginDefs.matchAll(new RegExp(`^\\s*${name}\\s+"?(\\w+)`, 'gm'))].at(-1)?.[1] ?? 0);
  const isPlanned = ['UID', 'GID', 'SYS_UID', 'SYS_GID', 'SUB_UID', 'SUB_GID'].some(
    (kind) => setting(`${kind}_MIN`) <= last && setting(`${kind}_MAX`) >= first,
  );
  const isFree = maps.every(isMapped) && !isPlanned && findTaken(WIDE_RUN_UIDS, tables) === null;
  return isFree ? WIDE_RUN_UIDS : NARROW_RUN_UIDS;
}

const isNumber = (text: string): boolean => /^\d+$/.test(text);

const overlaps = (range: UidRange, first: number, count: number): boolean =>
  first <= range.last && first + count - 1 >= range.first;

/** The free uids. The one that was released longest ago is taken first. */
export class UidPool {
  /** A ring buffer whose entries start at `#head`. */
  readonly #ring: Uint32Array;
  #head: number;
  #size: number;

  /** @param offset the position in the range of the first uid to take */
  constructor({ first, last }: UidRange, offset = 0) {
    this.#size = last - first + 1;
    this.#ring = new Uint32Array(this.#size).map((_, index) => first + index);
    this.#head = offset % this.#size;
  }

  get size(): number {
    return this.#size;
  }

  take(): number | null {
    if (this.#size === 0) return null;
    const uid = this.#ring[this.#head] ?? null;
    this.#head = (this.#head + 1) % this.#ring.length;
    this.#size--;
    return uid;
  }

  release(uid: number): void {
    this.#ring[(this.#head + this.#size++) % this.#ring.length] = uid;
  }
}
