/** Renders an HTML table of squares. */
import { readFileSync } from 'node:fs';
import Mustache from 'mustache';

const template = readFileSync(new URL('table.mustache', import.meta.url), 'utf8').trim();

/** @param {{ rows?: number }} event */
export async function handler({ rows = 10 }) {
  const numbers = Array.from({ length: rows }, (_, index) => ({ n: index + 1, square: (index + 1) ** 2 }));
  return { rows, html: Mustache.render(template, { numbers }) };
}
