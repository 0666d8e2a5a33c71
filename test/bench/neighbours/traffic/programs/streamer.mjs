/** The neighbour's streaming handler. It writes `bytes` bytes in pieces of `piece`, which are `pause` ms apart. */
import { pipeline } from 'node:stream/promises';
import { setTimeout as sleep } from 'node:timers/promises';

async function* pieces({ bytes = 2, piece = Math.min(bytes, 65_536), pause = 0 }) {
  const data = Buffer.alloc(Number(piece), 'a');
  for (let sent = 0; sent < bytes; sent += data.length) {
    if (pause > 0) await sleep(Number(pause));
    yield data;
  }
}

export const handler = awslambda.streamifyResponse((event, stream) =>
  // A client may leave in the middle of a response.
  pipeline(pieces(event.queryStringParameters ?? event), stream).catch(() => {}),
);
