/** The messages between the daemon and one gateway process. Design decision 14 explains the division of work. */

import type { LinkKind } from '../../../protocols/schema/call-link.ts';
import type { RequestHead } from '../../../protocols/schema/call-stream.ts';
import type { NodeId } from '../../../protocols/schema/fields.ts';
import type { Call, CallResult, ExecutedCall } from '../../../protocols/schema/invocation.ts';
import type { Answer } from '../../../protocols/schema/outcome.ts';
import type { CallerPart, HostPart } from '../../../protocols/stream/index.ts';
import type { OtlpOptions } from '../../base/tracing/otlp-tracing.ts';
import type { Lookups } from '../entries/control.ts';
import type { InvokeResult } from '../entries/lambda/invoke-result.ts';
import type { Attempt, AttemptEnd } from '../entries/lambda/retry-guard.ts';
import type { Authenticator } from '../http/auth.ts';
import type { ApiError } from '../http/errors.ts';
import type { RestOptions } from '../http/options.ts';
import type { Principal } from '../http/principal.ts';
import type { Credits, RateCounter } from '../http/rate-limits.ts';
import type { TlsPair } from '../http/tls.ts';
import type { NodeLinksOptions } from '../routing/node-links.ts';
import type { Refusal } from '../routing/types.ts';
import type { ListenerName } from './handoff.ts';
import type { ToBorrower, ToLender } from './loans/messages.ts';
import type { IssuedPass, LinkOffer } from './peers/link-passes.ts';
import type { Hosted } from './peers/peer-host.ts';
import type { PeerReport, Placement } from './peers/placements.ts';

export interface GatewaySettings extends NodeLinksOptions {
  readonly options: RestOptions;
  /** The TLS settings, or null for plain HTTP. */
  readonly tls: {
    readonly secureContext: TlsPair['secureContext'];
    /** The Unix socket on which the daemon takes decrypted connections. */
    readonly tunnelPath: string;
  } | null;
  /** Where the gateway exports its spans, or null without tracing. */
  readonly tracing: OtlpOptions | null;
}

/** Confirms that the gateway has received every invalidation up to the moment when it asked. */
export interface Lease {
  /** For how long after that moment the gateway may use its cached answers. 0 if the node serves no calls. */
  readonly validMs: number;
  readonly featureLevel: number;
}

export type CredentialKind = 'bearer' | 'accessKey';

/** A gateway has one channel to the daemon for each listener, and one for the calls from other nodes. */
export type ChannelName = ListenerName | 'peers';

/** A call that a gateway passes to the daemon. */
export interface PassedCall {
  readonly taskId: string;
  readonly call: Omit<Call, 'stream'>;
  /** Identifies the call's `stream` messages. Null for a call without a stream. */
  readonly stream: { readonly id: number; readonly request: RequestHead | null } | null;
}

/** A call that the daemon routes, because the gateway has no process for it. */
export interface Forward extends PassedCall {
  readonly connection: string;
  readonly address: string;
  readonly tenant: string;
}

/** The queries that a gateway sends to the daemon, each with its reply. */
export interface Queries {
  lease: { query: null; reply: Lease };
  /**
   * Without `mayWait`, a credential that may not have replicated yet is `UNDECIDED`. `validMs` ends with the token, or
   * with the node's lease for `tokens`.
   */
  credential: {
    query: { readonly kind: CredentialKind; readonly credential: string; readonly mayWait: boolean };
    reply: { readonly known: Awaited<ReturnType<Authenticator[CredentialKind]>>; readonly validMs: number };
  };
  localUser: { query: { readonly connection: string }; reply: Principal | null };
  lookUp: {
    query: { readonly name: keyof Lookups; readonly words: readonly unknown[] };
    reply: Answer<unknown>;
  };
  credits: { query: { readonly counter: RateCounter; readonly wanted: number }; reply: Credits };
  claim: { query: Attempt; reply: InvokeResult | null };
  forward: { query: Forward; reply: Answer<ExecutedCall> };
  placement: { query: PeerReport; reply: Placement | null };
  linkPass: { query: { readonly node: NodeId; readonly kind: LinkKind }; reply: LinkOffer | null };
  hosted: { query: { readonly taskId: string }; reply: Hosted | null };
  /** Executes a call from another node on this node. */
  serve: { query: PassedCall; reply: CallResult };
}

