/** Direct invocations: calls that go from any node to a running function instance, without a commit to the Raft log. */
import Type from 'typebox';
import { Qualifier } from './alias.ts';
import type { CallStream } from './call-stream.ts';
import { CallTiming } from './call-timing.ts';
import { CallChain } from './callers.ts';
import {
  amount,
  bytes,
  MAX_WAYS,
  NodeId,
  name,
  nullable,
  oneOf,
  sentence,
  TimeLimitMs,
  type Value,
  WayMask,
  whole,
} from './fields.ts';
import { HandlerException, MAX_VALUE_BYTES } from './function.ts';
import { TraceParent } from './trace.ts';

export const MAX_EVENT_BYTES = 6 * 1024 ** 2;
export const LOG_TAIL_BYTES = 4096;

export const Call = Type.Object({
  requestId: name(128),
  /** Valid JSON in UTF-8. */
  event: bytes(MAX_EVENT_BYTES),
  traceparent: Type.Optional(TraceParent),
  /** The alias or version that the caller named, for the invoked ARN. */
  qualifier: Type.Optional(Qualifier),
  /** Present if a function has made the call. */
  callers: Type.Optional(CallChain),
  wantsLogTail: Type.Optional(Type.Boolean()),
  /** Asks the receiver to pass the call on to this node. */
  relay: Type.Optional(Type.Object({ node: NodeId, timeLimitMs: TimeLimitMs })),
});
/** A direct call. `stream` is never encoded: between nodes, a call with a stream uses the protocol in ../stream/. */
export type Call = Value<typeof Call> & { readonly stream?: CallStream | undefined };

/** The placeholder return value of a call whose response was streamed. */
export const STREAMED_VALUE = new TextEncoder().encode('null');

/** Why a call has no return value. With `init`, the handler could not be loaded and was not called. */
export const CallFailure = oneOf(['exception', 'init', 'timeout', 'crash', 'memory', 'limit', 'protocol']);
export type CallFailure = Value<typeof CallFailure>;

export const CacheClass = oneOf(['shared', 'streaming', 'sensitive', 'guaranteed'], {
  description:
    "shared: all ways that no guarantee owns. streaming and sensitive: a part of those, on a node of release 0.5 or earlier. guaranteed: ways that only the tenant's guaranteed calls can fill, and that cover their summed need.",
});
export type CacheClass = Value<typeof CacheClass>;

export const CallEnforcement = oneOf(['enforced', 'shared', 'emulated', 'unenforced'], {
  description:
    'enforced: resctrl kept all other classes out of these ways. shared: resctrl let others fill them too. emulated and unenforced: the real cache was not partitioned.',
});
export type CallEnforcement = Value<typeof CallEnforcement>;

/**
 * The cache allocation of a call. If the allocation changed during the call, this is the call's smallest allocation.
 */
export const CallCache = Type.Object({
  class: CacheClass,
  ways: whole({ maximum: MAX_WAYS, description: 'Ways that the function could fill.' }),
  mask: nullable(WayMask({ description: 'Those ways as bits. Null without resctrl or its emulator.' })),
  enforcement: CallEnforcement,
});
export type CallCache = Value<typeof CallCache>;

export const FinishedCache = Type.Object({
  ...CallCache.properties,
  /** For a guaranteed call: the most other processes with calls in its class at once. Absent if there were none. */
  sharers: Type.Optional(whole({ minimum: 1 })),
  /** Present if the call had heavy neighbours, and they were paused while it computed. */
  timeShared: Type.Optional(Type.Literal(true)),
});
export type FinishedCache = Value<typeof FinishedCache>;

export const MAX_WORK = 1e9;

/** The load of a node when it finished a call, by which the entry node routes later calls. */
export const HostLoad = Type.Object({
  /** The calls of all functions that are queued or in progress, each weighted by its share of a CPU. */
  work: amount({ maximum: MAX_WORK }),
  cpus: whole({ minimum: 1 }),
  /** The weight of a call of this function. */
  cpuShare: amount({ maximum: 0xffff }),
  /** How many more simultaneous calls the function's loaded processes can take. */
  idleSlots: whole(),
  /**
   * Present if the function's calls get exclusive cache ways: those that one busy process needs, those that work in
   * progress needs, and all that the function's LLC domains have.
   */
  ways: Type.Optional(Type.Object({ need: whole(), used: whole(), all: whole() })),
});
export type HostLoad = Value<typeof HostLoad>;

const executed = {
  /** Time in the handler, without queueing and initialization. */
  durationMs: amount(),
  /** Present for the first call of a process: how long the process took to start and load the handler. */
  coldStartMs: Type.Optional(amount()),
  logTail: Type.Optional(bytes(LOG_TAIL_BYTES)),
  /** The call's cache allocation. Absent if the call never reached a process. */
  cache: Type.Optional(FinishedCache),
  /**
   * How many simultaneous calls of the function the node can usefully serve. If absent, the node can serve as many
   * calls as its allowed number of processes permits.
   */
  capacity: Type.Optional(whole({ minimum: 1 })),
  load: Type.Optional(HostLoad),
  /** Present if the call was sampled. */
  timing: Type.Optional(CallTiming),
};

export const CallResult = Type.Union([
  Type.Object({
    type: Type.Literal('value'),
    value: bytes(MAX_VALUE_BYTES),
    /** Set if a server's error status is no failure, as with a 4xx. It is no success either. */
    isNeutral: Type.Optional(Type.Literal(true)),
    ...executed,
  }),
  Type.Object({ type: Type.Literal('error'), failure: CallFailure, error: HandlerException, ...executed }),
  /**
   * The node could not start the call. The handler has certainly not seen the event, so another node may take the
   * call.
   */
  Type.Object({
    type: Type.Literal('not-started'),
    message: sentence(),
    /** Set if the call was queued on a healthy node, waiting for the first process to start or for a busy process. */
    waitedFor: Type.Optional(oneOf(['start', 'process'])),
    capacity: executed.capacity,
  }),
]);
export type CallResult = Value<typeof CallResult>;
export type ExecutedCall = Exclude<CallResult, { type: 'not-started' }>;
export type FailedCall = Extract<CallResult, { type: 'error' }>;
export type NotStarted = Extract<CallResult, { type: 'not-started' }>;

export const notStarted = (message: string): NotStarted => ({ type: 'not-started', message });

export const NO_INSTANCE = notStarted('no instance of the function is ready');
export const NODE_UNREACHABLE = notStarted('the node of its instance is unreachable');
export const isUnreachable = (result: CallResult): boolean =>
  // biome-ignore lint/plugin: A relay may run an earlier release, which sends only this text.
  result.type === 'not-started' && result.message === NODE_UNREACHABLE.message;

/** The result of a call whose node stopped responding. The call may have executed. */
export const NODE_LOST: FailedCall = {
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

/** Completes a sentence about the function, for a caller who may not see its exception. */
export const describeFailure = ({ failure, error }: FailedCall, requestId: string): string =>
  failure === NODE_LOST.failure && error.type === NODE_LOST.error.type
    ? `gave no response, because its node was lost; request ${requestId} may have executed and was not repeated`
    : `failed (${failure}); look for request ${requestId} in its logs`;
