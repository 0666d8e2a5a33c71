/**
 * A local three-node etcd cluster from Debian's `etcd-server`, the baseline for the consensus benchmark. Like etcd's
 * own clients, this client uses gRPC on one connection. A message is a five-byte header followed by protobuf.
 */
import { once } from 'node:events';
import { type ClientHttp2Session, connect } from 'node:http2';
import { join } from 'node:path';
import { eventually } from '../support/eventually.ts';
import { ownPort } from '../support/own-port.ts';
import { startServer, temporaryDirectory } from './processes.ts';

const PROGRAM = '/usr/bin/etcd';
const SIZE = 3;

export class Etcd implements AsyncDisposable {
  readonly #stack: AsyncDisposableStack;
  readonly #session: ClientHttp2Session;

  private constructor(stack: AsyncDisposableStack, session: ClientHttp2Session) {
    this.#stack = stack;
    this.#session = session;
  }

  /** Starts the cluster and connects to its leader. */
  static async start(): Promise<Etcd> {
    await using stack = new AsyncDisposableStack();
    const root = await temporaryDirectory(stack, 'etcd');
    const ports = await Promise.all(Array.from({ length: 2 * SIZE }, ownPort));
    const url = (at: number): string => `http://127.0.0.1:${ports[at]}`;
    const names = Array.from({ length: SIZE }, (_, node) => `node${node}`);
    const cluster = names.map((name, node) => `${name}=${url(node)}`).join();
    for (const [node, name] of names.entries()) {
      const peer = url(node);
      const client = url(SIZE + node);
      const flags = {
        name,
        'data-dir': join(root, name),
        'initial-cluster': cluster,
        'log-level': 'error',
        'listen-peer-urls': peer,
        'initial-advertise-peer-urls': peer,
        'listen-client-urls': client,
        'advertise-client-urls': client,
      };
      const given = Object.entries(flags).flatMap(([flag, value]) => [`--${flag}`, value]);
      await startServer(stack, [PROGRAM, ...given]);
    }
    const leader = await eventually('an etcd leader', async () => {
      for (let node = 0; node < SIZE; node += 1) {
        const metrics = await fetch(`${url(SIZE + node)}/metrics`).then((answer) => answer.text());
        if (metrics.includes('\netcd_server_is_leader 1\n')) return url(SIZE + node);
      }
      return null;
    });
    const session = connect(leader);
    await once(session, 'connect');
    stack.defer(() => session.destroy());
    return new Etcd(stack.move(), session);
  }

  async put(key: Uint8Array, value: Uint8Array): Promise<void> {
    const message = Buffer.concat([field(1, key), field(2, value)]);
    const head = Buffer.alloc(5);
    head.writeUInt32BE(message.length, 1);
    const stream = this.#session.request({
      ':method': 'POST',
      ':path': '/etcdserverpb.KV/Put',
      'content-type': 'application/grpc',
      te: 'trailers',
    });
    stream.end(Buffer.concat([head, message]));
    stream.resume();
    const [trailers] = await once(stream, 'trailers');
    if (trailers['grpc-status'] !== '0') throw new Error(`etcd: ${trailers['grpc-message']}`);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#stack.disposeAsync();
  }
}

/** Encodes a length-delimited protobuf field. */
function field(number: number, value: Uint8Array): Buffer {
  const length = value.length < 128 ? [value.length] : [(value.length & 127) | 128, value.length >> 7];
  return Buffer.concat([Buffer.from([(number << 3) | 2, ...length]), value]);
}
