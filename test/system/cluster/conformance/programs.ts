/**
 * The three functions that the table calls, and the witness: a server of the test, to which a function reports each
 * tagged call before it does anything. The witness therefore knows how often a call ran, whatever its client saw and
 * whichever process died, and can hold a call for as long as a test needs.
 */
import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { createInterface } from 'node:readline';

/** What a call asks its function to do. */
export interface Order {
  /** Identifies the call to the witness. A call without a tag is not reported. */
  readonly tag?: string;
  /** `fail` throws before the response, `cut` throws after its first bytes, and `flow` never ends it. */
  readonly action?: 'fail' | 'cut' | 'flow';
  readonly log?: string;
}

/** A function's response. */
export interface Report {
  readonly tag?: string;
  /** The variable MARK, which differs between versions. */
  readonly mark: string;
  /** Identifies the process. */
  readonly instance: string;
  readonly requestId: string;
  readonly path?: string;
  readonly headers?: Readonly<Record<string, string>>;
}

const COMMON = String.raw`
const waiting = new Map();
const instance = require('node:crypto').randomUUID();
let witness;
function tell(line) {
  if (witness === undefined) {
    witness = require('node:net').connect(process.env.WITNESS, '127.0.0.1').setNoDelay();
    require('node:readline').createInterface({ input: witness }).on('line', (tag) => waiting.get(tag)());
  }
  witness.write(line + '\n');
}
async function begin(order, facts) {
  if (order.tag) await new Promise((resolve) => { waiting.set(order.tag, resolve); tell('ran ' + order.tag); });
  if (order.log) console.error(order.log);
  if (order.action === 'fail') throw new Error('as ordered');
  return JSON.stringify({ tag: order.tag, mark: process.env.MARK, instance, ...facts });
}
const flow = (order, stream, tick) => new Promise((resolve) => {
  const timer = setInterval(() => stream.write(tick), 100);
  stream.on('error', () => {}).once('close', () => { clearInterval(timer); tell('closed ' + order.tag); resolve(); });
});
const orderOf = (event) => (event.rawPath ? JSON.parse(event.body) : event);
const factsOf = (event, context) => ({ requestId: context.awsRequestId, path: event.rawPath, headers: event.headers });
`;

const HANDLER = `
exports.handler = async (event, context) => JSON.parse(await begin(orderOf(event), factsOf(event, context)));
`;

const STREAMER = `
exports.handler = awslambda.streamifyResponse(async (event, stream, context) => {
  const order = orderOf(event);
  const report = await begin(order, factsOf(event, context));
  await new Promise((resolve) => stream.write(report, resolve));
  if (order.action === 'cut') throw new Error('as ordered');
  if (order.action === 'flow') await flow(order, stream, ' ');
  else stream.end();
});
`;

const SERVER = String.raw`
const serverFacts = ({ url, headers }) => ({ requestId: headers['x-request-id'], path: url.split('?')[0], headers });
require('node:http').createServer(async (request, response) => {
  try {
    const order = await require('node:stream/consumers').json(request);
    const report = await begin(order, serverFacts(request));
    if (order.action === 'cut') response.write(report, () => response.destroy());
    else if (order.action === 'flow') response.write(report, () => flow(order, response, ' '));
    else response.end(report);
  } catch {
    response.writeHead(500).end();
  }
}).on('upgrade', async (request, socket) => {
  socket.on('error', () => {}).on('end', () => socket.destroy()).resume();
  try {
    const order = JSON.parse(request.headers['x-order']);
    const report = Buffer.from(await begin(order, serverFacts(request)));
    const key = request.headers['sec-websocket-key'] + '258EAFA5-E914-47DA-95CA-C5AB0DC85B11';
    const accept = require('node:crypto').hash('sha1', key, 'base64');
    socket.write('HTTP/1.1 101 OK\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Accept: ' + accept + '\r\n\r\n');
    socket.write(Buffer.concat([Buffer.of(0x81, 126, report.length >> 8, report.length & 255), report]));
    if (order.action === 'flow') flow(order, socket, Buffer.of(0x8a, 0));
    else socket.end(Buffer.of(0x88, 0));
  } catch {
    socket.end('HTTP/1.1 500 Failed\r\nContent-Length: 0\r\n\r\n');
  }
}).listen(process.env.PORT, '127.0.0.1');
`;

export const PROGRAMS = {
  handler: { source: COMMON + HANDLER, settings: { handler: 'index.js:handler' } },
  streamer: { source: COMMON + STREAMER, settings: { handler: 'index.js:handler' } },
  server: { source: COMMON + SERVER, settings: { serve: 'node index.js' } },
} as const;
export type Program = keyof typeof PROGRAMS;

/** The functions of one program: `main`, `main` through its alias, and one that takes one call at a time. */
export type Variant = 'main' | 'alias' | 'solo';

export class Witness implements Disposable {
  readonly #events = new Map<string, number>();
  /** For each held tag, the connections of the processes that wait. */
  readonly #held = new Map<string, Socket[]>();
  readonly #server = createServer({ noDelay: true }, (socket) => {
    createInterface({ input: socket.unref() })
      .on('error', () => {})
      .on('line', (line) => this.#hear(line, socket));
  });

  /** Returns the port. */
  async listen(): Promise<number> {
    await once(this.#server.listen(0, '127.0.0.1'), 'listening');
    return (this.#server.address() as AddressInfo).port;
  }

  /** How often the call has started, or how often its stream was closed. */
  count(event: 'ran' | 'closed', tag: string): number {
    return this.#events.get(`${event} ${tag}`) ?? 0;
  }

  hold(tag: string): void {
    this.#held.set(tag, []);
  }

  releaseAll(): void {
    for (const [tag, sockets] of this.#held) for (const socket of sockets) socket.write(`${tag}\n`);
    this.#held.clear();
  }

  #hear(line: string, socket: Socket): void {
    this.#events.set(line, (this.#events.get(line) ?? 0) + 1);
    const [event, tag = ''] = line.split(' ');
    if (event === 'ran' && !this.#held.get(tag)?.push(socket)) socket.write(`${tag}\n`);
  }

  [Symbol.dispose](): void {
    this.#server.close();
  }
}
