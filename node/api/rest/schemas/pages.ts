/** Cursor pagination for lists that can grow. Items are ordered newest first. */
import Type from 'typebox';
import { nullable } from '../../../../protocols/schema/fields.ts';
import type { Cursor } from '../../service/run-page.ts';
import { integer, text } from './fields.ts';

const DEFAULT_PAGE_SIZE = 100;
const MAX_PAGE_SIZE = 1000;

export const PageQuery = {
  limit: Type.Optional(
    Type.Integer({
      minimum: 1,
      maximum: MAX_PAGE_SIZE,
      default: DEFAULT_PAGE_SIZE,
      description: `Page size. Default: ${DEFAULT_PAGE_SIZE}.`,
    }),
  ),
  cursor: Type.Optional(
    Type.String({
      pattern: '^[0-9]{1,15}[.].{1,128}$',
      description: 'The `next` value of the previous page.',
      'x-expected': 'the "next" value of the previous page',
    }),
  ),
};

/** The paging parameters of lists that return all items unless the caller sets a limit. */
export const OptionalPageQuery = {
  ...PageQuery,
  limit: Type.Optional(
    Type.Integer({ minimum: 1, maximum: MAX_PAGE_SIZE, description: 'Page size. Default: no limit.' }),
  ),
};

/** The fields that every page has besides its items. */
export const pageProperties = {
  total: integer('Total number of entries across all pages.'),
  next: nullable(text('`cursor` of the next page; null on the last page.')),
};

interface PageRequest {
  readonly limit?: number;
  readonly cursor?: string;
}

export const readPage = ({ limit = DEFAULT_PAGE_SIZE, cursor }: PageRequest) => ({
  limit,
  after: cursor === undefined ? null : parseCursor(cursor),
});

export const formatCursor = ({ id, createdAtMs }: Cursor): string => `${createdAtMs}.${id}`;

function parseCursor(cursor: string): Cursor {
  const dot = cursor.indexOf('.');
  return { createdAtMs: Number(cursor.slice(0, dot)), id: cursor.slice(dot + 1) };
}

/**
 * Returns the requested page. If the cursor's item was deleted, its timestamp is used instead: items of the same
 * millisecond may then be repeated, but none is skipped.
 * @param all newest first
 */
export function pageOf<T>(
  all: readonly T[],
  asked: PageRequest,
  cursorOf: (item: T) => Cursor,
): { readonly items: readonly T[]; readonly total: number; readonly next: string | null } {
  const { limit, after } = readPage(asked);
  const left = after === null ? all : olderThan(all, after, cursorOf);
  const items = left.slice(0, limit);
  const last = items.at(-1);
  const next = last === undefined || left.length <= limit ? null : formatCursor(cursorOf(last));
  return { items, total: all.length, next };
}

function olderThan<T>(
  all: readonly T[],
  { id, createdAtMs }: Cursor,
  cursorOf: (item: T) => Cursor,
): readonly T[] {
  const index = all.findIndex((item) => {
    const cursor = cursorOf(item);
    return cursor.id === id && cursor.createdAtMs === createdAtMs;
  });
  return index === -1
    ? all.filter((item) => cursorOf(item).createdAtMs <= createdAtMs)
    : all.slice(index + 1);
}
