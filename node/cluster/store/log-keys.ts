/**
 * The keys of the log database. `log-records.ts` defines their values.
 *
 * - `format`: the version of this layout.
 * - `head`: the end of the log and the hard state, updated by every write.
 * - `base`: the entry that precedes the first retained one.
 * - `log/` + 16 digits: an entry. The index is zero-padded, so that keys sort in index order.
 * - `image/` + 16 digits + `/` + 8 digits: one chunk of the snapshot taken after that entry.
 * - `value/` + name: a node-local value.
 */

import type { Level } from 'level';
import { BASE_LEVEL } from '../../../protocols/schema/features.ts';

export const FORMAT_KEY = 'format';
export const FORMAT = 'fsched-log-3';
export const HEAD_KEY = 'head';
export const BASE_KEY = 'base';
export const LOG_PREFIX = 'log/';
/** Sorts right after every key that begins with LOG_PREFIX. */
export const LOG_END = 'log0';
export const VALUE_PREFIX = 'value/';
export const IMAGE_PREFIX = 'image/';
export const IMAGE_END = 'image0';

export type Database = Level<string, Uint8Array>;
export type Operation =
  | { readonly type: 'put'; readonly key: string; readonly value: Uint8Array }
  | { readonly type: 'del'; readonly key: string };

export const digits = (index: number, count: number): string => String(index).padStart(count, '0');
export const entryKey = (index: number): string => LOG_PREFIX + digits(index, 16);
export const imageKey = (index: number, chunk: number): string =>
  `${IMAGE_PREFIX}${digits(index, 16)}/${digits(chunk, 8)}`;

const LEVEL_PREFIX = `${FORMAT}, feature level `;

/**
 * Returns the log's format name for a feature level. The name includes the level, because a release that supports only
 * level 1 checks and reports nothing but the format name.
 */
export const formatAt = (level: number): Uint8Array =>
  new TextEncoder().encode(level === BASE_LEVEL ? FORMAT : LEVEL_PREFIX + level);

/** Returns the feature level that the log requires, or null if its format is unknown. */
export async function readFeatureLevel(database: Database): Promise<number | null> {
  const format = new TextDecoder().decode(await database.get(FORMAT_KEY));
  if (format === FORMAT) return BASE_LEVEL;
  const level = format.slice(LEVEL_PREFIX.length);
  return format.startsWith(LEVEL_PREFIX) && /^\d+$/.test(level) ? Number(level) : null;
}
