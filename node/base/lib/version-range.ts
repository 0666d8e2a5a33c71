/** Version ranges, written as PEP 440 specifiers. */

/** Limits the work spent on an unreasonably long version specifier. */
const MAX_PARTS = 32;

/** Whether a clause of `specifier` rules out `version`. Always false for pre-releases and versions with an epoch. */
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
 * Whether the text is a version specifier with only plain release numbers and no spaces. The length is limited so that
 * three specifiers can be stored.
 */
export const isSpecifier = (text: string): boolean =>
  text.length <= 80 && /^(?:(?:[=!~<>]=|[<>])\d+(?:\.\d+)*(?:\.\*)?(?:,(?!$)|$))+$/.test(text);
