/**
 * The server's side of a TLS connection, whose handshake waits for a turn. A handshake takes about a millisecond, and
 * Node would do all that have arrived in one poll. Node does not document the handle that this uses.
 */
import type { Socket } from 'node:net';
import { type SecureContext, TLSSocket } from 'node:tls';
import type { Pace } from '../lib/turns.ts';
import { withTicketKeysOf } from './session-tickets.ts';

interface TlsHandle {
  /** Makes the handshake stop at the ClientHello until `endParser`, and at each new session until `newSessionDone`. */
  enableSessionCallbacks(): void;
  onclienthello(hello: { readonly servername: string }): void;
  endParser(): void;
  /** Makes a full handshake stop before its signature, until `certCbDone`. */
  enableCertCb(): void;
  oncertcb(hello: { readonly servername?: string }): void;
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
 * @param prepare gets the server name that the client has asked for, which is empty if it has named none
 */
export function secured(
  raw: Socket,
  secureContext: SecureContext,
  prepare: (serverName: string) => Promise<Handshake>,
): TLSSocket {
  const socket = new TLSSocket(raw, {
    isServer: true,
    secureContext,
    ALPNProtocols: ['http/1.1', 'http/1.0'],
  });
  const { _handle: handle } = socket as TLSSocket & { readonly _handle: TlsHandle };
  let preparedName: string | null = null;
  // Node would adopt another name from a second ClientHello or a renegotiation.
  Object.defineProperty(socket, 'servername', { get: () => preparedName || false, set: () => undefined });
  const wait = (serverName: string, proceed: () => void): void => {
    preparedName = serverName;
    // Node would buffer without limit what the client sends meanwhile.
    handle.readStop();
    void prepare(serverName).then(({ pace, context }) =>
      pace.later(() => {
        if (socket.destroyed) return;
        handle.readStart();
        if (context === undefined) return proceed();
        handle.sni_context = context.context;
        withTicketKeysOf(context, secureContext, proceed);
      }),
    );
  };
  handle.onclienthello = ({ servername }) => wait(servername, () => handle.endParser());
  // Node does not report a ClientHello that spans several records, or reports it without its server name.
  handle.oncertcb = ({ servername }) => {
    const isPrepared = preparedName !== null && (preparedName !== '' || !servername);
    if (isPrepared) handle.certCbDone();
    else wait(servername || '', () => handle.certCbDone());
  };
  handle.enableCertCb();
  handle.onnewsession = () => process.nextTick(() => socket.destroyed || handle.newSessionDone());
  handle.enableSessionCallbacks();
  // Without a tls.Server, only this undocumented event reports a corrupt record or too many renegotiations.
  return socket.on('_tlsError', () => socket.destroy());
}
