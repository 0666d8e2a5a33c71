/** Direct invocations: calls that go from any node to a resident instance without a commit. */
import Type from 'typebox';
import { amount, bytes, name, oneOf, sentence, type Value } from './fields.ts';
import { HandlerException, MAX_VALUE_BYTES } from './function.ts';
import { TraceParent } from './trace.ts';

export const MAX_EVENT_BYTES = 6 * 1024 ** 2;
export const LOG_TAIL_BYTES = 4096;

export const Call = Type.Object({
  requestId: name(128),
  /** Valid JSON in UTF-8. */
  event: bytes(MAX_EVENT_BYTES),
  traceparent: Type.Optional(TraceParent),
  wantsLogTail: Type.Optional(Type.Boolean()),
});
export type Call = Value<typeof Call>;

/** Why a call has no return value. With `init`, the handler could not be loaded and was not called. */
export const CallFailure = oneOf(['exception', 'init', 'timeout', 'crash', 'memory', 'limit', 'protocol']);
export type CallFailure = Value<typeof CallFailure>;

const executed = {
  /** Time in the handler, without queueing and initialization. */
  durationMs: amount(),
  /** Present for the first call of a process: how long the process took to start and load the handler. */
  coldStartMs: Type.Optional(amount()),
  logTail: Type.Optional(bytes(LOG_TAIL_BYTES)),
};

export const CallResult = Type.Union([
  Type.Object({ type: Type.Literal('value'), value: bytes(MAX_VALUE_BYTES), ...executed }),
  Type.Object({ type: Type.Literal('error'), failure: CallFailure, error: HandlerException, ...executed }),
  /** The handler has certainly not seen the event, for a reason of the node, so the call may go elsewhere. */
  Type.Object({ type: Type.Literal('not-started'), message: sentence() }),
]);
export type CallResult = Value<typeof CallResult>;
export type ExecutedCall = Exclude<CallResult, { type: 'not-started' }>;

export const notStarted = (message: string): CallResult => ({ type: 'not-started', message });

/** The result of a call whose node stopped responding. The call may have executed. */
export const NODE_LOST: ExecutedCall = {
  type: 'error',
  failure: 'crash',
  error: {
    type: 'NodeLost',
    message:
      'the connection to the node that had the call was lost; the call may have executed and was not repeated',
    stack: '',
  },
  durationMs: 0,
};
