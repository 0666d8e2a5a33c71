/**
 * A hostile libp2p peer that sends what no daemon would. It is either unauthenticated, or uses the stolen key of a
 * daemon that joined with a valid token.
 */
import { join } from 'node:path';
import { type GossipSub, gossipsub } from '@chainsafe/libp2p-gossipsub';
import { noise } from '@chainsafe/libp2p-noise';
import { yamux } from '@chainsafe/libp2p-yamux';
import { generateKeyPair } from '@libp2p/crypto/keys';
import { identify } from '@libp2p/identify';
import type { Connection, Libp2p, PrivateKey, Stream } from '@libp2p/interface';
import { tcp } from '@libp2p/tcp';
import { multiaddr } from '@multiformats/multiaddr';
import { encode as encodeCbor } from 'cborg';
import { createLibp2p } from 'libp2p';
import { loadKey } from '../../../node/cluster/mesh/key-file.ts';
import { CONTROL_PROTOCOL, MAX_FRAME_BYTES } from '../../../protocols/control/index.ts';
import { decodeAny } from '../../../protocols/wire/codec.ts';
import { StreamReader } from '../../../protocols/wire/reader.ts';
import { writeFrame } from '../../../protocols/wire/writer.ts';
import type { DaemonProcess, TestCluster } from '../../support/daemon-process.ts';
import { HANG_MS } from '../../support/eventually.ts';

/** Bounds the wait for a stream to close, because some are left open on purpose. */
const CLOSE_TIMEOUT_MS = 2_000;

/** The response, or null if the stream was reset. */
export type Reply = { readonly type: string; readonly code?: string } | null;

export class HostilePeer implements AsyncDisposable {
  readonly host: Libp2p<{ gossip: GossipSub; identify: unknown }>;

  private constructor(host: Libp2p<{ gossip: GossipSub; identify: unknown }>) {
    this.host = host;
  }

  static async stranger(): Promise<HostilePeer> {
    return HostilePeer.#with(await generateKeyPair('Ed25519'));
  }

  /** Joins a real daemon, kills it, and takes over its key. */
  static async member(cluster: TestCluster): Promise<HostilePeer> {
    const daemon = await cluster.join();
    await daemon.kill('SIGKILL');
    return HostilePeer.#with(await loadKey(join(daemon.dataDir, 'peer-key')));
  }

  static async #with(privateKey: PrivateKey): Promise<HostilePeer> {
    const host = await createLibp2p<{ gossip: GossipSub; identify: unknown }>({
      privateKey,
      addresses: { listen: [] },
      transports: [tcp()],
      connectionEncrypters: [noise()],
      streamMuxers: [yamux({ maxInboundStreams: 4096, maxOutboundStreams: 4096, maxEarlyStreams: 4096 })],
      // On a loaded machine, a handshake can exceed the usual three seconds.
      connectionManager: { reconnectRetries: 0, addressDialTimeout: HANG_MS, dialTimeout: HANG_MS },
      services: {
        identify: identify(),
        gossip: gossipsub({ allowPublishToZeroTopicPeers: true, floodPublish: true }),
      },
    });
    return new HostilePeer(host);
  }

  get id(): string {
    return this.host.peerId.toString();
  }

  /** Always opens a new connection. */
  dial(node: DaemonProcess): Promise<Connection> {
    return this.host.dial(multiaddr(node.mesh), { force: true });
  }

  async open(connection: Connection, protocol: string): Promise<Stream> {
    return connection.newStream(protocol, { signal: AbortSignal.timeout(10_000), maxOutboundStreams: 4096 });
  }

  /**
   * Sends raw bytes and half-closes the stream. Resolves when the peer responds or closes, or after a short timeout.
   */
  async send(connection: Connection, protocol: string, bytes: Uint8Array): Promise<void> {
    const stream = await this.open(connection, protocol).catch(() => null);
    if (stream === null) return;
    const over = new Promise<void>((resolve) => {
      setTimeout(resolve, CLOSE_TIMEOUT_MS).unref();
      stream.addEventListener('close', () => resolve());
      stream.addEventListener('remoteCloseWrite', () => resolve());
      stream.addEventListener('message', () => resolve());
    });
    try {
      stream.send(bytes);
      await stream.close({ signal: AbortSignal.timeout(CLOSE_TIMEOUT_MS) });
      if (stream.status === 'open' || stream.status === 'closing') await over;
    } catch {
      // The peer has reset the stream.
    }
    if (stream.status === 'open') stream.abort(new Error('that was all'));
  }

  /** Sends one message, which may be invalid, and returns the response. */
  async ask(connection: Connection, protocol: string, message: unknown): Promise<Reply> {
    try {
      const stream = await this.open(connection, protocol);
      const reader = new StreamReader(stream);
      await writeFrame(stream, encodeCbor(message));
      return decodeAny(await reader.expectFrame(MAX_FRAME_BYTES)) as Reply;
    } catch {
      return null;
    }
  }

  call(connection: Connection, request: unknown): Promise<Reply> {
    return this.ask(connection, CONTROL_PROTOCOL, request);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const connection of this.host.getConnections()) connection.abort(new Error('gone'));
    await this.host.stop();
  }
}
