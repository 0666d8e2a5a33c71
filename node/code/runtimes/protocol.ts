/**
 * The node's end of the runtime protocol (docs/internals/runtime-protocol.md). A frame is a header line and
 * LENGTH bytes:
 *
 *     to the runtime:    ID DEADLINE TRACEPARENT LENGTH [VARIABLES]
 *     from the runtime:  ID KIND LENGTH
 *
 * A runtime sends these frames:
 *
 *     - ready 0               The handler is loaded. This comes before any response.
 *     - exception LENGTH      Loading failed. The runtime exits with status 1.
 *     ID value LENGTH         The response to a call, as UTF-8 JSON.
 *     ID exception LENGTH     The same for a call that failed.
 *     ID stdout|stderr LENGTH Up to 64 KiB of a call's output, with a concurrency above 1.
 *     ID head LENGTH          The content type of a streamed body.
 *     ID data LENGTH          A chunk of that body, of up to 64 KiB.
 *     ID end 0                The end of that body.
 *     - retire 0              The process takes no more calls, for example after an uncaught exception in Node. The
 *                             node kills it when its calls have ended.
 *     ID retire 0             The same, and the handler has not seen this call, so another instance takes it. A web
 *                             server's bridge sends it when a server that has taken a request no longer listens.
 *     - busy 0                The process has work outside any call, which Fetch handlers have passed to `waitUntil`.
 *     - idle 0                That work has ended.
 *
 * A call with the variable FSCHED_STREAM may be answered by `head`, any number of `data` and `end`, before its `value`
 * or `exception`. After `head`, the runtime gets `ID ack BYTES 0` as the client takes data (protocols/stream/flow.ts),
 * and `ID cancel 0 0` if the client disconnects. A `data` frame counts as its length plus 256, and may be sent while
 * less than 256 KiB is unacknowledged.
 *
 * A runtime loads the handler, sends `ready`, and serves calls until the end of its input. The function can write to
 * the same descriptor as its runtime, so nothing in a frame is trusted.
 */
import { type HandlerException, MAX_VALUE_BYTES } from '../../../protocols/schema/function.ts';
import type { Call as Invocation } from '../../../protocols/schema/invocation.ts';
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { MAX_CHUNK_BYTES } from '../../../protocols/stream/flow.ts';
import { asBuffer, BULK_BYTES } from '../../base/lib/bytes.ts';

/** The descriptors of a resident process's pipes. They must match `launcher.h`. */
export const CALLS_DESCRIPTOR = 5;
export const RESPONSES_DESCRIPTOR = 6;
/** The id of a frame that is about the process and not about a call. */
export const PROCESS_ID = '-';

const MAX_HEADER_BYTES = 512;
/** The most bytes that a runtime sends for a single call: `ready`, `retire` and the response. */
export const MAX_SINGLE_USE_BYTES = 3 * MAX_HEADER_BYTES + MAX_VALUE_BYTES;
const BODY_LIMITS = {
  ready: 0,
  retire: 0,
  busy: 0,
  idle: 0,
  value: MAX_VALUE_BYTES,
  exception: 256 * 1024,
  stdout: 64 * 1024,
  stderr: 64 * 1024,
  head: 1024,
  data: MAX_CHUNK_BYTES,
  end: 0,
};
const HEADER = new RegExp(`^([!-~]+) (${Object.keys(BODY_LIMITS).join('|')}) (\\d{1,15})$`);
const NEWLINE = 10;
/** Handling this many bytes takes about a turn: of one frame, of a few frames, and of frames that are tiny. */
export const SLICES = { inFrame: BULK_BYTES, fewFrames: 4096, tinyFrames: 512 };
const FEW_FRAMES = 8;

export interface Frame {
  readonly id: string;
  readonly kind: keyof typeof BODY_LIMITS;
  readonly body: Buffer;
}

export type StreamFrameKind = 'head' | 'data' | 'end';

export interface StreamSignal {
  readonly kind: 'ack' | 'cancel';
  readonly bytes: number;
}

export const STREAM_VARIABLES = { FSCHED_STREAM: '1' };

export const encodeSignal = (id: string, { kind, bytes }: StreamSignal): Buffer =>
  Buffer.from(`${id} ${kind} ${bytes} 0\n`);

