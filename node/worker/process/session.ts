/** Matches the frames and the output of one handler process to its calls. */
import type { OutputStream } from '../../../protocols/schema/attempt.ts';
import type { HandlerException } from '../../../protocols/schema/function.ts';
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { isJson } from '../../base/lib/json.ts';
import { type JobOwner, runJob } from '../../base/os/payload-thread.ts';
import { readException } from '../../code/runtimes/exception.ts';
import {
  type Call,
  encodeCallParts,
  encodeSignal,
  type Frame,
  FrameReader,
  type HandlerResponse,
  invalid,
  PROCESS_ID,
  type StreamFrameKind,
  type StreamSignal,
} from '../../code/runtimes/protocol.ts';
import type { Fault } from './faults.ts';
import type { Origin } from './instance-apis.ts';
import type { ProcessListener, ResidentProcess } from './process-port.ts';

/** One call. It ends with `onResponse` or `onLost`, unless it is abandoned. */
export interface Exchange extends Call {
  /** Called just before the call is written. Returns its deadline, in milliseconds since the epoch. */
  onSend(): number;
  /**
   * Receives output of the process.
   * @param isOwn false if the output is from initialization, or may belong to another call
   */
  onOutput(stream: OutputStream, bytes: Buffer, isOwn: boolean): void;
  /** Receives a stream frame. Returns false if the call may not send this frame now. */
  onStream?(kind: StreamFrameKind, body: Buffer): boolean;
  onResponse(response: HandlerResponse): void;
  /**
   * Called when the process has ended, or has declined the call. `queued` and `unread` both mean that the handler has
   * not seen the event.
   */
  onLost(progress: 'queued' | 'unread' | 'read'): void;
}

interface SessionEvents {
  onReady(): void;
  onRetire(): void;
  onBusy?(isBusy: boolean): void;
  /** Called when a call has been written to the process (1), or its response has arrived (-1). */
  onExecuting?(change: 1 | -1): void;
  /** Called on a fault for which the process must be killed. */
  onFault(fault: Fault): void;
  /** Whether the process has requests that bypass the session, and may cause its output. */
  hasOtherWork?(): boolean;
  /** Output that belongs to no particular call. */
  onOutput(stream: OutputStream, bytes: Buffer): void;
}

type Decoded = Outcome<HandlerResponse, string>;
type Connection = Pick<ResidentProcess, 'send' | 'drainOutput' | 'unreadBytes'>;

const OK = succeed(undefined);
const NEWLINE = 0x0a;

export const protocolError = (message: string): HandlerException => ({
  type: 'Runtime.ProtocolError',
  message,
  stack: '',
});

/** A returned value is valid UTF-8 JSON, byte for byte as the runtime wrote it. */
function decode({ kind, body }: Frame, owner: JobOwner): Decoded | Promise<Decoded> {
  const decodeValue = (isValid: boolean): Decoded =>
    isValid ? succeed({ value: body }) : invalid('is not valid JSON');
  const decodeException = (read: Outcome<HandlerException, string>): Decoded =>
    read.ok ? succeed({ exception: read.value }) : invalid(read.error);
  if (kind === 'value') {
    const isValid = runJob(owner, isJson, body);
    return isValid instanceof Promise ? isValid.then(decodeValue) : decodeValue(isValid);
  }
  const read = runJob(owner, readException, body);
  return read instanceof Promise ? read.then(decodeException) : decodeException(read);
}

