/**
 * Reserves ports of 127.0.0.1 that stay free while no server listens on them. A port that the kernel chose (port 0)
 * may be given to any outgoing connection once its listener stops, and a restarted server would then find it taken.
 */
import { once } from 'node:events';
import { createServer } from 'node:net';

/** Test processes mark a port as reserved by listening on the same port at this address. */
const RESERVATION_HOST = '127.0.0.2';
/** The range ends below Linux's ephemeral ports. */
const FIRST = 10_000;
const COUNT = 20_000;

let next = process.pid % COUNT;

/** Reserves a port until this process exits. */
export async function ownPort(): Promise<number> {
  for (;;) {
    const port = FIRST + next;
    next = (next + 1) % COUNT;
    const mark = createServer().listen(port, RESERVATION_HOST).unref();
    const error = await once(mark, 'listening').then(
      () => null,
      (reason: NodeJS.ErrnoException) => reason,
    );
    if (error === null) return port;
    if (error.code !== 'EADDRINUSE') throw error;
  }
}
