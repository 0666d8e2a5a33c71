/** The messages between the daemon and one gateway. None has a call's payload. Design decision 14 explains them. */

import type { LinkKind } from '../../../protocols/schema/call-link.ts';
import type { NodeId } from '../../../protocols/schema/fields.ts';
import type { Answer } from '../../../protocols/schema/outcome.ts';
import type { OtlpOptions } from '../../base/tracing/otlp-tracing.ts';
import type { InstanceIdentity, Origin } from '../../worker/process/instance-apis.ts';
import type { Payer } from '../entries/control.ts';
import type { InvokeResult } from '../entries/lambda/invoke-result.ts';
import type { Attempt, AttemptEnd } from '../entries/lambda/retry-guard.ts';
import type { Lookups } from '../entries/lookups.ts';
import type { Authenticator } from '../http/auth.ts';
import type { Endpoints } from '../http/client.ts';
import type { ApiError } from '../http/errors.ts';
import type { RestOptions } from '../http/options.ts';
import type { Principal } from '../http/principal.ts';
import type { Credits, RateCounter } from '../http/rate-limits.ts';
import type { TlsPair } from '../http/tls.ts';
import type { CallReport, Hosted } from '../routing/gateway-calls.ts';
import type { LinkWatchOptions } from '../routing/link-watch.ts';
import type { Refusal, RequestBatch } from '../routing/types.ts';
import type { FromHolder, ToBorrower, ToHolder, ToLender } from './loans/messages.ts';
import type { IssuedPass, LinkOffer } from './peers/link-passes.ts';
import type { FromRouter, ToRouter } from './peers/placements.ts';

/** The REST listener, or the listener for function URLs. */
export type ListenerName = 'api' | 'urls';
/** The sockets of `--https` belong to the listener for function URLs, and share its limits. */
export type SocketName = ListenerName | 'https' | 'http';

export interface GatewaySettings extends LinkWatchOptions {
  readonly options: RestOptions;
  /** The daemon's local socket. */
  readonly daemonAddress: string;
  /** A directory that only the daemon's user can write to. */
  readonly directory: string;
  /** Where the gateway exports its spans, or null without tracing. */
  readonly tracing: OtlpOptions | null;
}

/** What a local connection to the daemon or to a gateway is for. Only the daemon serves `api`. */
export type Purpose =
  | { readonly type: 'api'; readonly client: Endpoints }
  | { readonly type: 'calls'; readonly kind: LinkKind }
  /** The calls of an event source to one function, which the gateway routes like those of its clients. */
  | { readonly type: 'source'; readonly tenant: string; readonly reference: string };

/** Confirms that the gateway has received every invalidation up to the moment when it asked, or was pinged. */
export interface CacheLease {
  /** For how long after that moment the gateway may use its cached answers. 0 if the node serves no calls. */
  readonly validMs: number;
  /** The weights that differ from 1, by tenant. */
  readonly weights: ReadonlyMap<string, number>;
  readonly logsRequests: boolean;
  /** Whether the node has no other gateway. */
  readonly isAlone?: boolean;
}

export type CredentialKind = 'bearer' | 'accessKey';

