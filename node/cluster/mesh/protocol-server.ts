/** The server side of every mesh protocol: which peers may open it, and how it is handled. */

import type { Connection, Libp2p, Stream, StreamHandler, StreamHandlerOptions } from '@libp2p/interface';
import { peerIdFromString } from '@libp2p/peer-id';
import { serveBlob } from '../../../protocols/blob/handler.ts';
import { BLOB_PROTOCOL, type BlobTransferStore } from '../../../protocols/blob/index.ts';
import { serveControl } from '../../../protocols/control/handler.ts';
import { CONTROL_PROTOCOL } from '../../../protocols/control/index.ts';
import { StreamDuplex } from '../../../protocols/http/duplex.ts';
import { HTTP_PROTOCOL } from '../../../protocols/http/index.ts';
import { serveInspection } from '../../../protocols/inspect/handler.ts';
import { INSPECT_PROTOCOL } from '../../../protocols/inspect/index.ts';
import { serveInvocations } from '../../../protocols/invoke/handler.ts';
import { INVOKE_PROTOCOL } from '../../../protocols/invoke/index.ts';
import { serveJoin } from '../../../protocols/join/handler.ts';
import { JOIN_PROTOCOL } from '../../../protocols/join/index.ts';
import { serveLink } from '../../../protocols/link/handler.ts';
import { FrameKind, LINK_PROTOCOL } from '../../../protocols/link/index.ts';
import type { CredentialLookup } from '../../../protocols/proof/index.ts';
import { REMOVAL_PROTOCOL, serveRemoval } from '../../../protocols/removal/index.ts';
import type {
  Bearer,
  ControlRequest,
  ControlResponse,
  JoinRequest,
  ProofRefusal,
  ShownProof,
} from '../../../protocols/schema/messages.ts';
import { serveStreams } from '../../../protocols/stream/handler.ts';
import { STREAM_PROTOCOL } from '../../../protocols/stream/index.ts';
import { ByteBudget } from '../../../protocols/wire/budget.ts';
import type { Clock, Logger } from '../../base/lib/ports.ts';
import type { NodeId } from '../consensus/types.ts';
import { AuthFailureThrottle } from './auth-failure-throttle.ts';
import type { ConnectionWatch } from './connection-watch.ts';
import type { DuplicatePeerDetector } from './duplicate-peer-detector.ts';
import type { Gate } from './gate.ts';
import type { Heartbeats } from './heartbeats.ts';
import { STREAM_LIMITS } from './libp2p-settings.ts';
import type { PeerTable } from './peer-table.ts';
import type { RaftLinks } from './raft-links.ts';
import { sourceOf } from './source.ts';
import type { MeshAuthenticator, MeshHandlers } from './types.ts';
import { tokensOnly } from './unauthenticated-requests.ts';

/**
 * Maximum bytes of incomplete requests buffered for one member. This is enough for ten reports of the maximum size.
 */
const UNFINISHED_BYTES = 64 * 1024 * 1024;

export interface ProtocolServerOptions {
  readonly self: NodeId;
}

export interface ProtocolServerDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly blobStore: BlobTransferStore;
  readonly table: Pick<PeerTable, 'isMember' | 'recordActivity'>;
  readonly gate: Pick<Gate, 'liftLimits'>;
  readonly links: Pick<RaftLinks, 'send'>;
  readonly heartbeats: Pick<Heartbeats, 'receive'>;
  readonly watch: Pick<ConnectionWatch, 'ponged' | 'recordActivity'>;
  readonly duplicates: Pick<DuplicatePeerDetector, 'admits' | 'isBlocked'>;
  readonly handlers: MeshHandlers;
  readonly authenticator: MeshAuthenticator;
  /**
   * Called when a non-member has proved that it knows a token, and requests to join. Returns a function to call once
   * the join request has been answered.
   */
  readonly onAuthenticated: (connection: Connection) => () => void;
}

type Serve = (stream: Stream, from: NodeId, connection: Connection) => Promise<void>;

export class ProtocolServer {
  readonly #options: ProtocolServerOptions;
  readonly #deps: ProtocolServerDependencies;
  readonly #authFailures: AuthFailureThrottle;
  readonly #budgets = new Map<NodeId, ByteBudget>();

