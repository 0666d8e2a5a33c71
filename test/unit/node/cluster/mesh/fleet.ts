/** Several meshes in one process, connected over loopback TCP, with handlers that record their calls. */

import { createHash } from 'node:crypto';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Duplex } from 'node:stream';
import { Readable } from 'node:stream';
import type { Clock } from '../../../../../node/base/lib/ports.ts';
import { systemClock, systemRandom } from '../../../../../node/base/os/adapters.ts';
import { type Libp2pMesh, openMesh } from '../../../../../node/cluster/mesh/libp2p-mesh.ts';
import type { MeshAuthenticator, MeshHandlers, MeshOptions } from '../../../../../node/cluster/mesh/types.ts';
import type { BlobTransferStore, PushGate } from '../../../../../protocols/blob/index.ts';
import { joinCredential, joinKey } from '../../../../../protocols/proof/token-keys.ts';
import type { CapacityNotice, ClusterDigest } from '../../../../../protocols/schema/capacity.ts';
import type { KnownPeer } from '../../../../../protocols/schema/member.ts';
import type {
  ControlRequest,
  ControlResponse,
  JoinRequest,
  JoinResponse,
  ShownProof,
} from '../../../../../protocols/schema/messages.ts';
import type { Inspection } from '../../../../../protocols/schema/views.ts';
import { domainOf, noticeOf, shareOf } from '../../../../support/builders/entities.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';

export const TOKEN = 'the join token of a fleet';

/** The `MeshAuthenticator` of a node that has one token and accepts only that token. */
export function authenticatorOf(token: string): MeshAuthenticator {
  const credential = joinCredential(token);
  const known = { key: joinKey(token), refusal: null };
  return { credential, known: (id) => (id === credential.bearer.id ? known : null) };
}

/** An in-memory blob store that verifies content like the real one. */
export class MemoryBlobStore implements BlobTransferStore {
  readonly blobs = new Map<string, Uint8Array>();

  add(bytes: Uint8Array): string {
    const sha256 = createHash('sha256').update(bytes).digest('hex');
    this.blobs.set(sha256, bytes);
    return sha256;
  }

  async has(sha256: string) {
    return this.blobs.has(sha256);
  }

  async open(sha256: string) {
    const bytes = this.blobs.get(sha256);
    if (bytes === undefined) return null;
    const step = 64 * 1024;
    const pieces = function* () {
      for (let at = 0; at < bytes.length; at += step) yield bytes.subarray(at, at + step);
    };
    return { size: bytes.length, content: Readable.from(pieces(), { objectMode: false }) };
  }

  async put(sha256: string, size: number, content: AsyncIterable<Uint8Array>) {
    const chunks: Uint8Array[] = [];
    for await (const chunk of content) chunks.push(chunk);
    const bytes = Buffer.concat(chunks);
    const actual = createHash('sha256').update(bytes).digest('hex');
    if (actual !== sha256 || bytes.length !== size) {
      return { ok: false, error: { code: 'MISMATCH', message: 'the bytes are others' } } as const;
    }
    this.blobs.set(sha256, bytes);
    return { ok: true, value: undefined } as const;
  }
}

/** Handlers that record their calls. A test can replace their responses. */
export class Recorder implements MeshHandlers {
  onInvoke: MeshHandlers['onInvoke'] = async (_taskId, { event }) => ({
    type: 'value',
    value: event,
    durationMs: 0,
  });
  /** Accepts every push. */
  pushGate: PushGate = { refuse: async () => null, settle: () => {} };
  readonly frames: { from: string; frame: Uint8Array }[] = [];
  readonly notices: CapacityNotice[] = [];
  readonly digests: ClusterDigest[] = [];
  readonly changes: { id: string; connected: boolean }[] = [];
  readonly joins: { from: string; request: JoinRequest }[] = [];
  readonly proofs: (ShownProof | null)[] = [];
  control: (from: string, request: ControlRequest) => Promise<ControlResponse> = async () => ({ type: 'ok' });
  http: (from: string, stream: Duplex) => void = (_from, stream) => stream.destroy();
  joining: (from: string, request: JoinRequest) => Promise<JoinResponse> = async () => ({
    type: 'refused',
    code: 'NO',
    message: 'no test answer',
  });
  frame: (from: string, frame: Uint8Array) => void = (from, frame) => this.frames.push({ from, frame });
  readonly #waiting: { test: () => boolean; resolve: () => void }[] = [];

  onRaftFrame(from: string, frame: Uint8Array) {
    this.frame(from, frame);
    this.#check();
  }
  onControl(from: string, request: ControlRequest) {
    return this.control(from, request);
  }
  onHttp(from: string, stream: Duplex) {
    this.http(from, stream);
  }
  onCapacity(notice: CapacityNotice) {
    this.notices.push(notice);
    this.#check();
    return true;
  }
  onDigest(digest: ClusterDigest) {
    this.digests.push(digest);
    this.#check();
    return true;
  }
  onJoin(from: string, request: JoinRequest, proof: ShownProof | null) {
    this.joins.push({ from, request });
    this.proofs.push(proof);
    return this.joining(from, request);
  }
  async onRemovalQuery() {
    return false;
  }
  onInspect() {
    return INSPECTION;
  }
  onDuplicate() {}
  onPeerChange(id: string, connected: boolean) {
    this.changes.push({ id, connected });
    this.#check();
  }

