/** An HTTP/1.1 client connection that sends any bytes, so that a test can pipeline, truncate and disconnect. */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { connect as connectTls, type SecureContext } from 'node:tls';
import { within } from './patience.ts';

export interface Head {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
}

export interface Response extends Head {
  readonly body: Buffer;
  /** Whether the body ended as its framing requires. */
  readonly isComplete: boolean;
}

export class Connection {
  readonly #socket: Socket;
  #unread: Buffer = Buffer.alloc(0);
  #wake = (): void => {};
  #mustClose = false;

  private constructor(socket: Socket) {
    this.#socket = socket.setNoDelay().on('error', () => {});
    socket.on('close', () => this.#wake());
    socket.on('data', (bytes: Buffer) => {
      this.#unread = Buffer.concat([this.#unread, bytes]);
      this.#wake();
    });
  }

  static async open(port: number, secureContext: SecureContext | null): Promise<Connection> {
    const target = { host: '127.0.0.1', port };
    const socket = secureContext ? connectTls({ ...target, secureContext }) : connect(target);
    await within('a connection', once(socket, secureContext ? 'secureConnect' : 'connect'));
    return new Connection(socket);
  }

  /** Whether the connection can take another request. */
  get isUsable(): boolean {
    return this.#socket.writable && !this.#mustClose;
  }

  write(bytes: string): void {
    this.#socket.write(bytes);
  }

  destroy(): void {
    this.#socket.destroy();
  }

  /** Closes only the sending side. */
  halfClose(): void {
    this.#socket.end();
  }

  async untilClosed(): Promise<void> {
    await this.#until('the node closes the connection', () => false);
  }

  /** Returns null if the connection closes first. */
  async readHead(): Promise<Head | null> {
    const text = await this.#readThrough('\r\n\r\n');
    if (text === null) return null;
    const [first = '', ...lines] = text.split('\r\n');
    const pairs = lines.map((line) => /^([^:]*): *(.*)/.exec(line) ?? []);
    const headers = Object.fromEntries(
      pairs.map(([, name = '', value]) => [name.toLowerCase(), value ?? '']),
    );
    const status = Number(first.split(' ')[1]);
    this.#mustClose ||= headers.connection === 'close' || status === 101;
    return { status, headers };
  }

  async readBody(head: Head): Promise<Response> {
    const chunks: Buffer[] = [];
    const isComplete = await this.#readChunks(head, chunks);
    return { ...head, body: Buffer.concat(chunks), isComplete };
  }

  /** Resolves once the unread bytes contain the text, and leaves them unread. */
  sees(text: string): Promise<boolean> {
    return this.#until(`the text ${text}`, () => this.#unread.includes(text));
  }

  async #readChunks({ status, headers }: Head, chunks: Buffer[]): Promise<boolean> {
    const take = async (length: number): Promise<boolean> => {
      const isWhole = await this.#until('the body', () => this.#unread.length >= length);
      chunks.push(this.#unread.subarray(0, length));
      this.#unread = this.#unread.subarray(length);
      return isWhole;
    };
    if (status === 101) return !(await take(Number.POSITIVE_INFINITY));
    if (headers['transfer-encoding'] !== 'chunked') return take(Number(headers['content-length']));
    for (;;) {
      const size = Number.parseInt((await this.#readThrough('\r\n')) ?? '', 16);
      if (Number.isNaN(size) || !(await take(size)) || (await this.#readThrough('\r\n')) !== '') return false;
      if (size === 0) return true;
    }
  }

  async #readThrough(end: string): Promise<string | null> {
    if (!(await this.#until('a response', () => this.#unread.includes(end)))) return null;
    const at = this.#unread.indexOf(end);
    const text = this.#unread.toString('latin1', 0, at);
    this.#unread = this.#unread.subarray(at + end.length);
    return text;
  }

  /** Returns false if the connection closes before the condition holds. */
  async #until(what: string, holds: () => boolean): Promise<boolean> {
    const wait = async (): Promise<boolean> => {
      while (!holds() && !this.#socket.closed) {
        const { promise, resolve } = Promise.withResolvers<void>();
        this.#wake = resolve;
        await promise;
      }
      return holds();
    };
    return holds() || within(what, wait());
  }
}