export class Session implements ProcessListener {
  /** The number of calls that got a response. */
  served = 0;
  /** Whether V8 has said that its heap is full. V8 then aborts, before the process reaches its memory limit. */
  hasFullHeap = false;
  readonly #owner: JobOwner;
  readonly #events: SessionEvents;
  readonly #reader = new FrameReader();
  readonly #calls = new Map<string, Exchange>();
  /**
   * For each call that the process may be executing, including abandoned calls: the offset at which the call ends in
   * the data sent to the process.
   */
  readonly #offsets = new Map<string, number>();
  /** The calls whose large response a thread is checking. The end of the process no longer concerns them. */
  readonly #answered = new Map<Exchange, Promise<void>>();
  /**
   * For each pipe with an unfinished line: the call that got its start, or null if no call did. The rest goes to the
   * same log, even if other calls have begun or ended since.
   */
  #lineOwners: Partial<Record<OutputStream, string | null | undefined>> = {};
  #process: Connection | null = null;
  #state: 'loading' | 'ready' | 'broken';
  #isClosed = false;
  #sentBytes = 0;

  /** @param state `ready` for a process that has loaded its handler under another session */
  constructor(owner: JobOwner, events: SessionEvents, state: 'loading' | 'ready' = 'loading') {
    this.#owner = owner;
    this.#events = events;
    this.#state = state;
  }

  /** Whether the last frame of the process is incomplete. */
  get isInsideFrame(): boolean {
    return this.#reader.isInsideFrame;
  }

  get sliceBytes(): number {
    return this.#reader.sliceBytes;
  }

  has(id: string): boolean {
    return this.#calls.has(id);
  }

