/** Reads what `event-streams.ts` writes: for the command line and the dashboard. Pure. */

import { createParser } from 'eventsource-parser';
import type { Event } from '../../../client/index.ts';

/** Larger than any event that a node sends. A server that is not a node could send without end. */
const MAX_PIECE = 1024 ** 2;

export interface EventPiece {
  /** Null if the block has no id. A block without data can have one too, which advances the resume position. */
  readonly id: string | null;
  readonly data: Event | null;
}

/** The response is not a valid event stream. */
export class NoEventsError extends Error {
  override readonly name = 'NoEventsError';
}

/** @throws NoEventsError */
export async function* readEventPieces(stream: AsyncIterable<Uint8Array>): AsyncGenerator<EventPiece> {
  const decoder = new TextDecoder();
  const blocks: { id: string | null; data: string | null }[] = [];
  // Counted here because the parser discards invalid lines of any length without an error.
  let unparsedBytes = 0;
  const parser = createParser({
    onId: (id) => blocks.push({ id, data: null }),
    onEvent({ id = null, data }) {
      // `onId` has just reported the same block.
      if (id !== null) blocks.pop();
      blocks.push({ id, data });
    },
  });
  for await (const bytes of stream) {
    parser.feed(decoder.decode(bytes, { stream: true }));
    unparsedBytes = blocks.length === 0 ? unparsedBytes + bytes.length : 0;
    if (unparsedBytes > MAX_PIECE) throw new NoEventsError(`an event is longer than ${MAX_PIECE} bytes`);
    for (const { id, data } of blocks.splice(0)) {
      // The id is sent back in a header.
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
