/** Passes the stream frames of one call from its runtime to its client, and acknowledgements back. */
import type { CallStream, StreamProducer } from '../../../protocols/schema/call-stream.ts';
import { ReceiveWindow } from '../../../protocols/stream/flow.ts';
import type { Cancel, Clock } from '../../base/lib/ports.ts';
import type { StreamFrameKind, StreamSignal } from '../../code/runtimes/protocol.ts';

/** A handler whose client has gone has this long to return. After that, its process is replaced. */
export const CANCEL_GRACE_MS = 2000;
const CONTENT_TYPE = /^[\t\x20-\x7e]+$/;

export interface HandlerStreamDependencies {
  readonly signal: (signal: StreamSignal) => void;
  /** The handler has not returned within its grace period. */
  readonly onOverdue: () => void;
  readonly clock: Pick<Clock, 'after'>;
}

export class HandlerStream implements StreamProducer {
  readonly #client: CallStream;
  readonly #deps: HandlerStreamDependencies;
  readonly #window: ReceiveWindow;
  #state: 'new' | 'open' | 'ended' | 'cancelled' | 'closed' = 'new';
  #cancelGrace: Cancel | undefined;

  constructor(client: CallStream, dependencies: HandlerStreamDependencies) {
    this.#client = client;
    this.#deps = dependencies;
    this.#window = new ReceiveWindow((bytes) => dependencies.signal({ kind: 'ack', bytes }));
  }

  get isCancelled(): boolean {
    return this.#state === 'cancelled';
  }

  /**
   * Handles a frame from the runtime. Returns false if the frame is out of order or exceeds the flow control window.
   */
  receive(kind: StreamFrameKind, body: Buffer): boolean {
    if (this.#state === 'cancelled') return true;
    if (this.#state !== (kind === 'head' ? 'new' : 'open')) return false;
    if (kind === 'head') {
      const contentType = body.toString('latin1');
      if (!CONTENT_TYPE.test(contentType)) return false;
      this.#state = 'open';
      this.#client.attach(this);
      this.#client.begin({ status: 200, headers: [['content-type', contentType]] });
    } else if (kind === 'end') {
      this.#state = 'ended';
      this.#client.end();
    } else if (this.#window.isFull) return false;
    else this.#window.received(body, this.#client.write(body));
    return true;
  }

  onDrain(): void {
    if (this.#state === 'open') this.#window.drained();
  }

  onCancel(): void {
    if (this.#state !== 'open') return;
    const { signal, onOverdue, clock } = this.#deps;
    this.#state = 'cancelled';
    signal({ kind: 'cancel', bytes: 0 });
    this.#cancelGrace = clock.after(CANCEL_GRACE_MS, onOverdue);
  }

  /** Closes the stream once the call has its result. */
  close(): void {
    this.#state = 'closed';
    this.#cancelGrace?.();
  }
}
