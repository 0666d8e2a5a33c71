/**
 * Lists what a source file defines, without running or fully parsing it. The text is untrusted, so every pattern is
 * either bounded or cannot fail after it has started to consume text.
 */

export interface Outline {
  /** Top-level names in Python, exported names in JavaScript. */
  readonly names: ReadonlySet<string>;
  /** Functions whose first parameter is called `event`. */
  readonly takesEvent: ReadonlySet<string>;
  /** The text with comments and the content of strings removed. */
  readonly code: string;
}

export const QUOTED = String.raw`"(?:\\[^]|[^"\\\n])*"?|'(?:\\[^]|[^'\\\n])*'?`;

export const captures = (code: string, pattern: RegExp): string[] =>
  Array.from(code.matchAll(pattern), (match) => match[1] ?? '');

/** Removes the comments and empties the strings that `notCode` matches. */
export const codeOf = (text: string, notCode: RegExp): string =>
  text
    .replace(/^\ufeff/, '')
    .replace(/\r\n?/g, '\n')
    .replace(notCode, (match) => (/^(#|\/[/*])/.test(match) ? '' : '""'))
    .replace(/[ \t]+/g, ' ');
