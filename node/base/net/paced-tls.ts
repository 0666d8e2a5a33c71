/**
 * The server's side of a TLS connection, whose handshake waits for a turn. A handshake takes about a millisecond, and
 * Node would do all that have arrived in one poll. Node does not document the handle that this uses.
 */
import type { Socket } from 'node:net';
import { type SecureContext, TLSSocket } from 'node:tls';
import type { Pace } from '../lib/turns.ts';
import { adoptTicketKeys, FirstContexts } from './session-tickets.ts';

interface TlsHandle {
  /** Makes the handshake stop at the ClientHello until `clientHelloDone`, and at a new session until `newSessionDone`. */
  enableSessionCallbacks(): void;
  onclienthello(): void;
  clientHelloDone(): void;
  /** Makes a full handshake stop before its signature, until `certCbDone`. */
  enableCertCb(): void;
  oncertcb(): void;
  certCbDone(): void;
  /** The context whose certificate `certCbDone` uses. */
  sni_context?: unknown;
  readStart(): void;
  readStop(): void;
  onnewsession(): void;
  newSessionDone(): void;
}

export interface Handshake {
  readonly pace: Pace;
  /** Has the certificate and the ticket keys for the server name. By default, the connection's own context has them. */
  readonly context?: SecureContext | undefined;
}

/**
 * The socket's `servername` is only ever a name that `prepare` has got, or false.
 * @param first the server's only context, or the first contexts of a server that has one per name
 * @param prepare gets the server name that the client has asked for, which is empty if it has named none
 */
export function secured(
  raw: Socket,
  first: SecureContext | FirstContexts,
  prepare: (serverName: string) => Promise<Handshake>,
): TLSSocket {
  const secureContext = first instanceof FirstContexts ? first.take() : first;
  const socket = new TLSSocket(raw, {
    isServer: true,
    secureContext,
    ALPNProtocols: ['http/1.1', 'http/1.0'],
  });
  const { _handle: handle } = socket as TLSSocket & { readonly _handle: TlsHandle };
  let isLent = first instanceof FirstContexts;
  if (first instanceof FirstContexts) {
    const putBack = (): void => {
      if (isLent) first.putBack(secureContext);
      isLent = false;
    };
    // TLS 1.3 issues its tickets right after the handshake.
    socket.once('secure', () => setImmediate(putBack)).once('close', putBack);
  }
  let serverName: string | null = null;
  // Node assigns the name before `onclienthello`. That of a second ClientHello or a renegotiation must not replace it.
  Object.defineProperty(socket, 'servername', {
    get: () => serverName || false,
    set: (name: string | false) => {
      serverName ??= name || '';
    },
  });
  handle.onclienthello = () => {
    serverName ??= '';
    // Node would buffer without limit what the client sends meanwhile.
    handle.readStop();
    void prepare(serverName).then(({ pace, context }) =>
      pace.later(() => {
        if (socket.destroyed) return;
        handle.readStart();
        handle.sni_context = context?.context;
        if (context !== undefined && isLent) adoptTicketKeys(secureContext, context);
        handle.clientHelloDone();
      }),
    );
  };
  handle.oncertcb = () => handle.certCbDone();
  handle.enableCertCb();
  handle.onnewsession = () => process.nextTick(() => socket.destroyed || handle.newSessionDone());
  handle.enableSessionCallbacks();
  // Without a tls.Server, only this undocumented event reports a corrupt record or too many renegotiations.
  return socket.on('_tlsError', () => socket.destroy());
}
