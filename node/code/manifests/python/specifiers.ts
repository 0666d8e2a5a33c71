/** Parses the parts of a PEP 508 requirement that fsched needs without running an installer. */

export interface Requirement {
  /** The normalized package name. */
  readonly name: string;
  /** The extras including their brackets, or the empty string. */
  readonly extras: string;
  /** Version clauses, or `@ URL`. */
  readonly specifier: string;
  /** The environment marker including its semicolon, or the empty string. */
  readonly marker: string;
}

export const normalizeName = (name: string): string => name.toLowerCase().replace(/[-_.]+/g, '-');

/** Parses a requirement line. Returns null if the line starts with an option, a path or a URL instead of a name. */
export function parseRequirement(line: string): Requirement | null {
  const match = /^([a-z0-9][\w.-]*) ?(\[[^\]]*\])? ?([<>=!~(@][^;]*)?(;.*)?$/is.exec(
    line.split(' --')[0] ?? '',
  );
  if (match === null) return null;
  const [, name = '', extras = '', specifier = '', marker = ''] = match;
  return { name: normalizeName(name), extras, specifier: specifier.trim(), marker };
}
