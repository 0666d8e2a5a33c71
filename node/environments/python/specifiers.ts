/** The parts of PEP 508 and PEP 440 that are needed without an installer. */

export interface Requirement {
  /** Normalized. */
  readonly name: string;
  /** With the brackets, or empty. */
  readonly extras: string;
  /** Version clauses, or `@ URL`. */
  readonly specifier: string;
  /** With the semicolon, or empty. */
  readonly marker: string;
}

/** Bounds the work on an absurd specifier. */
const MAX_PARTS = 32;

export const normalizeName = (name: string): string => name.toLowerCase().replace(/[-_.]+/g, '-');

/** Returns null for a line that does not start with a package name: an option, a path or a URL. */
export function parseRequirement(line: string): Requirement | null {
  const match = /^([a-z0-9][\w.-]*) ?(\[[^\]]*\])? ?([<>=!~(@][^;]*)?(;.*)?$/is.exec(
    line.split(' --')[0] ?? '',
  );
  if (match === null) return null;
  const [, name = '', extras = '', specifier = '', marker = ''] = match;
  return { name: normalizeName(name), extras, specifier: specifier.trim(), marker };
}

/** Returns true if a clause rules out the version. It judges plain release numbers only, not pre-releases or epochs. */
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
