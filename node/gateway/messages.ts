/** The messages between the daemon and one gateway process. Design decision 14 explains the division of work. */
import type { Call } from '../../protocols/schema/invocation.ts';
import type { CallResponse } from '../rest/call-response.ts';
import type { RestOptions } from '../rest/options.ts';
import type { TlsPair } from '../rest/tls.ts';
import type { ToBorrower, ToLender } from './loans/messages.ts';

export interface GatewaySettings
  extends Pick<
    RestOptions,
    'headersTimeoutMs' | 'responseRateWindowMs' | 'keepAliveMs' | 'keepAliveGraceMs'
  > {
  /** The TLS settings, or null for plain HTTP. */
  readonly tls: {
    readonly secureContext: TlsPair['secureContext'];
    /** The Unix socket on which the daemon takes decrypted connections. */
    readonly tunnelPath: string;
  } | null;
}

/** The headers that identify the caller and the tenant. */
export interface Credentials {
  readonly authorization: string;
  readonly tenantHeader: string | undefined;
}

/** The daemon's permission for a gateway to serve calls that carry particular credentials. */
export interface Grant {
  readonly tenant: string;
  readonly validMs: number;
  /**
   * The number of calls already counted against the rate limit. The gateway may spend these credits for `creditMs`.
   */
  readonly credits: number;
  readonly creditMs: number;
}

export interface Version {
  readonly taskId: string;
  readonly version: number;
  readonly qualifier: string | undefined;
}

/** The versions that a function name or an alias resolves to. */
export interface Versions {
  readonly main: Version;
  readonly canary: (Version & { readonly weight: number }) | null;
  readonly validMs: number;
}

export interface Target {
  readonly name: string;
  readonly tenant: string;
}

/** The queries that a gateway sends to the daemon, each with its reply. A null reply means that the daemon refuses. */
export interface Queries {
  authorize: { query: Credentials & { readonly credits: number }; reply: Grant };
  resolve: { query: Target; reply: Versions };
  /** Executes a call. `taskId` is the version that the gateway has already picked, if any. */
  forward: {
    query: Target & { readonly connection: string; readonly taskId: string | undefined; readonly call: Call };
    reply: CallResponse;
  };
}

export type Query = {
  [Type in keyof Queries]: { readonly type: Type; readonly id: number } & Queries[Type]['query'];
}[keyof Queries];

export type Ask = <Type extends keyof Queries>(
  type: Type,
  query: Queries[Type]['query'],
) => Promise<Queries[Type]['reply'] | null>;

export type Notice =
  /** This message is sent once when the gateway starts, and in response to each `ping`. */
  | { readonly type: 'alive' }
  | { readonly type: 'idle'; readonly connection: string; readonly isIdle: boolean }
  | { readonly type: 'closed'; readonly connection: string }
  /** The daemon serves the connection from now on, starting with these bytes. */
  | { readonly type: 'returned'; readonly connection: string; readonly bytes: Uint8Array }
  | { readonly type: 'loan'; readonly message: ToLender };

export type FromGateway = Query | Notice;

export type ToGateway =
  | { readonly type: 'settings'; readonly settings: GatewaySettings }
  | { readonly type: 'ping' }
  /** Hands a connection to the gateway. The socket is attached to the message. */
  | { readonly type: 'connection'; readonly connection: string }
  /** The daemon has evicted the connection, or the connection has ended on the daemon's side. */
  | { readonly type: 'close'; readonly connection: string }
  | { readonly type: 'reply'; readonly id: number; readonly value: unknown }
  /** Tokens, members or functions have changed. */
  | { readonly type: 'invalidate' }
  | { readonly type: 'loan'; readonly message: ToBorrower }
  /**
   * Tells the gateway to close each connection after its next response. With `isStopping`, idle connections close at
   * once.
   */
  | { readonly type: 'drain'; readonly isStopping: boolean };