/** The queries that a gateway sends to the daemon, each with its reply. */
export interface Queries {
  lease: { query: null; reply: CacheLease };
  /** Without `mayWait`, a credential that may not have replicated yet is `UNDECIDED`. `validMs` ends with the token. */
  credential: {
    query: { readonly kind: CredentialKind; readonly credential: string; readonly mayWait: boolean };
    reply: { readonly known: Awaited<ReturnType<Authenticator[CredentialKind]>>; readonly validMs: number };
  };
  localUser: {
    query: { readonly connection: string; readonly endpoints: Endpoints };
    reply: Principal | null;
  };
  /** Whether a connection beyond the limit belongs to a trusted local user. This needs no lease. */
  isTrusted: { query: Endpoints; reply: boolean };
  lookUp: {
    query: { readonly name: keyof Lookups; readonly words: readonly unknown[] };
    reply: Answer<unknown>;
  };
  /** Whether the probe for calls has succeeded under this host name. False if the name is a function's. */
  probe: { query: string; reply: boolean };
  credits: {
    query: { readonly listener: ListenerName; readonly counter: RateCounter; readonly wanted: number };
    reply: Credits;
  };
  claim: { query: Attempt; reply: InvokeResult | null };
  linkPass: { query: { readonly node: NodeId; readonly kind: LinkKind }; reply: LinkOffer | null };
  /** The calls that others have sent to a process, and that are in progress. */
  origins: { query: string; reply: readonly Origin[] };
  hosted: { query: { readonly taskId: string }; reply: Hosted | null };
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

export type Reply =
  | { readonly type: 'reply'; readonly id: number; readonly value: unknown }
  | {
      readonly type: 'refusal';
      readonly id: number;
      readonly error: Pick<ApiError, 'code' | 'message' | 'headers'>;
    };

/** Requests with the same labels and nearly the same duration. `seconds` is their mean. */
export interface RequestGroup {
  readonly method: string;
  readonly route: string;
  readonly status: number;
  readonly seconds: number;
  readonly count: number;
  readonly refusal?: Refusal;
}

/**
 * How a gateway executed a call: on a standing loan, after the daemon's queues, or on another node. A `received` call
 * came from another node or gateway.
 */
export type CallPath = 'borrowed' | 'forwarded' | 'sent' | 'received';

/** What a gateway has done since its previous report. */
export interface GatewayReport {
  readonly requests: readonly RequestGroup[];
  readonly logged: readonly RequestBatch[];
  readonly calls: readonly CallReport[];
  readonly paths: Readonly<Record<CallPath, number>>;
  /** The CPU time that each tenant's traffic has taken. */
  readonly traffic: readonly (Payer & { readonly usedMs: number })[];
}

export interface GatewayLoad {
  /** The time for which its event loop has been busy since it started. */
  readonly busyMs: number;
  /** Whether a function is about to be refused for its share of the connections. */
  readonly isCrowded: boolean;
  /** The nodes to which one of its call links has stopped responding. */
  readonly unresponsive: readonly NodeId[];
}

export type ServiceMessage =
  | FromRouter
  | { readonly type: 'query'; readonly query: Query }
  | { readonly type: 'settle'; readonly key: string; readonly end: AttemptEnd }
  | { readonly type: 'loan'; readonly message: ToLender }
  | { readonly type: 'call'; readonly message: FromHolder }
  | { readonly type: 'report'; readonly report: GatewayReport }
  | {
      readonly type: 'log';
      readonly level: 'error' | 'warn' | 'info' | 'debug';
      readonly fields: object;
      readonly text: string;
    };

export type FromGateway =
  | ServiceMessage
  /** The first message. */
  | { readonly type: 'ready'; readonly address: string }
  /** The reply to `ping`. It is also sent when the gateway becomes crowded. */
  | { readonly type: 'alive'; readonly load: GatewayLoad; readonly atMs?: number }
  /** The reply to each message with an `id`. */
  | {
      readonly type: 'confirmed';
      readonly id: number;
      readonly error?: { code?: string; message: string };
      readonly origins?: readonly Origin[];
    };

export type ToGateway =
  | Reply
  | ToRouter
  /** The first message. */
  | { readonly type: 'settings'; readonly settings: GatewaySettings }
  | { readonly type: 'certificate'; readonly certificate: TlsPair['secureContext'] }
  /** `fromMs` is on the gateway's monotonic clock, and no later than the ping was sent. */
  | { readonly type: 'ping'; readonly lease?: CacheLease & { readonly fromMs: number } }
  /** The listening socket is attached to the message. */
  | { readonly type: 'listen'; readonly id: number; readonly listener: SocketName }
  | { readonly type: 'unlisten'; readonly listener: SocketName }
  /** The listening socket of a process's own endpoint is attached to the message. */
  | { readonly type: 'instance'; readonly id: number; readonly identity: InstanceIdentity }
  | { readonly type: 'instance-ended'; readonly instance: string }
  /** Asks for the gateway's calls in progress in a process. */
  | { readonly type: 'origins'; readonly id: number; readonly instance: string }
  /** Hands a call link to the gateway. The socket is attached to the message. */
  | { readonly type: 'link'; readonly pass: IssuedPass }
  /** The mesh has lost its connection to the node, or the node is no longer a member. */
  | { readonly type: 'peer-lost'; readonly node: NodeId }
  | { readonly type: 'loan'; readonly message: ToBorrower }
  | { readonly type: 'call'; readonly message: ToHolder }
  /** A retry waits for the response of this attempt. */
  | { readonly type: 'retried'; readonly key: string }
  /** The cluster state has changed, so all cached answers are stale. */
  | { readonly type: 'invalidate' }
  /** Tells the gateway to check the credentials of its responses in progress, or to send its reports now. */
  | { readonly type: 'sync'; readonly id: number; readonly what: 'access' | 'reports' }
  /**
   * Tells the gateway to close each connection after its next response, and to exit once it has no work. With
   * `isStopping`, idle connections close at once.
   */
  | { readonly type: 'drain'; readonly isStopping: boolean };
