/** Explains the modes of the original API, whose names say little on their own. */

const MEANINGS = new Map([
  ['INOP', 'not benchmarked'],
  ['BENCHMARKED', 'measured at this input size'],
  ['ASSISTED', 'predicted from other sizes or runs'],
]);

/** Describes a mode. An unknown mode, sent by a newer node, is shown without an explanation. */
export const describeMode = (mode: string): string =>
  MEANINGS.has(mode) ? `${mode} (${MEANINGS.get(mode)})` : mode;

/** Says how much is known of a function's cache need, without the mode's name. An observed curve changes no mode. */
export const describeCacheNeed = (mode: string, hasCurve = false): string =>
  mode === 'INOP' && hasCurve ? 'observed in live work' : (MEANINGS.get(mode) ?? mode);