  constructor(options: ProtocolServerOptions, dependencies: ProtocolServerDependencies) {
    this.#options = options;
    this.#deps = dependencies;
    this.#authFailures = new AuthFailureThrottle(dependencies);
  }

  async register(host: Pick<Libp2p, 'handle'>): Promise<void> {
    const { clock: timers, blobStore, handlers } = this.#deps;
    const member = (serve: Serve) => this.#membersOnly(serve);
    const anyone = (serve: Serve) => this.#public(serve);
    const protocols: [string, StreamHandler, StreamHandlerOptions][] = [
      [CONTROL_PROTOCOL, member((...opened) => this.#control(...opened)), STREAM_LIMITS.control],
      [INVOKE_PROTOCOL, member((...opened) => this.#invoke(serveInvocations, ...opened)), STREAM_LIMITS.link],
      [STREAM_PROTOCOL, member((...opened) => this.#invoke(serveStreams, ...opened)), STREAM_LIMITS.link],
      [LINK_PROTOCOL, member((...opened) => this.#link(...opened)), STREAM_LIMITS.link],
      [
        BLOB_PROTOCOL,
        member((stream, from) => serveBlob(stream, from, { blobStore, timers, gate: handlers.pushGate })),
        STREAM_LIMITS.blob,
      ],
      [
        HTTP_PROTOCOL,
        member(async (stream, from) => handlers.onHttp(from, new StreamDuplex(stream))),
        STREAM_LIMITS.http,
      ],
      [JOIN_PROTOCOL, anyone((...opened) => this.#join(...opened)), STREAM_LIMITS.join],
      [INSPECT_PROTOCOL, anyone((...opened) => this.#inspect(...opened)), STREAM_LIMITS.inspect],
      [
        REMOVAL_PROTOCOL,
        anyone((stream, from) =>
          serveRemoval(stream, (query) => handlers.onRemovalQuery(from, query), timers),
        ),
        STREAM_LIMITS.removal,
      ],
    ];
    for (const [protocol, handler, limits] of protocols) await host.handle(protocol, handler, limits);
  }

  #membersOnly(serve: Serve): StreamHandler {
    const { table, duplicates } = this.#deps;
    const open = this.#public(async (stream, from, connection) => {
      if (!(await duplicates.admits(connection))) throw new Error('duplicate peer id');
      await serve(stream, from, connection);
    });
    return (stream, connection) => {
      const from = connection.remotePeer.toString();
      if (!table.isMember(from)) return stream.abort(new Error('the peer is not a member'));
      table.recordActivity(from);
      return open(stream, connection);
    };
  }

  #public(serve: Serve): StreamHandler {
    return async (stream, connection) => {
      const from = connection.remotePeer.toString();
      try {
        await serve(stream, from, connection);
      } catch (error) {
        stream.abort(error instanceof Error ? error : new Error(String(error)));
        this.#deps.logger.debug({ peer: from, protocol: stream.protocol, error }, 'stream broke off');
      }
    };
  }

  #control(stream: Stream, from: NodeId, connection: Connection): Promise<void> {
    const { clock: timers, handlers, logger } = this.#deps;
    const onRequest = async (request: ControlRequest): Promise<ControlResponse> => {
      if (!this.#isAccepted(from, connection)) throw new Error('the peer is no longer a member');
      this.#deps.table.recordActivity(from);
      try {
        return await handlers.onControl(from, request);
      } catch (error) {
        // Log the cause here, because the caller sees only a refusal.
        logger.error({ peer: from, request: request.type, error }, 'handling a call failed');
        throw error;
      }
    };
    return serveControl(stream, { timers, onRequest, budget: this.#budgetOf(from) });
  }

  #invoke(
    serve: typeof serveInvocations,
    stream: Stream,
    from: NodeId,
    connection: Connection,
  ): Promise<void> {
    const { clock, handlers } = this.#deps;
    return serve(stream, {
      soon: (task) => clock.soon(task),
      budget: this.#budgetOf(from),
      onCall: (taskId, call) => {
        if (!this.#isAccepted(from, connection)) throw new Error('the peer is no longer a member');
        return handlers.onInvoke(taskId, call);
      },
    });
  }

  /** Returns the member's budget for incomplete requests. All connections of a member share one budget. */
  #budgetOf(id: NodeId): ByteBudget {
    const known = this.#budgets.get(id);
    if (known !== undefined) return known;
    for (const other of this.#budgets.keys()) {
      if (!this.#deps.table.isMember(other)) this.#budgets.delete(other);
    }
    const budget = new ByteBudget(UNFINISHED_BYTES);
    this.#budgets.set(id, budget);
    return budget;
  }

  /**
   * Whether to accept a message from this peer. This is checked for each message, because a stream stays open briefly
   * after its peer was removed or rejected as a duplicate.
   */
  #isAccepted(from: NodeId, connection: Connection): boolean {
    const { table, duplicates } = this.#deps;
    return table.isMember(from) && !duplicates.isBlocked(connection);
  }

  #link(stream: Stream, from: NodeId, connection: Connection): Promise<void> {
    const { table, handlers, links, heartbeats, logger, watch } = this.#deps;
    const deliver = (kind: string, handle: (payload: Uint8Array) => void) => (payload: Uint8Array) => {
      if (!this.#isAccepted(from, connection)) return;
      try {
        handle(payload);
      } catch (error) {
        logger.error({ peer: from, error }, `handling a ${kind} failed`);
      }
    };
    return serveLink(stream, {
      onFrame: deliver('consensus frame', (payload) => handlers.onRaftFrame(from, payload)),
      onHeartbeat: deliver('heartbeat', (payload) => heartbeats.receive(from, payload)),
      onPing: (token) => links.send(from, FrameKind.PONG, token),
      onPong: (token) => watch.ponged(from, token),
      onBytes() {
        table.recordActivity(from);
        watch.recordActivity(connection);
      },
    });
  }

  async #join(stream: Stream, peer: NodeId, connection: Connection): Promise<void> {
    const { clock: timers, authenticator, handlers, logger, onAuthenticated } = this.#deps;
    let end = (): void => {};
    const checkProof = (isCorrect: boolean) => {
      if (isCorrect) end = onAuthenticated(connection);
      return this.#checkProof(isCorrect, connection);
    };
    const onRequest = (request: JoinRequest, proof: ShownProof | null) => {
      logger.info({ peer, request: request.type }, 'join request proved');
      return handlers.onJoin(peer, request, proof);
    };
    try {
      const { self } = this.#options;
      const options = {
        self,
        peer,
        credential: authenticator.credential,
        lookUp: tokensOnly(authenticator, peer),
      };
      await serveJoin(stream, options, { timers, judge: checkProof, onRequest });
    } finally {
      end();
    }
  }

  #inspect(stream: Stream, peer: NodeId, connection: Connection): Promise<void> {
    const { clock: timers, handlers, table } = this.#deps;
    const checkProof = (isCorrect: boolean) => this.#checkProof(isCorrect, connection);
    const view = () => handlers.onInspect();
    const lookUp = (bearer: Bearer) => this.#inspector(bearer, peer);
    const options = { ...this.#options, lookUp, peer, peerIsMember: table.isMember(peer) };
    return serveInspection(stream, options, { timers, judge: checkProof, view });
  }

  /** Looks up an inspect client's credential: a join token, or the key of a member or of this node itself. */
  #inspector({ type, id }: Bearer, peer: NodeId): ReturnType<CredentialLookup> {
    const { table, authenticator } = this.#deps;
    if (type === 'token') return authenticator.known(id, peer);
    if (id !== this.#options.self && !table.isMember(id)) return null;
    const key = peerIdFromString(id).publicKey?.raw;
    return key === undefined ? null : { key, refusal: null };
  }

  /**
   * Returns null if the peer's proof of its credential is correct. For a wrong proof, returns the refusal after a
   * delay.
   */
  async #checkProof(isCorrect: boolean, connection: Connection): Promise<ProofRefusal | null> {
    const { gate } = this.#deps;
    const peer = connection.remotePeer.toString();
    if (isCorrect) {
      gate.liftLimits(peer);
      return null;
    }
    await this.#authFailures.record(peer, sourceOf(connection));
    return 'WRONG_TOKEN';
  }
}
