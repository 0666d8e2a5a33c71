/** The worker's end of the protocol of resident processes (docs/handlers.md). Nothing that they send is trusted. */
import { MAX_VALUE_BYTES } from '../../protocols/schema/function.ts';
import { type Outcome, succeed } from '../../protocols/schema/outcome.ts';
import { headerField, invalid, MAX_EXCEPTION_BYTES, MAX_HEADER_BYTES } from './protocol.ts';
import { MAX_LOG_FRAME_BYTES } from './resident-descriptors.ts';

const BODY_LIMITS = {
  ready: 0,
  retire: 0,
  value: MAX_VALUE_BYTES,
  exception: MAX_EXCEPTION_BYTES,
  stdout: MAX_LOG_FRAME_BYTES,
  stderr: MAX_LOG_FRAME_BYTES,
};
const HEADER = new RegExp(`^([!-~]+) (${Object.keys(BODY_LIMITS).join('|')}) (\\d{1,15})$`);
const NEWLINE = 10;

export interface Frame {
  readonly id: string;
  readonly kind: keyof typeof BODY_LIMITS;
  readonly body: Buffer;
}

export interface ResidentCall {
  /** Printable ASCII without spaces. */
  readonly id: string;
  readonly event: Uint8Array;
  readonly traceparent?: string | undefined;
  /** Environment variables for the duration of the call. */
  readonly variables?: Readonly<Record<string, string>> | undefined;
}

export function encodeResidentCall(
  { id, event, traceparent = '', variables }: ResidentCall,
  deadlineMs: number,
): Buffer {
  const rest = variables === undefined ? '' : ` ${JSON.stringify(variables)}`;
  const header = `${id} ${Math.floor(deadlineMs)} ${headerField(traceparent)} ${event.length}${rest}\n`;
  return Buffer.concat([Buffer.from(header), event]);
}

/** Splits a byte stream into frames. It copies what it retains, so the caller may reuse its buffer. */
export class FrameReader {
  #header = '';
  #frame: Frame | null = null;
  #filled = 0;

  /** After a failure, the stream is unusable. */
  read(chunk: Buffer): Outcome<Frame[], string> {
    const frames: Frame[] = [];
    for (let at = 0; at < chunk.length; ) {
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
      const copied = chunk.copy(this.#frame.body, this.#filled, at);
      at += copied;
      this.#filled += copied;
      if (this.#filled < this.#frame.body.length) break;
      frames.push(this.#frame);
      this.#frame = null;
    }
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
