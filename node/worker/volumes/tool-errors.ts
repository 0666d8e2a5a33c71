/** Turns what cp, rsync and tar print into a short cause. They quote a tenant's paths, which have any length. Pure. */
import { printable, shortened } from '../../../protocols/schema/text.ts';

/** How much of a tool's output is read. The cause follows the path, so this covers several of the longest. */
export const MAX_OUTPUT_BYTES = 32 * 1024;
export const MAX_CAUSE_LENGTH = 300;
const MAX_LINE_LENGTH = 160;
/** The tools fail a little above this, at PATH_MAX. */
const MAX_PATH_BYTES = 4000;
/** rsync 3.5 keeps each directory of a path open, and at most 1,024 whatever the limit on open files. */
const MAX_DEPTH = 1000;
/** The errors that too long or too deep a path causes, as a pattern that `grep -E` accepts too. */
export const PATH_ERRORS = /File name too long|overflows max-path|Too many open files|Cannot allocate memory/;

function excessOf(line: string): string | null {
  if (Buffer.byteLength(line) > MAX_PATH_BYTES) return `${MAX_PATH_BYTES.toLocaleString('en')} bytes`;
  return line.split('/').length > MAX_DEPTH ? `${MAX_DEPTH.toLocaleString('en')} nested directories` : null;
}

/** Returns one line of at most `MAX_CAUSE_LENGTH` characters. */
export function causeIn(output: string): string {
  const lines = output.trim().split('\n').map(printable);
  for (const line of lines) {
    const excess = PATH_ERRORS.test(line) && excessOf(line);
    if (excess) return `a path has over ${excess}: shorten it (${shortened(line, MAX_LINE_LENGTH)})`;
  }
  const all = lines.map((line) => shortened(line, MAX_LINE_LENGTH)).join('; ');
  return all.length <= MAX_CAUSE_LENGTH ? all : `${all.slice(0, MAX_CAUSE_LENGTH - 1).toWellFormed()}…`;
}
