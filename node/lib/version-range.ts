/** Version ranges, written as PEP 440 specifiers. */

/** Bounds the work on an absurd specifier. */
const MAX_PARTS = 32;

/**
 * Returns true if a clause rules out the version. It judges plain release numbers only, not pre-releases or epochs.
 */
export function excludesVersion(specifier: string, version: string): boolean {
  if (!/^[\d.]+$/.test(version)) return false;
  const actual = version.split('.').map(Number);
  const clauses = specifier.replace(/[\s()]/g, '').split(',', MAX_PARTS);
  return clauses.some((clause) => {
    const [, operator = '', release = '', wildcard] = /^([=!~<>]=|[<>])([\d.]*\d)(\.\*)?$/.exec(clause) ?? [];
    const wanted = release.split('.', MAX_PARTS).map(Number);
    const compare = (length: number): number =>
      Array.from({ length }, (_, index) => (actual[index] ?? 0) - (wanted[index] ?? 0)).find(Boolean) ?? 0;
    const order = compare(wildcard ? wanted.length : Math.max(wanted.length, actual.length));
    const holds = {
      '==': order === 0,
      '!=': order !== 0,
      '<': order < 0,
      '<=': order <= 0,
      '>': order > 0,
      '>=': order >= 0,
      '~=': order >= 0 && compare(wanted.length - 1) === 0,
    }[operator];
    return holds === false;
  });
}

/**
 * Whether the text is a specifier of plain release numbers, without spaces, and short enough for three to be stored.
 */
export const isSpecifier = (text: string): boolean =>
  text.length <= 80 && /^(?:(?:[=!~<>]=|[<>])\d+(?:\.\d+)*(?:\.\*)?(?:,(?!$)|$))+$/.test(text);
