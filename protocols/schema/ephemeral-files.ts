/** Ephemeral files are data that a function has written outside its volumes. They are deleted with their writer. */
import Type from 'typebox';
import { name, nullable, oneOf, TaskId, type Value } from './fields.ts';

export const EPHEMERAL_LIMITS = { versions: 32, filesPerVersion: 16, pathLength: 255 };
/** A request waits this long for a node's new scans, and otherwise gets the results of the previous ones. */
export const EPHEMERAL_REFRESH_MS = 3_000;

export const EphemeralFile = Type.Object({
  taskId: TaskId,
  writer: oneOf(['instance', 'worker', 'command']),
  /** Absolute, relative to the code directory, or below "~", which is also /tmp. */
  path: name(EPHEMERAL_LIMITS.pathLength),
  /** Where a volume would hold the file. Null if the function must write it elsewhere. */
  directory: nullable(name(EPHEMERAL_LIMITS.pathLength)),
  /** False once its writer has stopped. */
  exists: Type.Boolean(),
});
export type EphemeralFile = Value<typeof EphemeralFile>;
