/**
 * A mesh without libp2p. The product's protocols run on simulated streams, and gossip reaches every member to which
 * there is a path. So each message is encoded and decoded as between real nodes.
 */
import type { Connection, Libp2p, StreamHandler } from '@libp2p/interface';
import { peerIdFromString } from '@libp2p/peer-id';
import { multiaddr } from '@multiformats/multiaddr';
import { Heartbeats } from '../../../../node/cluster/mesh/heartbeats.ts';
import type { Libp2pMeshDependencies } from '../../../../node/cluster/mesh/libp2p-mesh.ts';
import { MemberCalls } from '../../../../node/cluster/mesh/member-calls.ts';
import { ProtocolServer } from '../../../../node/cluster/mesh/protocol-server.ts';
import type { Mesh, MeshHandlers } from '../../../../node/cluster/mesh/types.ts';
import { joinThrough } from '../../../../node/cluster/mesh/unauthenticated-requests.ts';
import { streamOf } from '../../../../protocols/call-link/socket-stream.ts';
import { MAX_MESSAGE_BYTES } from '../../../../protocols/gossip/index.ts';
import { MAX_PAYLOAD_BYTES } from '../../../../protocols/link/index.ts';
import { CapacityNotice, ClusterDigest } from '../../../../protocols/schema/capacity.ts';
import type { KnownPeer } from '../../../../protocols/schema/member.ts';
import { decode, encode } from '../../../../protocols/wire/codec.ts';
import type { MemorySocket } from '../runtime/sockets.ts';
import type { Endpoint, Network } from './network.ts';

export const MESH_PORT = 8300;

export interface MeshPlace {
  readonly endpoint: Endpoint;
  readonly network: Network;
  /** The running meshes of the simulation, by the addresses of their machines. */
  readonly meshes: Map<string, SimulatedMesh>;
}

interface Link {
  readonly far: SimulatedMesh;
  readonly connection: Connection;
  readonly sockets: Set<MemorySocket>;
}

const ALWAYS = (): boolean => true;
const NOTHING = (): void => undefined;

function within(bytes: Uint8Array, limit: number): Uint8Array {
  if (bytes.length > limit)
    throw new Error(`a message of ${bytes.length} bytes is over the limit of ${limit}`);
  return bytes;
}

export class SimulatedMesh implements Mesh {
  readonly id: string;
  readonly #place: MeshPlace;
  readonly #deps: Libp2pMeshDependencies;
  readonly #calls: MemberCalls;
  readonly #protocols = new Map<string, StreamHandler>();
  readonly #links = new Map<string, Link>();
  #members: readonly KnownPeer[] = [];
  #clusterId: string | null = null;
  #handlers: MeshHandlers | null = null;
  #heartbeats: Heartbeats | null = null;
  #unwatch = NOTHING;

  constructor(id: string, place: MeshPlace, dependencies: Libp2pMeshDependencies) {
    this.id = id;
    this.#place = place;
    this.#deps = dependencies;
    const connection = (to: string) => this.#links.get(to)?.connection ?? null;
    this.#calls = new MemberCalls(
      { self: id },
      { ...dependencies, connection, handlers: () => this.#handlers },
    );
  }

  call: Mesh['call'] = (...words) => this.#calls.call(...words);
  invoke: Mesh['invoke'] = (...words) => this.#calls.invoke(...words);
  queryRemoval: Mesh['queryRemoval'] = (...words) => this.#calls.queryRemoval(...words);
  openHttp: Mesh['openHttp'] = (...words) => this.#calls.openHttp(...words);
  pushBlob: Mesh['pushBlob'] = (...words) => this.#calls.pushBlob(...words);
  fetchBlob: Mesh['fetchBlob'] = (...words) => this.#calls.fetchBlob(...words);
  addresses = () => [`/ip4/${this.#place.endpoint.address}/tcp/${MESH_PORT}`];
  duplicatePeers = () => [];
  findDuplicate = async () => null;
  neighbours = () => [];
  reach = async (target: string) => this.#find(target) !== undefined;

