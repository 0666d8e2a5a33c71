/** Reads what `event-streams.ts` writes: for the command line and the dashboard. Pure. */
import type { Event } from '../../client/index.ts';

/** Above any piece that a node sends; what is no node may send for ever. */
const MAX_PIECE = 1024 ** 2;

export interface EventPiece {
  /** Null: it says none. A piece without data has one, too: so far the node has looked. */
  readonly id: string | null;
  readonly data: Event | null;
}

/** What was sent is no stream of events of a node. */
export class NoEventsError extends Error {
  override readonly name = 'NoEventsError';
}

/** What lies between empty lines (HTML, section 9.2.6), as far as a node makes use of it. @throws NoEventsError */
export async function* readEventPieces(stream: AsyncIterable<Uint8Array>): AsyncGenerator<EventPiece> {
  const decoder = new TextDecoder();
  let text = '';
  for await (const bytes of stream) {
    const pieces = (text + decoder.decode(bytes, { stream: true })).split('\n\n');
    text = pieces.pop() ?? '';
    if (text.length > MAX_PIECE) throw new NoEventsError('a piece has no end');
    for (const piece of pieces) {
      const id = fieldOf(piece, 'id');
      // It goes back in a header.
      if (id !== null && !/^\d{1,15}$/.test(id)) throw new NoEventsError('an id is none');
      yield { id, data: parse(fieldOf(piece, 'data')) };
    }
  }
}

const fieldOf = (piece: string, name: string): string | null =>
  new RegExp(`^${name}: (.*)$`, 'm').exec(piece)?.[1] ?? null;

function parse(data: string | null): Event | null {
  try {
    return data === null ? null : (JSON.parse(data) as Event);
  } catch (cause) {
    throw new NoEventsError('an event is no JSON', { cause });
  }
}
