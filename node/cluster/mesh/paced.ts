/**
 * Accepts a peer's new streams a few at a time. libp2p spends half a millisecond on each new stream before any handler
 * runs, and one packet can open hundreds of streams. Data for the waiting streams stays in their read buffers.
 */
import type { Stream, StreamMuxer, StreamMuxerFactory } from '@libp2p/interface';

/** Streams accepted per connection in one event loop iteration. */
const STREAMS_PER_TURN = 4;
/** Maximum bytes buffered on waiting streams. Beyond it, the newest streams are aborted. */
const WAITING_BYTES = 64 * 1024 * 1024;

type Opened = Pick<Stream, 'status' | 'readBufferLength' | 'abort'>;
type Listener<T> = (event: { readonly detail: T }) => void;

/** @param inNextTurn schedules a callback for the next event loop iteration */
export function pace<T extends Opened>(
  listener: Listener<T>,
  inNextTurn: (next: () => void) => unknown = setImmediate,
): Listener<T> {
  const waiting = new Set<{ readonly detail: T }>();
  let taken = 0;
  const turn = (): void => {
    taken = 0;
    let bytes = 0;
    for (const event of waiting) {
      const { detail: stream } = event;
      bytes += stream.readBufferLength;
      if (bytes > WAITING_BYTES) stream.abort(new Error('too much data on pending streams'));
      if (stream.status !== 'open') waiting.delete(event);
      else if (taken < STREAMS_PER_TURN) {
        waiting.delete(event);
        taken += 1;
        listener(event);
      }
    }
    if (taken > 0) inNextTurn(turn);
  };
  return (event) => {
    if (taken === 0) inNextTurn(turn);
    if (taken === STREAMS_PER_TURN) waiting.add(event);
    else {
      taken += 1;
      listener(event);
    }
  };
}

/** Wraps a muxer factory so that each connection's `stream` events are paced. */
export function paced<Components>(
  make: (components: Components) => StreamMuxerFactory,
): (components: Components) => StreamMuxerFactory {
  return (components) => {
    const factory = make(components);
    const create = factory.createStreamMuxer.bind(factory);
    factory.createStreamMuxer = (connection) => {
      const muxer: StreamMuxer = create(connection);
      const listen = muxer.addEventListener.bind(muxer) as (...args: unknown[]) => void;
      muxer.addEventListener = (type: string, listener: unknown, ...rest: unknown[]): void =>
        listen(type, type === 'stream' ? pace(listener as Listener<Stream>) : listener, ...rest);
      return muxer;
    };
    return factory;
  };
}
