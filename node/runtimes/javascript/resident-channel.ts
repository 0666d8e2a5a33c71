/** The runtime's end of ../resident-protocol.ts. Reads are asynchronous, and writes block. */
import { writeFileSync } from 'node:fs';
import type { Socket } from 'node:net';
import { CALLS_DESCRIPTOR, RESPONSES_DESCRIPTOR } from '../resident-descriptors.ts';
import type { ReceivedCall } from './channel.ts';

type OnCall = (call: ReceivedCall, variables: Record<string, string>) => void;

export class ResidentChannel {
  readonly #socket: Socket;
  readonly #onCall: OnCall;
  #chunks: Buffer[] = [];
  /** The bytes that must arrive before the next call can be complete. */
  #missing = 0;

  constructor(onCall: OnCall) {
    const { Socket } = process.getBuiltinModule('node:net');
    this.#onCall = onCall;
    this.#socket = new Socket({ fd: CALLS_DESCRIPTOR, readable: true, writable: false });
    this.#socket.on('data', (chunk: Buffer) => this.#receive(chunk)).on('end', () => process.exit(0));
  }

  /** While the channel does not keep the event loop alive, `beforeExit` reveals work that can never finish. */
  keepAlive(isKept: boolean): void {
    if (isKept) this.#socket.ref();
    else this.#socket.unref();
  }

  send(id: string, kind: string, body: string | Uint8Array = ''): void {
    const header = `${id} ${kind} ${Buffer.byteLength(body)}\n`;
    writeFileSync(
      RESPONSES_DESCRIPTOR,
      typeof body === 'string' ? header + body : Buffer.concat([Buffer.from(header), body]),
    );
  }

  #receive(chunk: Buffer): void {
    this.#chunks.push(chunk);
    this.#missing -= chunk.length;
    if (this.#missing > 0) return;
    let bytes = Buffer.concat(this.#chunks);
    for (let newline = bytes.indexOf('\n'); newline >= 0; newline = bytes.indexOf('\n')) {
      const [id = '', deadlineMs, trace = '-', length, ...rest] = bytes
        .toString('utf8', 0, newline)
        .split(' ');
      const end = newline + 1 + Number(length);
      this.#missing = end - bytes.length;
      if (this.#missing > 0) break;
      const event = bytes.toString('utf8', newline + 1, end);
      bytes = bytes.subarray(end);
      const call = { id, event, deadlineMs: Number(deadlineMs), traceparent: trace === '-' ? null : trace };
      this.#onCall(call, JSON.parse(rest.join(' ') || '{}'));
    }
    this.#chunks = bytes.length === 0 ? [] : [bytes];
  }
}
