/** The values of a project file, after parsing and before any reference is resolved. */
import { parseExactly } from '../../../node/base/lib/exact-json.ts';

/** The file cannot be deployed as it is. The message names the place and the remedy. */
export class ProjectError extends Error {
  override readonly name = 'ProjectError';
}

/** A path that should name a file names a directory or a device. */
export class NotAFile extends ProjectError {}

/** An unquoted scalar whose value prints differently from how it is written, such as `1.10`, `010` or `on`. */
export class Spelling {
  readonly written: string;
  readonly value: number | boolean;
  /** The scalar's location in the file, if its written form cannot be used as text. Otherwise null. */
  readonly ambiguousAt: string | null;

  constructor(written: string, value: number | boolean, ambiguousAt: string | null) {
    this.written = written;
    this.value = value;
    this.ambiguousAt = ambiguousAt;
  }

  toJSON(): unknown {
    if (typeof this.value === 'boolean') return this.value;
    return parseExactly(textOf(this).replace(/^\+/, ''));
  }
}

export type Scalar = string | number | boolean | Spelling;
export type Mapping = { readonly [key: string]: Data };
/** A value in a project file. Null stands for an empty value, and undefined for an absent value. */
export type Data = Scalar | Mapping | readonly Data[] | null | undefined;

export const isList = (data: Data): data is readonly Data[] => Array.isArray(data);
export const isScalar = (data: Data): data is Scalar =>
  data !== undefined && (typeof data !== 'object' || data instanceof Spelling);
export const isMapping = (data: Data): data is Mapping => data != null && !isScalar(data) && !isList(data);

/** Returns a field of a mapping, ignoring inherited properties such as `constructor`. */
export const fieldOf = (data: Data, key: string): Data =>
  isMapping(data) && Object.hasOwn(data, key) ? data[key] : undefined;

export function textOf(scalar: Scalar): string {
  if (!(scalar instanceof Spelling)) return String(scalar);
  const { written, value, ambiguousAt } = scalar;
  if (ambiguousAt === null) return written;
  throw new ProjectError(
    `the unquoted ${written} at ${ambiguousAt} can mean the text "${written}" or the value ${value}; write one of these two`,
  );
}

const MAX_TEXT_LENGTH = 1024 ** 2;

/** Joins text, up to a length limit. Every substitution uses this, so that nested references cannot exhaust memory. */
export function joinText(parts: readonly string[], separator = ''): string {
  if (parts.reduce((sum, part) => sum + part.length + separator.length, 0) > MAX_TEXT_LENGTH)
    throw new ProjectError(`the value expands to more than ${MAX_TEXT_LENGTH} characters`);
  return parts.join(separator);
}
