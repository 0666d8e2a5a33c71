/** Quoting for a POSIX shell. The results are stored and printed, so their spelling must not change. */

export const singleQuoted = (word: string): string => `'${word.replaceAll("'", `'\\''`)}'`;

/** Quotes a word if it needs that. */
export const shellQuoted = (word: string): string =>
  /^[\w./:@%+,-]+$/.test(word) ? word : singleQuoted(word);

/** Joins words into a command line. Unlike `shellQuoted`, this leaves `=` bare, as in `--name=value`. */
export const shellLine = (words: readonly string[]): string =>
  words.map((word) => (/^[\w./:@%+=,-]+$/.test(word) ? word : singleQuoted(word))).join(' ');
