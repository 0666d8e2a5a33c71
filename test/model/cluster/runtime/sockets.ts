/** Sockets in memory, in place of those of `node:net`. Nothing in the process can open a real connection. */
import { subscribe } from 'node:diagnostics_channel';
import { EventEmitter } from 'node:events';
import { statSync, writeFileSync } from 'node:fs';
import net from 'node:net';
import { Duplex } from 'node:stream';

/** Runs the deliveries to one end of a connection, in their order. */
export type Carry = (deliver: () => void) => void;

const errorOf = (code: string): Error => Object.assign(new Error(`connect ${code}`), { code });

export class MemorySocket extends Duplex {
  bytesRead = 0;
  bytesWritten = 0;
  #peer: MemorySocket = this;
  #carry: Carry = queueMicrotask;

  /** A Unix or TCP socket of Node's is not half open by default, and a gateway's is. */
  static pair(there: Carry, back: Carry): [near: MemorySocket, far: MemorySocket] {
    const near = new MemorySocket({ allowHalfOpen: false });
    const far = new MemorySocket({ allowHalfOpen: false });
    near.#peer = far;
    near.#carry = there;
    far.#peer = near;
    far.#carry = back;
    return [near, far];
  }

  #send(deliver: (peer: MemorySocket) => void): void {
    const carry = this.#carry;
    carry(() => this.#peer.destroyed || deliver(this.#peer));
  }

  override _read(): void {}

  override _write(chunk: Buffer, _encoding: string, done: () => void): void {
    const copy = Buffer.from(chunk);
    this.bytesWritten += copy.length;
    this.#send((peer) => {
      peer.bytesRead += copy.length;
      peer.push(copy);
    });
    done();
  }

  override _final(done: () => void): void {
    this.#send((peer) => peer.push(null));
    done();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    if (error !== null) this.#send((peer) => peer.destroy(errorOf('ECONNRESET')));
    else if (!this.writableFinished) this.#send((peer) => peer.push(null));
    done(error);
  }

  destroySoon(): void {
    this.end(() => this.destroy());
  }

  resetAndDestroy(): void {
    this.destroy(errorOf('ECONNRESET'));
  }

  setNoDelay = (): this => this;
  setKeepAlive = (): this => this;
  setTimeout = (): this => this;
}

/** The TCP ports that are bound, by HOST:PORT. */
const ports = new Map<string, BoundPort>();
/** The Unix sockets, by the inode of the plain file that stands for each. */
const locals = new Map<number, WeakRef<MemoryServer>>();

class BoundPort {
  readonly #address: { readonly address: string; readonly port: number };
  server: MemoryServer | null = null;

  constructor(address: string, port: number) {
    this.#address = { address, port };
    ports.set(`${address}:${port}`, this);
  }

  getsockname(into: object): number {
    Object.assign(into, this.#address, { family: 'IPv4' });
    return 0;
  }

  close(): void {
    this.server = null;
  }
}

class MemoryServer extends EventEmitter {
  listening = false;
  /** `acceptFrom` takes the connections from it. */
  readonly _handle = {
    onconnection: (_status: number, socket: MemorySocket) => this.emit('connection', socket),
  };

  listen(at: BoundPort | { readonly path: string }): this {
    if (at instanceof BoundPort) at.server = this;
    else {
      writeFileSync(at.path, '');
      locals.set(statSync(at.path).ino, new WeakRef(this));
    }
    this.listening = true;
    process.nextTick(() => this.emit('listening'));
    return this;
  }

  close(): void {
    this.listening = false;
    process.nextTick(() => this.emit('close'));
  }
}

/** Frees the ports of a machine that has crashed. */
export function unbind(host: string): void {
  for (const key of ports.keys()) if (key.startsWith(`${host}:`)) ports.delete(key);
}

/** Gives a socket to the server at a TCP port. */
export function accept(far: MemorySocket, host: string, port: number, from: string): void {
  const server = ports.get(`${host}:${port}`)?.server;
  const ends = { localAddress: host, localPort: port, remoteAddress: from, remotePort: 50_000 };
  if (server?.listening) server._handle.onconnection(0, Object.assign(far, ends));
  else far.on('error', () => undefined).resetAndDestroy();
}

/** Connects to a Unix socket. A node's own TCP connections, which are the call links of gateways, are refused. */
function connect(target: string | object): MemorySocket {
  const [near, far] = MemorySocket.pair(queueMicrotask, queueMicrotask);
  const inode = typeof target === 'string' ? statSync(target, { throwIfNoEntry: false })?.ino : undefined;
  const server = locals.get(inode ?? 0)?.deref();
  process.nextTick(() => {
    if (!server?.listening) return void near.destroy(errorOf('ECONNREFUSED'));
    server.emit('connection', far);
    near.emit('connect');
  });
  far.on('error', () => undefined);
  return near;
}

const parsing = new Set<{ parser?: { socket: object | null } | null }>();

/** Node holds the HTTP parser of each open connection, and through it a whole simulation that has ended. */
export function releaseParsers(): void {
  const { freeParser } = Object(process.getBuiltinModule('_http_common'));
  for (const { parser } of parsing) if (parser?.socket) freeParser(parser, null, parser.socket);
  parsing.clear();
}

export function installSockets(): void {
  subscribe('http.server.request.start', (message) => parsing.add(Object(message).socket));
  subscribe('http.client.request.created', (message) => parsing.add(Object(message).request));
  net.Socket.prototype.connect = () => {
    throw new Error('a simulation must not open a real connection');
  };
  Object.assign(net, {
    connect,
    createServer: (onConnection = () => {}) => new MemoryServer().on('connection', onConnection),
    _createServerHandle: (address: string, port: number) => new BoundPort(address, port),
    Socket: new Proxy(net.Socket, {
      construct: (real, [options], target) =>
        options?.handle instanceof MemorySocket
          ? Object.assign(options.handle, { allowHalfOpen: true })
          : Reflect.construct(real, [options], target),
    }),
  });
}
