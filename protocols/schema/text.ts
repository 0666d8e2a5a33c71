/** Patterns for valid text, and functions that make untrusted text safe to print. */

/** The C0 and C1 control characters, as the content of a character class. */
export const CONTROL = '\\u0000-\\u001f\\u007f-\\u009f';
const control = new RegExp(`[${CONTROL}]`);

/**
 * Invisible characters that change how other text appears: Unicode line separators, bidirectional marks and
 * embeddings, zero-width characters and tags. The joiners that scripts and emoji need are not included.
 */
const INVISIBLE =
  '\\u061c\\u200b\\u200e\\u200f\\u2028-\\u202e\\u2060-\\u206f\\ufeff\\ufff9-\\ufffb\\u{e0000}-\\u{e007f}';

const unprintable = new RegExp(`[${CONTROL}${INVISIBLE}]`, 'gu');
const unprintableInLines = new RegExp(`(?![\\n\\t])[${CONTROL}${INVISIBLE}]`, 'gu');

/** Replaces unprintable characters, so that text from another machine cannot control a terminal. */
export const printable = (text: string): string => text.replace(unprintable, '�');

/** Like `printable`, but preserves line breaks and tabs. */
export const printableLines = (text: string): string =>
  text.replaceAll('\r\n', '\n').replace(unprintableInLines, '�');

/** Escapes unprintable characters as `\uXXXX`, which makes JSON safe for a terminal without changing its value. */
export const printableJson = (json: string): string =>
  json.replace(unprintableInLines, (character) =>
    Array.from(
      { length: character.length },
      (_, unit) => `\\u${character.charCodeAt(unit).toString(16).padStart(4, '0')}`,
    ).join(''),
  );

/** Cuts from the middle, because a message begins with its subject and ends with its remedy. */
export function shortened(text: string, maxLength: number): string {
  if (text.length <= maxLength) return text;
  const endLength = Math.floor((maxLength - 1) / 3);
  const start = text.slice(0, maxLength - 1 - endLength);
  const end = text.slice(text.length - endLength);
  return `${start.replace(/[\ud800-\udbff]$/, '')}…${end.replace(/^[\udc00-\udfff]/, '')}`.toWellFormed();
}

export const hasControlCharacters = (text: string): boolean => control.test(text);

/**
 * These three patterns exclude control characters. PLAIN_WORD also excludes white space, and NOT_BLANK excludes blank
 * text. All match in linear time.
 */
export const PLAIN_TEXT = `^[^${CONTROL}]*$`;
export const PLAIN_WORD = `^[^\\s${CONTROL}]+$`;
export const NOT_BLANK = `^(?=\\s*\\S)[^${CONTROL}]+$`;
/** A file name without a directory. */
export const PLAIN_FILE = `^(?!\\.{1,2}$)[^/\\\\${CONTROL}]+$`;
/** A relative path without "." or ".." components. */
export const PLAIN_PATH = `^(?:(?!\\.{1,2}(?:/|$))[^/\\\\${CONTROL}]+(?:/(?!$)|$))+$`;
