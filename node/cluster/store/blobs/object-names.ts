/**
 * The names of objects in a namespace: `SHA256.TERM-SERIAL`. The term is that of the master that wrote the object, and
 * the serial counts that master's uploads. No name is written twice, so a delayed delete cannot hit a later copy of
 * the blob.
 */

export interface ObjectName {
  readonly sha256: string;
  readonly term: number;
  readonly serial: number;
}

export interface BlobObject extends ObjectName {
  readonly size: number;
}

export const formatName = ({ sha256, term, serial }: ObjectName): string => `${sha256}.${term}-${serial}`;

/** Parses an object name. Returns null for any object that fsched did not write as a blob. */
export function parseName(text: string): ObjectName | null {
  const [, sha256, term, serial] = /^([0-9a-f]{64})\.(0|[1-9]\d{0,14})-([1-9]\d{0,14})$/.exec(text) ?? [];
  return sha256 === undefined ? null : { sha256, term: Number(term), serial: Number(serial) };
}

export const newestFirst = (left: ObjectName, right: ObjectName): number =>
  right.term - left.term || right.serial - left.serial;
