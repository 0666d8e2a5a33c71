/** Lambda's response streaming: the global `awslambda`, and the stream that a streaming handler writes to. */
import type { Writable } from 'node:stream';
import type { Channel, ReceivedCall } from './channel.ts';
import { JsonText, runtimeError } from './results.ts';

/** These symbols match those of AWS's runtime client, because libraries test and set them. */
const STREAMING = Symbol.for('aws.lambda.runtime.handler.streaming');
const HIGH_WATER_MARK = Symbol.for('aws.lambda.runtime.handler.streaming.highWaterMark');
const PRELUDE_TYPE = 'application/vnd.awslambda.http-integration-response';
/** The flow-control limits. They must match protocols/stream/flow.ts. */
const FLOW = { windowBytes: 256 * 1024, chunkBytes: 64 * 1024, overheadBytes: 256 };

export interface ResponseStream extends Writable {
  setContentType(type: string): void;
  _onBeforeFirstWrite?: (write: (chunk: string | Uint8Array) => void) => void;
}

/** Where the bytes of a response go. */
export interface Outlet {
  begin(contentType: string): void;
  /** Calls `done` when the outlet can accept more bytes. */
  write(bytes: Buffer, done: (error?: Error) => void): void;
  /** Returns the value of the call. */
  end(): unknown;
  onCancel?: () => void;
}

export const isStreaming = (handler: object): boolean => Reflect.get(handler, STREAMING) === 'response';

export function defineAwsLambda(): void {
  if (/^(1|true)$/.test(process.env.AWS_LAMBDA_NODEJS_NO_GLOBAL_AWSLAMBDA ?? '')) return;
  const streamifyResponse = (handler: object, options?: { readonly highWaterMark?: number }): object =>
    Object.assign(handler, { [STREAMING]: 'response', [HIGH_WATER_MARK]: options?.highWaterMark });
  const from = (stream: ResponseStream, prelude: unknown): ResponseStream => {
    const json = JSON.stringify(prelude ?? {});
    stream.setContentType(PRELUDE_TYPE);
    stream._onBeforeFirstWrite = (write) => {
      write(json);
      write(new Uint8Array(8));
    };
    return stream;
  };
  Object.assign(globalThis, { awslambda: { streamifyResponse, HttpResponseStream: { from } } });
}

/**
 * Converts the whole body into a value, for a caller that accepts no stream. A JSON body is passed on unchanged, and
 * any other body becomes a string.
 */
function valueOfBody(bytes: Buffer): unknown {
  if (!process.getBuiltinModule('node:buffer').isUtf8(bytes))
    throw runtimeError(
      'Runtime.MarshalError',
      "the streamed response is binary, and a return value is JSON: call the function through its URL or Lambda's API",
    );
  const text = bytes.toString() || 'null';
  try {
    JSON.parse(text);
    return new JsonText(text);
  } catch {
    return text;
  }
}

function collectingOutlet(maxBytes: number): Outlet {
  const chunks: Buffer[] = [];
  let size = 0;
  return {
    begin() {},
    write(bytes, done) {
      size += bytes.length;
      if (size > maxBytes) {
        const message = `the streamed response is over the limit of ${maxBytes} bytes for a return value: call the function through its URL`;
        return done(runtimeError('Function.ResponseSizeTooLarge', message));
      }
      // Copy the bytes, because the handler may reuse its buffer.
      chunks.push(Buffer.from(bytes));
      done();
    },
    end: () => valueOfBody(Buffer.concat(chunks)),
  };
}

function streamingOutlet(id: string, channel: Channel): Outlet {
  let unacknowledged = 0;
  let resume: (() => void) | null = null;
  const outlet: Outlet = {
    begin: (contentType) => channel.sendInStream(id, 'head', contentType),
    write(bytes, done) {
      let rest = bytes;
      while (rest.length > 0 && unacknowledged < FLOW.windowBytes) {
        const chunk = rest.subarray(0, FLOW.chunkBytes);
        unacknowledged += chunk.length + FLOW.overheadBytes;
        channel.sendInStream(id, 'data', chunk);
        rest = rest.subarray(chunk.length);
      }
      if (rest.length === 0) return done();
      resume = () => outlet.write(rest, done);
      channel.awaitSignal(id);
    },
    end: () => channel.sendInStream(id, 'end', ''),
  };
  channel.openStream(id, (kind, bytes) => {
    if (kind === 'cancel') return outlet.onCancel?.();
    const waiting = resume;
    unacknowledged -= bytes;
    resume = null;
    waiting?.();
  });
  return outlet;
}

export const outletOf = (call: ReceivedCall, channel: Channel, maxValueBytes: number): Outlet =>
  call.mayStream ? streamingOutlet(call.id, channel) : collectingOutlet(maxValueBytes);

/** Creates the stream for a handler. `value` resolves when the stream ends, and rejects if it is destroyed first. */
export function createResponseStream(
  handler: object,
  outlet: Outlet,
): { readonly stream: ResponseStream; readonly value: Promise<unknown> } {
  const { Writable } = process.getBuiltinModule('node:stream');
  let contentType: string | null = 'application/octet-stream';
  /** Returns the bytes that must precede the first chunk. */
  const begin = (): Buffer[] => {
    if (contentType === null) return [];
    const prelude: Buffer[] = [];
    stream._onBeforeFirstWrite?.((chunk) => prelude.push(Buffer.from(chunk)));
    outlet.begin(contentType);
    contentType = null;
    return prelude;
  };
  let result: unknown;
  const writable = new Writable({
    highWaterMark: Reflect.get(handler, HIGH_WATER_MARK),
    write(chunk: Buffer, _encoding, done) {
      const prelude = begin();
      outlet.write(prelude.length === 0 ? chunk : Buffer.concat([...prelude, chunk]), done);
    },
    final(done) {
      outlet.write(Buffer.concat(begin()), (error) => {
        try {
          if (error === undefined) result = outlet.end();
        } catch (thrown) {
          return done(thrown as Error);
        }
        done(error);
      });
    },
  });
  const write = writable.write.bind(writable) as (...values: unknown[]) => boolean;
  const stream: ResponseStream = Object.assign(writable, {
    write: (chunk: unknown, ...rest: unknown[]) =>
      write(
        typeof chunk === 'string' || chunk instanceof Uint8Array ? chunk : JSON.stringify(chunk),
        ...rest,
      ),
    setContentType(type: string) {
      if (contentType === null || !/^[ -~]{1,1024}$/.test(type))
        throw runtimeError(
          'Runtime.InvalidStreamingOperation',
          'set a content type in ASCII, before the first write',
        );
      contentType = type;
    },
  });
  outlet.onCancel = () => void stream.destroy();
  const value = new Promise((resolve, reject) => {
    stream.on('finish', () => resolve(result)).on('error', reject);
    stream.on('close', () =>
      reject(
        runtimeError('Runtime.InvalidStreamingOperation', 'the response stream was destroyed before its end'),
      ),
    );
  });
  // Avoid an unhandled rejection, because the handler may deal with the failure and return much later.
  value.catch(() => {});
  return { stream, value };
}