export interface Call {
  /** Printable ASCII without spaces. */
  readonly id: string;
  readonly event: Uint8Array;
  readonly traceparent?: string | undefined;
  /** The runtime gets only the last of these, in `variables`. */
  readonly callers?: Invocation['callers'] | undefined;
  /** Environment variables for the duration of the call. */
  readonly variables?: Readonly<Record<string, string>> | undefined;
}

export type HandlerResponse = { readonly value: Uint8Array } | { readonly exception: HandlerException };

export const headerField = (text: string): string => text.replace(/[^!-~]/g, '_') || '-';

/** Tells a runtime which alias or version a call named, for the invoked ARN in its context, and which function called. */
export function callVariables({
  qualifier,
  callers,
}: Pick<Invocation, 'qualifier' | 'callers'>): Call['variables'] {
  const caller = callers?.at(-1);
  if (qualifier === undefined && caller === undefined) return undefined;
  return { ...(qualifier && { FSCHED_QUALIFIER: qualifier }), ...(caller && { FSCHED_CALLER: caller }) };
}

export const invalid = (problem: string) =>
  fail(
    `the handler's response ${problem}: the function must not write to or close descriptors that it did not open`,
  );

/**
 * Returns the buffers to write, in order. A large event is not copied, and must not change until it has been written.
 * @param deadlineMs milliseconds since the epoch
 */
export function encodeCallParts(
  { id, event, traceparent = '', variables }: Call,
  deadlineMs: number,
): Buffer[] {
  const rest = variables === undefined ? '' : ` ${JSON.stringify(variables)}`;
  const header = `${id} ${Math.floor(deadlineMs)} ${traceparent === '' ? '-' : headerField(traceparent)} ${event.length}${rest}\n`;
  if (event.length > BULK_BYTES) return [Buffer.from(header), asBuffer(event)];
  // Copying a small event costs less than a second write.
  const frame = Buffer.allocUnsafe(Buffer.byteLength(header) + event.length);
  frame.set(event, frame.write(header));
  return [frame];
}

export const encodeCall = (call: Call, deadlineMs: number): Buffer =>
  Buffer.concat(encodeCallParts(call, deadlineMs));

/** Splits a byte stream into frames. */
export class FrameReader {
  #header = '';
  #frame: Frame | null = null;
  #filled = 0;
  #recentFrames = 0;

  /** The most bytes that the next `read` should get. */
  get sliceBytes(): number {
    const missingBytes = this.#frame === null ? 0 : this.#frame.body.length - this.#filled;
    return Math.min(
      SLICES.inFrame,
      missingBytes + (this.#recentFrames > FEW_FRAMES ? SLICES.tinyFrames : SLICES.fewFrames),
    );
  }

  /** Whether the stream so far ends inside a frame. */
  get isInsideFrame(): boolean {
    return this.#frame !== null || this.#header !== '';
  }

  /**
   * Returns the frames that `chunk` completes, and keeps no reference to it. After a failure, the rest of the
   * stream cannot be read.
   */
  read(chunk: Buffer): Outcome<Frame[], string> {
    const frames: Frame[] = [];
    for (let at = 0; at < chunk.length;) {
      if (this.#frame === null) {
        const newline = chunk.indexOf(NEWLINE, at);
        this.#header += chunk.toString('latin1', at, newline < 0 ? chunk.length : newline);
        if (this.#header.length > MAX_HEADER_BYTES) return invalid('has no valid header');
        if (newline < 0) break;
        const opened = openFrame(this.#header);
        if (!opened.ok) return opened;
        this.#frame = opened.value;
        this.#header = '';
        this.#filled = 0;
        at = newline + 1;
      }
      const { body } = this.#frame;
      const copied = chunk.copy(body, this.#filled, at);
      at += copied;
      this.#filled += copied;
      if (this.#filled < body.length) continue;
      frames.push(this.#frame);
      this.#frame = null;
    }
    this.#recentFrames = frames.length;
    return succeed(frames);
  }
}

function openFrame(header: string): Outcome<Frame, string> {
  const [, id, name, digits] = HEADER.exec(header) ?? [];
  if (id === undefined) return invalid('has no valid header');
  const kind = name as Frame['kind'];
  const length = Number(digits);
  if (length > BODY_LIMITS[kind])
    return invalid(`has ${length} bytes, over the limit of ${BODY_LIMITS[kind]}`);
  return succeed({ id, kind, body: Buffer.allocUnsafe(length) });
}
