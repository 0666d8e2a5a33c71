/** The messages by which the master has a node load a version before it gets calls. */
import Type from 'typebox';
import { bytes, oneOf, TaskId, type Value, whole } from './fields.ts';
import { HandlerException } from './function.ts';
import { LOG_TAIL_BYTES } from './invocation.ts';

/** Repeating it continues the same load. */
export const PreloadRequest = Type.Object({
  taskId: TaskId,
  /** The version whose calls it takes over. It gets as many processes as that one has in use on the node. */
  replaces: Type.Optional(TaskId),
  /** The time since the master began this load. A failure from before then is not reported. */
  elapsedMs: whole(),
});
export type PreloadRequest = Value<typeof PreloadRequest>;

export const PreloadStatus = Type.Object({
  /** `partial`: the handler has loaded, and further processes are loading. */
  state: oneOf(['loading', 'partial', 'loaded', 'failed']),
  /** With `failed`: the cause, and the end of what the process wrote. */
  error: Type.Optional(HandlerException),
  output: Type.Optional(bytes(LOG_TAIL_BYTES)),
});
export type PreloadStatus = Value<typeof PreloadStatus>;
