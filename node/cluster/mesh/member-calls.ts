/** Outgoing requests to another member or to this node itself: RPCs, byte streams and blob transfers. */

import { duplexPair } from 'node:stream';
import type { Connection, Stream } from '@libp2p/interface';
import { type BlobClientDependencies, fetchBlob, pushBlob } from '../../../protocols/blob/client.ts';
import { BLOB_PROTOCOL, type BlobOutcome, type BlobTransferStore } from '../../../protocols/blob/index.ts';
import { StreamDuplex } from '../../../protocols/http/duplex.ts';
import { HTTP_PROTOCOL } from '../../../protocols/http/index.ts';
import { queryRemoval, REMOVAL_PROTOCOL } from '../../../protocols/removal/index.ts';
import { isValid } from '../../../protocols/schema/check.ts';
import { Sha256 } from '../../../protocols/schema/fields.ts';
import type { ControlRequest, ControlResponse } from '../../../protocols/schema/messages.ts';
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import type { Clock, Logger } from '../../base/lib/ports.ts';
import type { NodeId } from '../consensus/types.ts';
import { ControlCalls } from './control-calls.ts';
import { asMeshFailure } from './failures.ts';
import { InvokeLinks } from './invoke-links.ts';
import { STREAM_LIMITS } from './libp2p-settings.ts';
import { type OpenOptions, openStream } from './open-stream.ts';
import type { Mesh, MeshFailure, MeshHandlers } from './types.ts';

export const STOPPED: MeshFailure = { code: 'STOPPED', message: 'the mesh is not running' };

export interface MemberCallsDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly blobStore: BlobTransferStore;
  /** Returns an open connection to a member, or null. */
  readonly connection: (id: NodeId) => Connection | null;
  /** This node's own handlers, or null while the mesh is not running. */
  readonly handlers: () => MeshHandlers | null;
}

type BlobTransfer = (stream: Stream, dependencies: BlobClientDependencies) => Promise<BlobOutcome>;

export class MemberCalls {
  readonly #self: NodeId;
  readonly #deps: MemberCallsDependencies;
  readonly #invocations: InvokeLinks;
  readonly #control: ControlCalls;

  constructor(options: { readonly self: NodeId }, dependencies: MemberCallsDependencies) {
    this.#self = options.self;
    this.#deps = dependencies;
    this.#invocations = new InvokeLinks(dependencies);
    this.#control = new ControlCalls(dependencies);
  }

  readonly call: Mesh['call'] = (to, request, options = {}) => {
    if (to === this.#self) return this.#callSelf(request);
    return this.#withConnection(to, async (connection) =>
      succeed(await this.#control.call(connection, request, options)),
    );
  };

  readonly invoke: Mesh['invoke'] = (to, taskId, call) =>
    this.#invocations.call(this.#deps.connection(to), taskId, call);

  readonly queryRemoval: Mesh['queryRemoval'] = async (to, query) => {
    const verdict = await this.#withStream(to, REMOVAL_PROTOCOL, STREAM_LIMITS.removal, async (stream) =>
      succeed(await queryRemoval(stream, query, this.#deps.clock)),
    );
    return verdict.ok && verdict.value;
  };

  readonly openHttp: Mesh['openHttp'] = async (to) => {
    if (to !== this.#self) {
      return this.#withStream(to, HTTP_PROTOCOL, STREAM_LIMITS.http, async (stream) =>
        succeed(new StreamDuplex(stream)),
      );
    }
    const handlers = this.#deps.handlers();
    if (handlers === null) return fail(STOPPED);
    const [near, far] = duplexPair();
    handlers.onHttp(this.#self, far);
    return succeed(near);
  };

  readonly pushBlob: Mesh['pushBlob'] = (to, sha256) =>
    this.#transfer(to, sha256, (stream, dependencies) => pushBlob(stream, sha256, dependencies));

  readonly fetchBlob: Mesh['fetchBlob'] = (from, sha256, maxBytes) =>
    this.#transfer(from, sha256, (stream, dependencies) =>
      fetchBlob(stream, { sha256, maxBytes }, dependencies),
    );

  async #callSelf(request: ControlRequest): Promise<Outcome<ControlResponse, MeshFailure>> {
    const handlers = this.#deps.handlers();
    if (handlers === null) return fail(STOPPED);
    try {
      return succeed(await handlers.onControl(this.#self, request));
    } catch (cause) {
      this.#deps.logger.error({ request: request.type, error: cause }, 'handling a call failed');
      return fail({ code: 'REFUSED', message: 'this node failed to handle the call' });
    }
  }

  async #transfer(peer: NodeId, sha256: string, transfer: BlobTransfer): Promise<Outcome<void, MeshFailure>> {
    const { clock, blobStore } = this.#deps;
    if (peer !== this.#self) {
      if (!isValid(Sha256, sha256))
        return fail({ code: 'PROTOCOL', message: `"${sha256}" is not a SHA-256` });
      return this.#withStream(peer, BLOB_PROTOCOL, STREAM_LIMITS.blob, async (stream) =>
        blobOutcome(await transfer(stream, { blobStore, timers: clock })),
      );
    }
    if (this.#deps.handlers() === null) return fail(STOPPED);
    if (await blobStore.has(sha256)) return succeed(undefined);
    return fail({ code: 'REFUSED', message: `this node doesn't hold the blob ${sha256}` });
  }

  #withStream<T>(
    to: NodeId,
    protocol: string,
    options: Omit<OpenOptions, 'clock'>,
    exchange: (stream: Stream) => Promise<Outcome<T, MeshFailure>>,
  ): Promise<Outcome<T, MeshFailure>> {
    const { clock } = this.#deps;
    return this.#withConnection(to, async (connection) =>
      exchange(await openStream(connection, protocol, { ...options, clock })),
    );
  }

  async #withConnection<T>(
    to: NodeId,
    exchange: (connection: Connection) => Promise<Outcome<T, MeshFailure>>,
  ): Promise<Outcome<T, MeshFailure>> {
    const { connection: find, handlers } = this.#deps;
    if (handlers() === null) return fail(STOPPED);
    const connection = find(to);
    if (connection === null) return fail({ code: 'UNREACHABLE', message: `${to} is not connected` });
    try {
      return await exchange(connection);
    } catch (cause) {
      return fail(asMeshFailure(cause));
    }
  }
}

function blobOutcome(outcome: BlobOutcome): Outcome<void, MeshFailure> {
  if (outcome.ok) return succeed(undefined);
  const { code, message } = outcome.error;
  if (code === 'MISSING') return fail({ code: 'REFUSED', message, isMissing: true });
  return fail({ code: code === 'MISMATCH' ? 'PROTOCOL' : 'REFUSED', message });
}
