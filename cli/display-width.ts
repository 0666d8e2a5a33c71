/** Measures the width of text in terminal columns. */
import { createRequire } from 'node:module';
import type stringWidth from 'string-width';

/** Characters that are one column wide. Almost all output consists of these. */
const PLAIN = /^[ -~…]*$/;

let measure: typeof stringWidth | undefined;

/**
 * Returns the width in columns. `string-width` is loaded only for text that does not match `PLAIN`, because loading it
 * takes longer than printing a table.
 */
export function displayWidth(text: string): number {
  if (PLAIN.test(text)) return text.length;
  measure ??= load().default;
  return measure(text);
}

/** The bundler includes a library only if it sees a literal `require`. `createRequire` is for running from source. */
function load(): { readonly default: typeof stringWidth } {
  return typeof require === 'undefined'
    ? createRequire(import.meta.url)('string-width')
    : require('string-width');
}