  /** Resolves when `test` returns true. `test` is called again after each recorded event. */
  until(test: () => boolean): Promise<void> {
    if (test()) return Promise.resolve();
    return new Promise((resolve) => this.#waiting.push({ test, resolve }));
  }

  isConnected(id: string): boolean {
    return this.changes.findLast((change) => change.id === id)?.connected ?? false;
  }

  #check() {
    for (const waiting of [...this.#waiting]) {
      if (!waiting.test()) continue;
      this.#waiting.splice(this.#waiting.indexOf(waiting), 1);
      waiting.resolve();
    }
  }
}

export interface Node {
  readonly mesh: Libp2pMesh;
  readonly recorder: Recorder;
  readonly blobStore: MemoryBlobStore;
  readonly keyFile: string;
}

export interface FleetNodeOptions extends Partial<MeshOptions> {
  readonly clock?: Clock;
  readonly token?: string;
  readonly door?: MeshAuthenticator;
}

export class Fleet implements AsyncDisposable {
  readonly #directory: string;
  readonly nodes: Node[] = [];

  private constructor(directory: string) {
    this.#directory = directory;
  }

  static async of(count: number, options: FleetNodeOptions = {}): Promise<Fleet> {
    const fleet = new Fleet(await mkdtemp(join(tmpdir(), 'fsched-mesh-')));
    for (let index = 0; index < count; index += 1) await fleet.add(options);
    return fleet;
  }

  /** Two nodes that have formed a cluster. */
  static async pair(): Promise<Fleet & { readonly a: Node; readonly b: Node }> {
    const fleet = await Fleet.of(2);
    await fleet.form();
    return Object.assign(fleet, { a: fleet.at(0), b: fleet.at(1) });
  }

  async add(options: FleetNodeOptions = {}): Promise<Node> {
    const { clock = systemClock, token = TOKEN, door = authenticatorOf(token), ...rest } = options;
    const keyFile = rest.keyFile ?? join(this.#directory, `key-${this.nodes.length}`);
    const blobStore = new MemoryBlobStore();
    const mesh = await openMesh(
      { listen: ['/ip4/127.0.0.1/tcp/0'], ...rest, keyFile },
      { clock, random: systemRandom, logger: silentLogger, blobStore, authenticator: door },
    );
    const recorder = new Recorder();
    const node = { mesh, recorder, blobStore, keyFile };
    this.nodes.push(node);
    await mesh.start(recorder);
    return node;
  }

  /** The node at `index`. Throws if there is none. */
  at(index: number): Node {
    const node = this.nodes[index];
    if (node === undefined) throw new Error(`the fleet has no node ${index}`);
    return node;
  }

  known(nodes: readonly Node[] = this.nodes): KnownPeer[] {
    return nodes.map(({ mesh }) => ({ id: mesh.id, addresses: mesh.addresses() }));
  }

  /** Forms a cluster from the nodes and waits until all pairs are connected. */
  async form(nodes: readonly Node[] = this.nodes, clusterId = 'test'): Promise<void> {
    const known = this.known(nodes);
    for (const { mesh } of nodes) mesh.setCluster(clusterId, known);
    for (const { mesh, recorder } of nodes) {
      const others = known.filter(({ id }) => id !== mesh.id);
      await recorder.until(() => others.every(({ id }) => recorder.isConnected(id)));
    }
  }

  async [Symbol.asyncDispose]() {
    await Promise.all(this.nodes.map(({ mesh }) => mesh.stop()));
    await rm(this.#directory, { recursive: true, force: true });
  }
}

/** HOST:PORT of a node. */
export function hostPort(node: Node): string {
  const [, , host, , port] = (node.mesh.addresses()[0] ?? '').split('/');
  return `${host}:${port}`;
}

export function notice(node: string, sequence: number): CapacityNotice {
  return noticeOf(node, {
    name: 'a',
    version: '0.1.0',
    sequence,
    cpuModel: 'x',
    profilers: ['wallclock'],
    modelVersion: 3,
    memoryBytes: 3,
    freeMemoryBytes: 2,
    load1: 0.5,
    domains: [domainOf({ ways: 12, freeWays: 7, wayBytes: 1024 })],
    runs: [shareOf({ runId: 'r', ways: 5 })],
  });
}

const { sequence: _, ...capacity } = notice('n', 1);

/** The response of every fleet node to an inspect request. */
export const INSPECTION: Inspection = {
  node: { id: 'n', name: 'of a test', version: '0', mesh: [], rest: '' },
  cluster: {
    clusterId: null,
    consensus: {
      id: 'n',
      role: 'follower',
      term: 0,
      leader: null,
      ready: false,
      commitIndex: 0,
      appliedIndex: 0,
      lastIndex: 0,
      configuration: { voters: [], learners: [] },
    },
    members: [],
    versions: { members: 0, tasks: 0, profiles: 0, runs: 0, models: 0, observations: 0 },
    queued: 0,
    running: 0,
    health: { state: 'degraded', reasons: ['there is no master'] },
  },
  peers: [],
  capacity,
  held: [],
  digest: null,
  model: {
    name: 'm',
    version: null,
    sha256: null,
    description: 'none',
    current: 0,
    trouble: null,
  },
  tables: {
    versions: { members: 0, tasks: 0, profiles: 0, runs: 0, models: 0, observations: 0 },
    fingerprint: '0',
  },
};
