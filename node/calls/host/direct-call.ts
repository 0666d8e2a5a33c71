/** One direct invocation on one process, with its time limit, log and result. */

import type { OutputStream } from '../../../protocols/schema/attempt.ts';
import {
  type Call,
  type CallResult,
  LOG_TAIL_BYTES,
  notStarted,
  STREAMED_VALUE,
} from '../../../protocols/schema/invocation.ts';
import { afterUnpaused, type PausedTime } from '../../base/lib/paused-time.ts';
import { type Cancel, type Clock, systemMs } from '../../base/lib/ports.ts';
import type { Pace } from '../../base/lib/turns.ts';
import {
  callVariables,
  type HandlerResponse,
  headerField,
  STREAM_VARIABLES,
  type StreamFrameKind,
} from '../../code/runtimes/protocol.ts';
import type { HandlerProcess } from '../../worker/handlers/handler-process.ts';
import {
  type Fault,
  faultOf,
  INSTANCE_STOPPED,
  invalidFunction,
  logFlood,
  timedOut,
} from '../../worker/process/faults.ts';
import type { Exchange } from '../../worker/process/session.ts';
import { CallLog, MAX_LOG_BYTES } from './call-log.ts';
import { HandlerStream } from './handler-stream.ts';
import type { LogChunk } from './types.ts';

export interface CallContext {
  readonly timeLimitMs: number;
  /** See `WorkloadPolicy`. */
  readonly limitsInactivity?: boolean | undefined;
  /** Whether the call has waited for its process to start. */
  readonly isCold?: boolean | undefined;
  /** The pauses of the process, which do not count against the time limit. */
  readonly pauses?: Pick<PausedTime, 'pausedMs'> | undefined;
  /** The output that the process wrote while loading the handler, if this is the first call of the process. */
  readonly initOutput: Uint8Array;
  readonly onLog: (chunk: LogChunk) => void;
  /** Called just before a streamed response begins. */
  readonly onHead?: (() => void) | undefined;
  /** Paces the reading of a web server's response. */
  readonly pace?: Pace | undefined;
  readonly clock: Pick<Clock, 'after' | 'monotonicMs' | 'nowMs' | 'systemMs'>;
}

/** The parts of a handler process that a call needs. A gateway implements them for the slots that it has borrowed. */
export type CallProcess = Pick<HandlerProcess, 'session' | 'fault' | 'end' | 'retire'>;

/**
 * Returns why a process ended without loading its handler. Returns null if the handler did load, or if the function is
 * not the cause.
 */
export function initFaultOf({ startupMs, launchFailure, fault, end }: HandlerProcess): Fault | null {
  if (launchFailure?.code === 'BAD_COMMAND') return invalidFunction(launchFailure.message);
  if (startupMs !== null || end === null || fault === INSTANCE_STOPPED) return null;
  const cause = fault ?? faultOf(end);
  return end.killed && cause.failure === 'crash' ? null : { failure: 'init', error: cause.error };
}

export class DirectCall implements Exchange {
  readonly id: string;
  readonly event: Uint8Array;
  readonly traceparent: string | undefined;
  readonly callers: Exchange['callers'];
  readonly variables: Exchange['variables'];
  readonly #requestId: string;
  readonly #process: CallProcess;
  readonly #context: CallContext;
  readonly #result = Promise.withResolvers<CallResult>();
  readonly #client: Call['stream'];
  #stream: HandlerStream | undefined;
  #log: CallLog | null = null;
  #tail: Uint8Array | null;
  #sentAtMs: number | null = null;
  #cancelLimit: Cancel | null = null;

  constructor(call: Call, process: CallProcess, context: CallContext) {
    this.id = headerField(call.requestId);
    this.event = call.event;
    this.traceparent = call.traceparent;
    this.callers = call.callers;
    const variables = callVariables(call);
    this.variables = call.stream ? { ...variables, ...STREAM_VARIABLES } : variables;
    this.#client = call.stream;
    this.#requestId = call.requestId;
    this.#tail = call.wantsLogTail ? context.initOutput : null;
    this.#process = process;
    this.#context = context;
  }

  start(): Promise<CallResult> {
    const { session } = this.#process;
    if (session.has(this.id)) this.#finish(notStarted(`request ${this.id} is already in progress`));
    else session.submit(this);
    return this.#result.promise;
  }

  onSend(): number {
    const { clock, pauses, timeLimitMs } = this.#context;
    this.#sentAtMs = clock.monotonicMs();
    this.#cancelLimit = afterUnpaused(clock, pauses, timeLimitMs, () => this.#abandon(timedOut(timeLimitMs)));
    return systemMs(clock) + timeLimitMs;
  }

  onOutput(stream: OutputStream, bytes: Buffer, isOwn: boolean): void {
    if (!isOwn) return;
    if (this.#tail !== null)
      this.#tail = Buffer.concat([this.#tail, bytes.subarray(-LOG_TAIL_BYTES)]).subarray(-LOG_TAIL_BYTES);
    this.#log ??= new CallLog(this.#requestId, this.#context);
    if (!this.#log.write(stream, bytes)) this.#abandon(logFlood(MAX_LOG_BYTES));
  }

  onStream(kind: StreamFrameKind, body: Buffer): boolean {
    if (this.#client === undefined) return false;
    if (this.#stream === undefined) this.#context.onHead?.();
    this.#stream ??= new HandlerStream(this.#client, {
      signal: (signal) => this.#process.session.signal(this, signal),
      onOverdue: () => this.#abandon(INSTANCE_STOPPED),
      clock: this.#context.clock,
    });
    return this.#stream.receive(kind, body);
  }

  onResponse(response: HandlerResponse): void {
    if ('value' in response) this.#finish({ type: 'value', value: response.value, ...this.#measurements() });
    else this.#fail({ failure: 'exception', error: response.exception });
  }

  onLost(progress: 'queued' | 'unread' | 'read'): void {
    const { fault, end } = this.#process;
    if (progress === 'read') this.#fail(fault ?? faultOf(end));
    else this.#finish(notStarted("the handler's process ended before it read the call; see its logs"));
  }

  /**
   * Gives up on this call. A single call cannot be interrupted, so the process is killed as soon as its other calls
   * have ended.
   */
  #abandon(fault: Fault): void {
    this.#process.session.abandon(this);
    this.#process.retire();
    this.#fail(fault);
  }

  #fail(fault: Fault): void {
    // A client ends an event stream by disconnecting, so a handler failure after the disconnect is not an error.
    if (this.#stream?.isCancelled)
      this.#finish({ type: 'value', value: STREAMED_VALUE, ...this.#measurements() });
    else this.#finish({ type: 'error', ...fault, ...this.#measurements() });
  }

  #finish(result: CallResult): void {
    this.#cancelLimit?.();
    this.#log?.endLines();
    this.#stream?.close();
    this.#result.resolve(result);
  }

  #measurements(): { durationMs: number; logTail?: Uint8Array } {
    return {
      durationMs: this.#sentAtMs === null ? 0 : this.#context.clock.monotonicMs() - this.#sentAtMs,
      ...(this.#tail !== null && { logTail: this.#tail }),
    };
  }
}
