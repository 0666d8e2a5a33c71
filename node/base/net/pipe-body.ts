/** Writes the body of an HTTP request to a connection, with back-pressure. */

import type { Socket } from 'node:net';
import type { Readable } from 'node:stream';
import type { Cancel } from '../lib/ports.ts';

/** Returns a function that stops. The socket is never ended. */
export function pipeBody(input: Readable, socket: Socket, isChunked: boolean, onEnd: () => void): Cancel {
  const onDrain = (): void => void input.resume();
  const onData = (chunk: Uint8Array): void => {
    if (chunk.length === 0 || !socket.writable) return;
    if (isChunked) {
      socket.cork();
      socket.write(`${chunk.length.toString(16)}\r\n`);
      socket.write(chunk);
      socket.write('\r\n');
      socket.uncork();
    } else socket.write(chunk);
    if (socket.writableNeedDrain) input.pause();
  };
  const onInputEnd = (): void => {
    if (isChunked && socket.writable) socket.write('0\r\n\r\n');
    onEnd();
  };
  socket.on('drain', onDrain);
  input.on('data', onData).on('end', onInputEnd).resume();
  return () => {
    socket.off('drain', onDrain);
    input.off('data', onData).off('end', onInputEnd).pause();
  };
}
