/**
 * Reads the frames that a single-use process wrote to its response file, with the same rules as for a resident
 * process.
 */
import { type HandlerResponse, invalid } from '../../code/runtimes/protocol.ts';
import { protocolError, Session } from '../process/session.ts';

/**
 * The limit on frames other than the response, which bounds the work for a forged file. A runtime with one call sends
 * `retire` at most once, and no output frames.
 */
const MAX_OTHER_FRAMES = 16;
const ignore = (): void => undefined;

/**
 * Returns the call's response. A load failure or a protocol violation is returned as an exception. Returns null if the
 * process ended before its response was complete.
 */
export async function replayFrames(
  chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  id: string,
  tenant: string,
): Promise<HandlerResponse | null> {
  const seen = { response: null as HandlerResponse | null, isBroken: false, otherFrames: 0 };
  const count = (): void => void seen.otherFrames++;
  const session = new Session(
    { tenant },
    {
      onReady: ignore,
      onRetire: count,
      onOutput: count,
      onFault({ error }) {
        seen.response = { exception: error };
        seen.isBroken = true;
      },
    },
  );
  // The process already received the call on its standard input.
  session.connect({ send: ignore, drainOutput: ignore, unreadBytes: () => 0 });
  session.submit({
    id,
    event: new Uint8Array(),
    onSend: () => 0,
    onOutput: count,
    onLost: ignore,
    onResponse(response) {
      seen.response = response;
    },
  });
  for await (const chunk of chunks) {
    session.onResponse(Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length));
    if (seen.isBroken) return seen.response;
    if (seen.otherFrames > MAX_OTHER_FRAMES) return refuse('comes with too many other frames');
  }
  await session.settled();
  return seen.response !== null && session.isInsideFrame
    ? refuse('is followed by other data')
    : seen.response;
}

const refuse = (problem: string): HandlerResponse => ({ exception: protocolError(invalid(problem).error) });
