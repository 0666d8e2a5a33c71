/** Performs the TLS handshakes of the connections that the daemon has accepted. */
import type { Socket } from 'node:net';
import { createServer, type Server, type TLSSocket } from 'node:tls';
import type { TlsPair } from '../../http/tls.ts';

/** Identifies a connection by its addresses, because Node does not expose which TCP socket a TLS socket wraps. */
const addressesOf = ({ remoteAddress, remotePort, localAddress, localPort }: Socket): string =>
  `${remoteAddress} ${remotePort} ${localAddress} ${localPort}`;

export class TlsHandshakes {
  readonly #server: Server;
  readonly #waiting = new Map<string, (socket: TLSSocket) => void>();

  constructor(certificate: TlsPair['secureContext'], handshakeTimeout: number) {
    this.#server = createServer(
      { ...certificate, handshakeTimeout, ALPNProtocols: ['http/1.1'] },
      (socket) => {
        const onSecure = this.#waiting.get(addressesOf(socket));
        if (onSecure === undefined) socket.destroy();
        else onSecure(socket);
      },
    ).on('tlsClientError', (_error, socket) => socket.destroy());
  }

  useCertificate(certificate: TlsPair['secureContext']): void {
    this.#server.setSecureContext(certificate);
  }

  /** If the handshake fails, `socket` closes. */
  begin(socket: Socket, onSecure: (socket: TLSSocket) => void): void {
    const addresses = addressesOf(socket);
    this.#waiting.set(addresses, onSecure);
    socket.once('close', () => {
      if (this.#waiting.get(addresses) === onSecure) this.#waiting.delete(addresses);
    });
    this.#server.emit('connection', socket);
  }
}
