/**
 * Call links carry direct calls from a gateway on one node to a gateway on another, past both daemons. A link is a TCP
 * connection to the mesh port:
 *
 * 1. The calling daemon gets a single-use id and key with the RPC `call-link`, over the authenticated mesh.
 * 2. Its gateway connects and sends the preamble with the id. No libp2p connection begins with a zero byte.
 * 3. The hosting daemon hands the connection to a gateway, which sends one byte.
 * 4. The two run TLS 1.3 with the pre-shared key, and then the protocol of ../invoke/ or of ../stream/.
 */

import { once } from 'node:events';
import type { Socket } from 'node:net';
import { connect, createServer, type TLSSocket } from 'node:tls';
import type { LinkPass } from '../schema/call-link.ts';

const MAGIC = '\0fsched-calls/1 ';
const PREAMBLE = new RegExp(`^${MAGIC}([0-9a-f]{32})$`);
const TLS = { minVersion: 'TLSv1.3', ciphers: 'TLS_AES_128_GCM_SHA256' } as const;
export const HANDSHAKE_MS = 5000;

export const isPreamble = (firstBytes: Buffer): boolean => firstBytes[0] === 0;

/** Returns null if the bytes are not exactly one preamble. */
export const passIdOf = (bytes: Buffer): string | null =>
  PREAMBLE.exec(bytes.toString('latin1'))?.[1] ?? null;

/** Secures a new connection to a mesh port. Closes the socket and rejects if the other side does not know the key. */
export async function secureOutbound(socket: Socket, { ticket: id, key }: LinkPass): Promise<TLSSocket> {
  const failed = new AbortController();
  const signal = AbortSignal.any([failed.signal, AbortSignal.timeout(HANDSHAKE_MS)]);
  socket.on('error', () => undefined).once('close', () => failed.abort());
  try {
    socket.write(MAGIC + id, 'latin1');
    await once(socket, 'data', { signal });
    const secure = connect({
      ...TLS,
      socket,
      pskCallback: () => ({ psk: Buffer.from(key), identity: id }),
      // This runs only if the server presents a certificate in place of the key.
      checkServerIdentity: () => new Error('the server does not know the key'),
    }).on('error', () => undefined);
    await once(secure, 'secureConnect', { signal });
    return secure;
  } catch (error) {
    socket.destroy();
    throw error;
  }
}

/** Secures a connection whose preamble has been read. Resolves with null if the handshake fails. */
export function secureInbound(socket: Socket, key: Uint8Array): Promise<TLSSocket | null> {
  return new Promise((resolve) => {
    // Without a certificate, the server can complete a handshake only with the key.
    const server = createServer({
      ...TLS,
      handshakeTimeout: HANDSHAKE_MS,
      pskCallback: () => Buffer.from(key),
    });
    server.on('secureConnection', resolve).on('tlsClientError', (_error, secure) => secure.destroy());
    socket.on('error', () => undefined).once('close', () => resolve(null));
    socket.write('\n', () => socket.destroyed || server.emit('connection', socket));
  });
}
