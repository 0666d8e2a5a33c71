/** Ranges of per-run uids, and their conflicts with existing ids. Pure. */

/** An inclusive range. Each uid has a gid with the same number. */
export interface UidRange {
  readonly first: number;
  readonly last: number;
}

/**
 * An unassigned range. It is above regular users (up to 60000, login.defs) and systemd's homed users (up to 60513) and
 * greeters (up to 60705). It is below systemd's dynamic users (from 61184), Debian's individually assigned ids (from
 * 64000), container ranges (from 65536) and subordinate ids (from 100000). It also fits within the 65,536 ids that a
 * container usually has.
 */
export const DEFAULT_RUN_UIDS: UidRange = { first: 60_800, last: 61_183 };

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

const isNumber = (text: string): boolean => /^\d+$/.test(text);

const overlaps = (range: UidRange, first: number, count: number): boolean =>
  first <= range.last && first + count - 1 >= range.first;

/** The free uids. The one that was released longest ago is taken first. */
export class UidPool {
  readonly #free: number[];

  constructor({ first, last }: UidRange) {
    this.#free = Array.from({ length: last - first + 1 }, (_, index) => first + index);
  }

  get size(): number {
    return this.#free.length;
  }

  take(): number | null {
    return this.#free.shift() ?? null;
  }

  release(uid: number): void {
    this.#free.push(uid);
  }
}
