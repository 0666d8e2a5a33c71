/**
 * Pagination. A page marker (the cursor) holds the last key of its page, so no item is skipped or repeated if the list
 * changes between requests. Pure.
 */
import { ApiError } from '../../../../calls/http/errors.ts';
import { malformed } from './operation.ts';

/** Lambda's maximum page size, regardless of MaxItems. */
const PAGE_ITEMS = 50;
const MAX_ITEMS = 10_000;
const PREFIX = 'after ';

export const PAGE_KEYS = ['Marker', 'MaxItems'];

export interface Page<T> {
  readonly items: readonly T[];
  readonly NextMarker: string | undefined;
}

/**
 * Returns the requested page.
 * @param keyOf returns an item's unique key; items are sorted by this key
 * @throws ApiError
 */
export function pageOf<T>(all: readonly T[], query: URLSearchParams, keyOf: (item: T) => string): Page<T> {
  const wanted = Number(query.get('MaxItems') ?? PAGE_ITEMS);
  if (!Number.isInteger(wanted) || wanted < 1 || wanted > MAX_ITEMS)
    throw malformed(`MaxItems must be a whole number from 1 to ${MAX_ITEMS}`);
  const marker = query.get('Marker');
  const after = marker ? Buffer.from(marker, 'base64url').toString() : PREFIX;
  if (!after.startsWith(PREFIX))
    throw new ApiError('BAD_REQUEST', 'Marker must be the NextMarker of an earlier response');
  const rest = all
    .map((item) => ({ item, key: PREFIX + keyOf(item) }))
    .filter(({ key }) => !marker || key > after)
    .sort((a, b) => (a.key < b.key ? -1 : 1));
  const page = rest.slice(0, Math.min(wanted, PAGE_ITEMS));
  const last = page.length < rest.length ? page.at(-1) : undefined;
  return {
    items: page.map(({ item }) => item),
    NextMarker: last && Buffer.from(last.key).toString('base64url'),
  };
}
