/** Turns what cp, rsync and tar print into a short cause. They quote a tenant's paths, which have any length. Pure. */
import { printable, shortened } from '../../../protocols/schema/text.ts';

/** How much of a tool's output is read. The cause follows the path, so this covers several of the longest. */
export const MAX_OUTPUT_BYTES = 32 * 1024;
export const MAX_CAUSE_LENGTH = 300;
const MAX_LINE_LENGTH = 160;
/** The tools fail a little above this, at PATH_MAX. */
const MAX_PATH_BYTES = 4000;
const TOO_LONG = /File name too long|overflows max-path/;

/** Returns one line of at most `MAX_CAUSE_LENGTH` characters. */
export function causeIn(output: string): string {
  const lines = output.trim().split('\n').map(printable);
  const deep = lines.find((line) => Buffer.byteLength(line) > MAX_PATH_BYTES && TOO_LONG.test(line));
  if (deep !== undefined)
    return `a path has over ${MAX_PATH_BYTES.toLocaleString('en')} bytes: shorten it (${shortened(deep, MAX_LINE_LENGTH)})`;
  const all = lines.map((line) => shortened(line, MAX_LINE_LENGTH)).join('; ');
  return all.length <= MAX_CAUSE_LENGTH ? all : `${all.slice(0, MAX_CAUSE_LENGTH - 1).toWellFormed()}…`;
}