  origins(): Origin[] {
    return [...this.#calls.values()].map(({ id, traceparent, callers }) => ({ id, traceparent, callers }));
  }

  connect(process: Connection): void {
    this.#process = process;
    this.#sendQueued();
  }

  submit(call: Exchange): void {
    this.#calls.set(call.id, call);
    if (this.#isClosed) this.close();
    else this.#send(call);
  }

  signal(call: Exchange, signal: StreamSignal): void {
    this.write(encodeSignal(call.id, signal));
  }

  write(frame: Buffer): void {
    this.#sentBytes += frame.length;
    this.#process?.send(frame);
  }

  abandon(call: Exchange): void {
    if (!this.#answered.delete(call)) this.#calls.delete(call.id);
  }

  /** Resolves when the responses so far have been passed on. */
  async settled(): Promise<void> {
    await Promise.all(this.#answered.values());
  }

  /** Called when the process has ended, or could not start. */
  close(): void {
    this.#state = 'broken';
    this.#isClosed = true;
    const readBytes = this.#sentBytes - (this.#process?.unreadBytes() ?? 0);
    for (const [id, call] of this.#calls) {
      this.#calls.delete(id);
      const offset = this.#offsets.get(id);
      call.onLost(offset === undefined ? 'queued' : offset > readBytes ? 'unread' : 'read');
    }
  }

  onOutput(stream: OutputStream, bytes: Buffer): void {
    if (stream === 'stderr' && bytes.includes('JavaScript heap out of memory')) this.hasFullHeap = true;
    const owner = this.#onlyCallId();
    const lineOwner = this.#lineOwners[stream];
    const continuesLine = lineOwner !== undefined && (lineOwner === null || this.has(lineOwner));
    if (!continuesLine || lineOwner === owner) return void this.#deliver(owner, stream, bytes);
    const lineEnd = bytes.indexOf(NEWLINE) + 1 || bytes.length;
    this.#deliver(lineOwner, stream, bytes.subarray(0, lineEnd));
    if (lineEnd < bytes.length) this.#deliver(owner, stream, bytes.subarray(lineEnd));
  }

  /** Treats the next output as the start of a line. */
  endLines(): void {
    this.#lineOwners = {};
  }

  onResponse(bytes: Buffer): void {
    const handled = this.#handleAll(bytes);
    if (!handled.ok) this.#break('protocol', protocolError(handled.error));
  }

  /** Returns the id of the call that output belongs to, or null if the process has other work or none. */
  #onlyCallId(): string | null {
    if (this.#offsets.size !== 1 || this.#events.hasOtherWork?.()) return null;
    return this.#calls.keys().next().value ?? null;
  }

  #deliver(id: string | null, stream: OutputStream, bytes: Buffer): void {
    this.#lineOwners[stream] = bytes.at(-1) === NEWLINE ? undefined : id;
    if (id === null) this.#events.onOutput(stream, bytes);

    for (const call of this.#calls.values()) call.onOutput(stream, bytes, call.id === id);
  }

  #handleAll(bytes: Buffer): Outcome<void, string> {
    const frames = this.#state === 'broken' ? succeed([]) : this.#reader.read(bytes);
    if (!frames.ok) return frames;
    for (const frame of frames.value) {
      if (this.#state === 'broken') break;
      const handled = this.#state === 'loading' ? this.#handleLoading(frame) : this.#handle(frame);
      if (!handled.ok) return handled;
    }
    return OK;
  }

  #handleLoading({ id, kind, body }: Frame): Outcome<void, string> {
    if (id !== PROCESS_ID || (kind !== 'ready' && kind !== 'exception'))
      return invalid('came before any call');
    if (kind === 'exception') {
      const exception = readException(body);
      if (!exception.ok) return invalid(exception.error);
      this.#break('init', exception.value);
      return OK;
    }
    this.#state = 'ready';
    this.#events.onReady();
    this.#sendQueued();
    return OK;
  }

  #handle(frame: Frame): Outcome<void, string> {
    const { id, kind, body } = frame;
    const call = this.#calls.get(id);
    if (kind === 'busy' || kind === 'idle') this.#events.onBusy?.(kind === 'busy');
    else if (kind === 'retire') {
      this.#events.onRetire();
      if (this.#offsets.delete(id)) this.#events.onExecuting?.(-1);
      if (this.#calls.delete(id)) call?.onLost('unread');
    } else if (kind === 'stdout' || kind === 'stderr') {
      if (call === undefined) this.#events.onOutput(kind, body);
      else call.onOutput(kind, body, true);
    } else if (kind === 'head' || kind === 'data' || kind === 'end') {
      // An abandoned call may still send stream frames, which are ignored.
      const isExpected = this.#offsets.has(id) && (call === undefined || call.onStream?.(kind, body));
      if (!isExpected) return invalid('has an unexpected stream frame');
    } else {
      if (kind === 'ready' || !this.#offsets.has(id)) return invalid('belongs to no call in progress');
      const response = decode(frame, this.#owner);
      if (!(response instanceof Promise || response.ok)) return response;
      this.#events.onExecuting?.(-1);
      // Output that the call wrote before its response may still be in the stdout and stderr pipes.
      this.#process?.drainOutput();
      this.#offsets.delete(id);
      this.served++;
      if (!this.#calls.delete(id) || call === undefined) return OK;
      if (response instanceof Promise) this.#answered.set(call, this.#passOn(call, response));
      else call.onResponse(response.value);
    }
    return OK;
  }

  async #passOn(call: Exchange, decoding: Promise<Decoded>): Promise<void> {
    const response = await decoding.catch((error) => fail(`the response could not be checked: ${error}`));
    if (!response.ok) this.#break('protocol', protocolError(response.error));
    if (!this.#answered.delete(call)) return;
    if (response.ok) call.onResponse(response.value);
    else call.onResponse({ exception: protocolError(response.error) });
  }

  #break(failure: Fault['failure'], error: HandlerException): void {
    this.#state = 'broken';
    this.#events.onFault({ failure, error });
  }

  #sendQueued(): void {
    this.#process?.drainOutput();
    for (const call of this.#calls.values()) this.#send(call);
  }

  #send(call: Exchange): void {
    if (this.#state !== 'ready' || this.#process === null) return;
    const parts = encodeCallParts(call, call.onSend());
    for (const part of parts) this.#sentBytes += part.length;
    this.#offsets.set(call.id, this.#sentBytes);
    this.#events.onExecuting?.(1);
    for (const part of parts) this.#process.send(part);
  }
}
