/** Adapts a handler's stream to Invoke and to InvokeWithResponseStream. Both pass its bytes on unchanged. */
import type { Readable } from 'node:stream';
import type { CallStream, StreamProducer } from '../../../../protocols/schema/call-stream.ts';
import { MAX_VALUE_BYTES } from '../../../../protocols/schema/function.ts';
import type { ExecutedCall } from '../../../../protocols/schema/invocation.ts';
import { asBuffer, BULK_BYTES, slicesOf } from '../../../base/lib/bytes.ts';
import type { Clock } from '../../../base/lib/ports.ts';
import { readWhole } from '../../../base/lib/read-whole.ts';
import { nextTurn, type Pace } from '../../../base/lib/turns.ts';
import type { Exchange } from '../../http/exchange.ts';
import type { encodeEvent } from './event-encoding.ts';
import { type CallFacts, completionOf } from './invoke-result.ts';

const NO_BYTES = Buffer.alloc(0);

const failed = (call: ExecutedCall, type: string, message: string): ExecutedCall => ({
  ...call,
  type: 'error',
  failure: 'limit',
  error: { type, message, stack: '' },
});

abstract class HandlerOutput implements CallStream {
  readonly request = null;
  protected state: 'new' | 'open' | 'ended' = 'new';

  abstract attach(producer: StreamProducer): void;
  abstract write(chunk: Uint8Array): boolean;

  openInput(): Readable {
    throw new Error('an event has no input stream');
  }

  begin(): void {
    this.state = 'open';
  }

  end(): void {
    this.state = 'ended';
  }

  /**
   * Turns a successful call into a failure if its stream has not ended. A runtime is untrusted, and may report success
   * too early.
   */
  protected checked(call: ExecutedCall): ExecutedCall {
    return call.type === 'value' && this.state === 'open'
      ? failed(call, 'Runtime.TruncatedResponse', 'the call ended before its response stream')
      : call;
  }
}

/** Collects a handler's stream for Invoke, which returns the whole body at once. The body need not be JSON. */
export class CollectedStream extends HandlerOutput {
  /** Collect into blocks, because a list of tiny chunks would use many times more memory than their content. */
  readonly #fullBlocks: Buffer[] = [];
  #block = NO_BYTES;
  #filled = 0;
  #bytes = 0;
  #producer: StreamProducer | undefined;

  attach(producer: StreamProducer): void {
    this.#producer = producer;
  }

  write(chunk: Uint8Array): boolean {
    if (this.#bytes > MAX_VALUE_BYTES) return true;
    this.#bytes += chunk.length;
    if (this.#bytes > MAX_VALUE_BYTES) this.#producer?.onCancel();
    else this.#append(chunk);
    return true;
  }

  #append(chunk: Uint8Array): void {
    if (this.#filled + chunk.length > this.#block.length) {
      this.#fullBlocks.push(this.#block.subarray(0, this.#filled));
      this.#block = Buffer.allocUnsafe(Math.max(chunk.length, Math.min(this.#bytes, BULK_BYTES)));
      this.#filled = 0;
    }
    this.#block.set(chunk, this.#filled);
    this.#filled += chunk.length;
  }

  async resultOf(call: ExecutedCall, pace?: Pace): Promise<ExecutedCall> {
    if (this.#bytes > MAX_VALUE_BYTES) {
      const message = `the response is over the limit of ${MAX_VALUE_BYTES} bytes; use InvokeWithResponseStream`;
      return failed(call, 'Function.ResponseSizeTooLarge', message);
    }
    if (call.type === 'error' || this.state !== 'ended') return this.checked(call);
    return {
      ...call,
      value: await readWhole([...this.#fullBlocks, this.#block.subarray(0, this.#filled)], pace),
    };
  }
}

interface EventStreamOptions {
  readonly encode: typeof encodeEvent;
  readonly facts: CallFacts;
  readonly headers: Readonly<Record<string, string>>;
  readonly clock: Pick<Clock, 'monotonicMs'>;
}

/** InvokeWithResponseStream returns `PayloadChunk` events, and then `InvokeComplete` with any error. */
export class EventStream extends HandlerOutput {
  beganAtMs: number | undefined;
  facts: CallFacts;
  readonly #exchange: Exchange;
  readonly #options: EventStreamOptions;

  constructor(exchange: Exchange, options: EventStreamOptions) {
    super();
    this.#exchange = exchange;
    this.#options = options;
    this.facts = options.facts;
  }

  attach(producer: StreamProducer): void {
    this.#exchange.onDrain(() => producer.onDrain());
    if (this.#exchange.isClosed) producer.onCancel();
    else this.#exchange.onClose(() => producer.onCancel());
  }

  write(chunk: Uint8Array): boolean {
    return this.#send(this.#options.encode('PayloadChunk', 'application/octet-stream', chunk));
  }

  /**
   * Ends the event stream. If the handler did not stream, its return value is sent first. No chunk of that value ends
   * inside a character, because a client may decode each chunk by itself.
   */
  async complete(call: ExecutedCall): Promise<void> {
    const { encode } = this.#options;
    if (call.type === 'value' && this.state === 'new')
      for (const chunk of slicesOf(asBuffer(call.value), BULK_BYTES)) {
        this.write(chunk);
        if (chunk.length < call.value.length) await nextTurn(this.#exchange.pace);
      }
    const completion = Buffer.from(JSON.stringify(completionOf(this.checked(call), this.facts)));
    this.#send(encode('InvokeComplete', 'application/json', completion));
    this.#exchange.end();
  }

  #send(event: Uint8Array): boolean {
    if (this.beganAtMs === undefined) {
      const { headers, clock } = this.#options;
      this.beganAtMs = clock.monotonicMs();
      this.#exchange.begin(200, [
        ...Object.entries(headers),
        ['content-type', 'application/vnd.amazon.eventstream'],
        ['x-amz-executed-version', this.facts.version],
        ['x-accel-buffering', 'no'],
      ]);
    }
    return this.#exchange.write(event);
  }
}
