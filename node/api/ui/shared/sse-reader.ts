/** Parses the server-sent events that `event-streams.ts` writes, for the CLI and the dashboard. Pure. */

import { createParser } from 'eventsource-parser';
import type { Event } from '../../../../client/index.ts';

/** The size limit of one event, larger than any that a node sends. Another kind of server could send endless data. */
const MAX_PIECE = 1024 ** 2;

export interface EventPiece {
  /**
   * The event id, or null if the block has none. A block without data can also have an id, which advances the resume
   * position.
   */
  readonly id: string | null;
  readonly data: Event | null;
}

/** The response is not a valid event stream. */
export class NoEventsError extends Error {
  override readonly name = 'NoEventsError';
}

/**
 * Yields the events of a stream.
 * @throws NoEventsError if the stream is not a valid event stream
 */
export async function* readEventPieces(stream: AsyncIterable<Uint8Array>): AsyncGenerator<EventPiece> {
  const decoder = new TextDecoder();
  const blocks: { id: string | null; data: string | null }[] = [];
  // Count the bytes here, because the parser silently discards invalid lines of any length.
  let unparsedBytes = 0;
  const parser = createParser({
    onId: (id) => blocks.push({ id, data: null }),
    onEvent({ id = null, data }) {
      // `onId` has just added an entry for this same block, so replace that entry.
      if (id !== null) blocks.pop();
      blocks.push({ id, data });
    },
  });
  for await (const bytes of stream) {
    parser.feed(decoder.decode(bytes, { stream: true }));
    unparsedBytes = blocks.length === 0 ? unparsedBytes + bytes.length : 0;
    if (unparsedBytes > MAX_PIECE) throw new NoEventsError(`an event is longer than ${MAX_PIECE} bytes`);
    for (const { id, data } of blocks.splice(0)) {
      // Validate the id, because it is sent back in a request header.
      if (id !== null && !/^\d{1,15}$/.test(id)) throw new NoEventsError('an event id is not a number');
      yield { id, data: parse(data) };
    }
  }
}

function parse(data: string | null): Event | null {
  try {
    return data === null ? null : (JSON.parse(data) as Event);
  } catch (cause) {
    throw new NoEventsError('an event is not valid JSON', { cause });
  }
}