  async start(handlers: MeshHandlers): Promise<void> {
    const { endpoint, network, meshes } = this.#place;
    const table = { members: () => this.#members, isMember: this.#isMember, recordActivity: NOTHING };
    const send = (to: string, _kind: number, bytes: Uint8Array): boolean =>
      this.#send(to, bytes, (far) => far.#heartbeats?.receive(this.id, bytes));
    const parts = { ...this.#deps, handlers, table, links: { send } };
    const guard = { mayAccept: ALWAYS, mayPublish: ALWAYS, mayLog: ALWAYS };
    this.#heartbeats = new Heartbeats({ ...parts, guard });
    await new ProtocolServer(
      { self: this.id },
      {
        ...parts,
        heartbeats: this.#heartbeats,
        gate: { liftLimits: NOTHING },
        watch: { ponged: NOTHING, recordActivity: NOTHING },
        duplicates: { admits: async () => true, isBlocked: () => false },
        onAuthenticated: () => NOTHING,
      },
    ).register({ handle: async (protocol, handler) => void this.#protocols.set(String(protocol), handler) });
    this.#handlers = handlers;
    meshes.set(endpoint.address, this);
    this.#unwatch = network.changed.on(() => endpoint.clock.run(this.#review));
  }

  /** Also the end of a crashed process, whose kernel closes its connections. */
  async stop(): Promise<void> {
    const { endpoint, network, meshes } = this.#place;
    if (this.#handlers === null) return;
    this.#handlers = null;
    this.#unwatch();
    meshes.delete(endpoint.address);
    network.announce();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  peers(): ReturnType<Mesh['peers']> {
    return this.#members.map(({ id, addresses }) => {
      const [remoteAddress = null] = this.#links.get(id)?.far.addresses() ?? [];
      const unknown = { rttMs: null, lastHeardAtMs: null, redial: null };
      return { id, addresses, remoteAddress, connected: remoteAddress !== null, ...unknown };
    });
  }

  setCluster(clusterId: string | null, members: readonly KnownPeer[]): void {
    this.#clusterId = clusterId;
    this.#members = members.filter(({ id }) => id !== this.id);
    this.#place.network.announce();
  }

  sendRaftFrame(to: string, frame: Uint8Array): void {
    this.#send(to, frame, (far) => far.#handlers?.onRaftFrame(this.id, frame));
  }

  sendHeartbeat: Mesh['sendHeartbeat'] = (readStatus) => this.#heartbeats?.send(readStatus) ?? false;

  publishCapacity(notice: CapacityNotice): void {
    const bytes = within(encode(CapacityNotice, notice), MAX_MESSAGE_BYTES);
    this.#gossip((handlers) => handlers.onCapacity(decode(CapacityNotice, bytes)));
  }

  publishDigest(digest: ClusterDigest): void {
    const bytes = within(encode(ClusterDigest, digest), MAX_MESSAGE_BYTES);
    this.#gossip((handlers) => handlers.onDigest(decode(ClusterDigest, bytes)));
  }

  join: Mesh['join'] = (target, request) => {
    const dial = async (): Promise<Connection> => {
      const far = this.#find(target);
      if (far === undefined) throw Object.assign(new Error('connect ECONNREFUSED'), { code: 'ECONNREFUSED' });
      return this.#linkTo(far).connection;
    };
    const host = { dial, peerId: peerIdFromString(this.id) } as unknown as Libp2p;
    return joinThrough(target, request, this.#deps.authenticator, { ...this.#deps, host, rules: null });
  };

  readonly #isMember = (id: string): boolean => this.#members.some((member) => member.id === id);

  #find(target: string): SimulatedMesh | undefined {
    const { endpoint, network, meshes } = this.#place;
    const far = meshes.get(/\d+\.\d+\.\d+\.\d+/.exec(target)?.[0] ?? '');
    return far && network.connects(endpoint, far.#place.endpoint) ? far : undefined;
  }

  readonly #review = (): void => {
    const { endpoint, network, meshes } = this.#place;
    const mayLink = (far: SimulatedMesh, isOpen: boolean): boolean =>
      far.#handlers !== null &&
      this.#isMember(far.id) &&
      network.connects(endpoint, far.#place.endpoint, isOpen);
    for (const [id, { far, sockets }] of this.#links) {
      if (mayLink(far, true)) continue;
      this.#links.delete(id);
      for (const socket of sockets) socket.resetAndDestroy();
      this.#handlers?.onPeerChange(id, false);
    }
    for (const far of meshes.values()) {
      if (this.#links.has(far.id) || !mayLink(far, false)) continue;
      this.#links.set(far.id, this.#linkTo(far));
      this.#handlers?.onPeerChange(far.id, true);
    }
  };

  #linkTo(far: SimulatedMesh): Link {
    const { endpoint, network } = this.#place;
    const sockets = new Set<MemorySocket>();
    const streamIn = (own: Set<MemorySocket> | undefined, socket: MemorySocket) => {
      own?.add(socket.once('close', () => own.delete(socket)));
      return streamOf(Object.assign(socket, { allowHalfOpen: true }));
    };
    const newStream = async (protocol: string) => {
      const [near, other] = network.connect(endpoint, far.#place.endpoint);
      far.#place.endpoint.clock.run(() => {
        const back = far.#links.get(this.id) ?? far.#linkTo(this);
        void far.#protocols.get(protocol)?.(streamIn(back.sockets, other), back.connection);
      });
      return streamIn(sockets, near);
    };
    const ends = { remotePeer: peerIdFromString(far.id), remoteAddr: multiaddr(far.addresses()[0]) };
    return { far, sockets, connection: { ...ends, status: 'open', newStream } as unknown as Connection };
  }

  #send(to: string, bytes: Uint8Array, deliver: (far: SimulatedMesh) => void): boolean {
    const { endpoint, network } = this.#place;
    const far = this.#links.get(to)?.far;
    within(bytes, MAX_PAYLOAD_BYTES);
    if (far) network.send(endpoint, far.#place.endpoint, () => far.#isMember(this.id) && deliver(far));
    return far !== undefined;
  }

  #gossip(deliver: (handlers: MeshHandlers) => void): void {
    const { network } = this.#place;
    const reached = new Set<SimulatedMesh>([this]);
    for (const relay of reached)
      for (const { far } of relay.#links.values()) {
        const [from, to] = [relay, far].map((mesh) => mesh.#place.endpoint) as [Endpoint, Endpoint];
        if (reached.has(far) || far.#clusterId !== this.#clusterId || !network.connects(from, to)) continue;
        reached.add(far);
        network.send(from, to, () => far.#handlers && far.#isMember(this.id) && deliver(far.#handlers));
      }
  }
}
