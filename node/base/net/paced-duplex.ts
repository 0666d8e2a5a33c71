/** Lets a connection read and write only in the turns of one account. */
import { Duplex } from 'node:stream';
import { PacedReader } from '../lib/paced-reader.ts';
import type { Pace } from '../lib/turns.ts';

/** Decoding this many bytes of small messages takes about a turn. Large ones are only collected. */
const SLICE_BYTES = 16 * 1024;

export function pacedDuplex(socket: Duplex, pace: Pace): Duplex {
  const paced = new Duplex({
    allowHalfOpen: false,
    read: () => reader.setHeld(false),
    write(chunk: Buffer, _encoding, done) {
      const onWritten = (error?: Error | null): void =>
        chunk.length < SLICE_BYTES ? done(error) : pace.later(() => done(error));
      socket.write(chunk, onWritten);
    },
    final: (done) => void socket.end(done),
    destroy(error, done) {
      socket.destroy();
      done(error);
    },
  });
  const consume = (bytes: Buffer): void => reader.setHeld(!paced.push(bytes));
  const reader = new PacedReader(socket, { pace, sliceBytes: SLICE_BYTES, consume });
  socket.on('data', (bytes: Buffer) => reader.push(bytes, false)).on('error', () => undefined);
  socket.on('close', () => reader.whenEmpty(() => paced.destroy()));
  return paced;
}
