/** The messages with which the master asks a node to load a function version before that version receives calls. */
import Type from 'typebox';
import { bytes, oneOf, TaskId, type Value, whole } from './fields.ts';
import { HandlerException } from './function.ts';
import { LOG_TAIL_BYTES } from './invocation.ts';

/** Asks a node to load a version. Repeating the request continues the load that is in progress. */
export const PreloadRequest = Type.Object({
  taskId: TaskId,
  /** The version being replaced. The new version gets as many processes as the old version has in use on the node. */
  replaces: Type.Optional(TaskId),
  /** The time since the master began this load. The node does not report failures that are older than the load. */
  elapsedMs: whole(),
});
export type PreloadRequest = Value<typeof PreloadRequest>;

export const PreloadStatus = Type.Object({
  /** `partial`: the handler has loaded, and further processes are loading. */
  state: oneOf(['loading', 'partial', 'loaded', 'failed']),
  /** Present if `state` is `failed`: the cause, and the end of the process's output. */
  error: Type.Optional(HandlerException),
  output: Type.Optional(bytes(LOG_TAIL_BYTES)),
});
export type PreloadStatus = Value<typeof PreloadStatus>;
