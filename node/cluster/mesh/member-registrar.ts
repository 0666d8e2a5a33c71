/**
 * Wraps libp2p's registrar so that gossipsub exchanges messages only with members.
 *
 * Nodes learn of a new member at different times, but gossipsub opens its single stream to a peer only once, when the
 * peer connects. A stream that arrives too early is therefore held, not refused, until the peer becomes a member or
 * its connection closes. `reopenStream` reopens a stream that was lost while the connection stayed open. Otherwise
 * gossip with that peer would never resume (libp2p/js-libp2p#3531).
 */
import type { GossipSubComponents } from '@chainsafe/libp2p-gossipsub';
import type { Connection, PeerId, Stream, StreamHandler, Topology } from '@libp2p/interface';

type Registrar = GossipSubComponents['registrar'];

export interface MemberRegistrarDependencies {
  readonly registrar: Registrar;
  /** Whether gossip from this peer is accepted. True for a member that has not been muted for flooding. */
  readonly acceptsGossip: (id: string) => boolean;
  /** Called with the number of gossip bytes received from an accepted peer. */
  readonly onBytes: (id: string, count: number) => void;
}

interface Waiting {
  readonly stream: Stream;
  readonly connection: Connection;
  readonly handler: StreamHandler;
}

export class MemberRegistrar implements Registrar {
  readonly #registrar: Registrar;
  readonly #acceptsGossip: (id: string) => boolean;
  readonly #onBytes: (id: string, count: number) => void;
  readonly #topologies = new Map<string, Topology>();
  readonly #waiting = new Map<string, Waiting>();
  /** The inbound streams that gossipsub is reading, by peer. */
  readonly #heard = new Map<string, Set<Stream>>();

  constructor(dependencies: MemberRegistrarDependencies) {
    this.#registrar = dependencies.registrar;
    this.#acceptsGossip = dependencies.acceptsGossip;
    this.#onBytes = dependencies.onBytes;
  }

  handle: Registrar['handle'] = (protocol, handler, options) => {
    const gated: StreamHandler = (stream, connection) => {
      const id = connection.remotePeer.toString();
      if (this.#acceptsGossip(id)) return this.#deliver({ stream, connection, handler });
      this.#park(id, { stream, connection, handler });
    };
    return this.#registrar.handle(protocol, gated, options);
  };

  register: Registrar['register'] = async (protocol, topology, options) => {
    const gated: Topology = {
      ...topology,
      onConnect: (peer, connection) => {
        if (this.#acceptsGossip(peer.toString())) return topology.onConnect?.(peer, connection);
      },
      onDisconnect: (peer) => topology.onDisconnect?.(peer),
    };
    const id = await this.#registrar.register(protocol, gated, options);
    this.#topologies.set(id, topology);
    return id;
  };

  unregister: Registrar['unregister'] = (id) => {
    this.#topologies.delete(id);
    this.#registrar.unregister(id);
  };

  /** Starts gossip with a new member, and hands gossipsub the stream that the peer opened earlier, if any. */
  admit(connection: Connection): void {
    const id = connection.remotePeer.toString();
    const waiting = this.#waiting.get(id);
    this.#waiting.delete(id);
    this.reopenStream(connection);
    if (waiting?.stream.status === 'open') void this.#deliver(waiting);
  }

  /** Makes gossipsub open a stream on `connection`, unless gossipsub already has a stream to that peer. */
  reopenStream(connection: Connection): void {
    if (!this.#acceptsGossip(connection.remotePeer.toString())) return;
    for (const topology of this.#first()) void topology.onConnect?.(connection.remotePeer, connection);
  }

  /** Stops all gossip with the peer. */
  disconnect(peer: PeerId): void {
    this.#waiting.delete(peer.toString());
    for (const topology of this.#first()) void topology.onDisconnect?.(peer);
    // Abort the inbound streams, because gossipsub closes only its outbound stream and would continue to read.
    for (const stream of this.#heard.get(peer.toString()) ?? [])
      stream.abort(new Error('the peer is no longer accepted'));
  }

  unhandle: Registrar['unhandle'] = (protocol, options) => this.#registrar.unhandle(protocol, options);
  getProtocols: Registrar['getProtocols'] = () => this.#registrar.getProtocols();
  getHandler: Registrar['getHandler'] = (protocol) => this.#registrar.getHandler(protocol);
  getTopologies: Registrar['getTopologies'] = (protocol) => this.#registrar.getTopologies(protocol);
  getMiddleware: Registrar['getMiddleware'] = (protocol) => this.#registrar.getMiddleware(protocol);

  get use(): Registrar['use'] {
    return this.#registrar.use.bind(this.#registrar);
  }

  get unuse(): Registrar['unuse'] {
    return this.#registrar.unuse.bind(this.#registrar);
  }

  #deliver({ stream, connection, handler }: Waiting): void | Promise<void> {
    const id = connection.remotePeer.toString();
    const streams = this.#heard.get(id) ?? new Set();
    this.#heard.set(id, streams.add(stream));
    stream.addEventListener('close', () => {
      streams.delete(stream);
      if (streams.size === 0 && this.#heard.get(id) === streams) this.#heard.delete(id);
    });
    const handled = handler(stream, connection);
    // Add the byte counter after gossipsub has added its listener, because buffered data goes to the first listener.
    setImmediate(() => stream.addEventListener('message', ({ data }) => this.#onBytes(id, data.byteLength)));
    return handled;
  }

  /** Yields gossipsub's first topology. Gossipsub registers one per protocol version, and all behave the same. */
  *#first(): Generator<Topology> {
    const first = this.#topologies.values().next();
    if (first.done !== true) yield first.value;
  }

  #park(id: string, waiting: Waiting): void {
    this.#waiting.get(id)?.stream.abort(new Error('replaced by a newer stream'));
    this.#waiting.set(id, waiting);
    waiting.stream.addEventListener('close', () => {
      if (this.#waiting.get(id) === waiting) this.#waiting.delete(id);
    });
  }
}