/** @throws ApiError if the daemon refuses or fails */
export type Ask = <Type extends keyof Queries>(
  type: Type,
  query: Queries[Type]['query'],
) => Promise<Queries[Type]['reply']>;

export type Query = {
  [Type in keyof Queries]: {
    readonly type: Type;
    readonly id: number;
    readonly query: Queries[Type]['query'];
  };
}[keyof Queries];

/** A message about the limits, calls or loans of one channel. */
export type ChannelMessage =
  | Query
  | { readonly type: 'settle'; readonly key: string; readonly end: AttemptEnd }
  | { readonly type: 'stream'; readonly part: CallerPart }
  | { readonly type: 'loan'; readonly message: ToLender };

export type ChannelReply =
  | { readonly type: 'reply'; readonly id: number; readonly value: unknown }
  | {
      readonly type: 'refusal';
      readonly id: number;
      readonly error: Pick<ApiError, 'code' | 'message' | 'headers'>;
    }
  | { readonly type: 'stream'; readonly part: HostPart }
  | { readonly type: 'loan'; readonly message: ToBorrower };

/** Requests with the same labels and nearly the same duration. `seconds` is their mean. */
export interface RequestGroup {
  readonly method: string;
  readonly route: string;
  readonly status: number;
  readonly seconds: number;
  readonly count: number;
  readonly refusal?: Refusal;
}

export type Notice =
  /** This message is sent once the gateway is ready, and in response to each `ping`. */
  | { readonly type: 'alive' }
  | { readonly type: 'synced'; readonly id: number }
  | { readonly type: 'idle'; readonly connection: string; readonly isIdle: boolean }
  | { readonly type: 'closed'; readonly connection: string }
  /** The daemon serves the connection from now on, starting with these bytes. */
  | { readonly type: 'returned'; readonly connection: string; readonly bytes: Uint8Array }
  | { readonly type: 'served'; readonly groups: readonly RequestGroup[] }
  | {
      readonly type: 'log';
      readonly level: 'error' | 'warn' | 'info';
      readonly fields: object;
      readonly text: string;
    };

export type FromGateway =
  | Notice
  | { readonly type: 'channel'; readonly channel: ChannelName; readonly message: ChannelMessage };

export type ToGateway =
  /** The first message. It is sent again when the certificate changes. */
  | { readonly type: 'settings'; readonly settings: GatewaySettings }
  | { readonly type: 'ping' }
  /** Hands a connection to the gateway. The socket is attached to the message. */
  | { readonly type: 'connection'; readonly connection: string; readonly listener: ListenerName }
  /** Hands a call link to the gateway, like a connection. */
  | { readonly type: 'link'; readonly connection: string; readonly pass: IssuedPass }
  /** The mesh has lost its connection to the node. */
  | { readonly type: 'peer-lost'; readonly node: NodeId }
  /** The daemon has evicted the connection, or the connection has ended on the daemon's side. */
  | { readonly type: 'close'; readonly connection: string }
  | { readonly type: 'channel'; readonly channel: ChannelName; readonly message: ChannelReply }
  /** The cluster state has changed, so all cached answers are stale. */
  | { readonly type: 'invalidate' }
  /** Tells the gateway to check its responses in progress, and then to send `synced`. */
  | { readonly type: 'sync'; readonly id: number }
  /**
   * Tells the gateway to close each connection after its next response. With `isStopping`, idle connections close at
   * once.
   */
  | { readonly type: 'drain'; readonly isStopping: boolean }
  /** Tells a drained gateway to send its last metrics and spans, and to exit. */
  | { readonly type: 'exit' };
