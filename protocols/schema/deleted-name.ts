/**
 * The name under which records refer to a deleted function, version or alias, such as `mail~deleted`. It does not
 * resolve to a later one of the original name. These names are part of the log's meaning.
 */
import { MAX_NAME_BYTES } from './fields.ts';

const MARK = '~deleted';

/** @param rest the version or alias that followed a deleted function's name, with its "@" */
export const deletedName = (name: string, rest = ''): string =>
  `${name.slice(0, MAX_NAME_BYTES - MARK.length - rest.length).toWellFormed()}${MARK}${rest}`;

export const isDeletedName = (reference: string): boolean =>
  reference.endsWith(MARK) || reference.includes(`${MARK}@`);

export const originalName = (name: string): string =>
  name.endsWith(MARK) ? name.slice(0, -MARK.length) : name;
