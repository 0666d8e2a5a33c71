/** The runtime's end of ../protocol.ts. That file is not imported, because loading its schemas would slow start-up. */
import { openSync, readFileSync, writeFileSync } from 'node:fs';
import type { Socket } from 'node:net';

export const PROCESS_ID = '-';
export const MAX_LOG_FRAME_BYTES = 65_536;

export interface ReceivedCall {
  readonly id: string;
  readonly deadlineMs: number;
  readonly event: string;
  /** Environment variables for the duration of the call. */
  readonly variables: Readonly<Record<string, string>>;
  /** Whether the caller accepts a streamed response. */
  readonly mayStream: boolean;
}

type OnSignal = (kind: 'ack' | 'cancel', bytes: number) => void;

export class Channel {
  /** The calls that have arrived and that the server has not taken yet. */
  readonly received: ReceivedCall[] = [];
  hasEnded = false;
  readonly #calls: number;
  readonly #responses: number;
  /** The open streams by call id. An entry is removed when the call's result is sent. */
  readonly #streams = new Map<string, OnSignal>();
  /** The streams that wait for an acknowledgement. */
  readonly #blocked = new Set<string>();
  #socket: Socket | null = null;
  #chunks: Buffer[] = [];
  /** How many more bytes must arrive before the next call frame can be complete. */
  #missing = 0;

  /** @param responses a descriptor, or the absolute path of a file */
  constructor(calls: number, responses: string) {
    this.#calls = calls;
    this.#responses = responses.startsWith('/') ? openSync(responses, 'a') : Number(responses);
  }

  /**
   * Starts reading calls. If calls come from standard input, all input is read immediately, before the function can
   * consume it. If they come from a pipe, they are read asynchronously.
   */
  listen(onInput: () => void): void {
    const receive = (chunk: Buffer): void => {
      this.#receive(chunk);
      onInput();
    };
    const end = (): void => {
      this.hasEnded = true;
      onInput();
    };
    if (this.#calls === 0) {
      receive(readFileSync(0));
      end();
      return;
    }
    const { Socket } = process.getBuiltinModule('node:net');
    this.#socket = new Socket({ fd: this.#calls, readable: true, writable: false });
    this.#socket.on('data', receive).on('end', end);
  }

  /** Sets whether the channel keeps the event loop alive. If not, `beforeExit` reveals work that can never finish. */
  keepAlive(isKept: boolean): void {
    if (isKept || this.#blocked.size > 0) this.#socket?.ref();
    else this.#socket?.unref();
  }

  openStream(id: string, onSignal: OnSignal): void {
    this.#streams.set(id, onSignal);
  }

  /** Sends a frame of a streamed response. The frame is dropped if the call has already failed. */
  sendInStream(id: string, kind: 'head' | 'data' | 'end', body: string | Uint8Array): void {
    if (this.#streams.has(id)) this.send(id, kind, body);
  }

  /** Keeps the event loop alive until the node next acknowledges or cancels the stream. */
  awaitSignal(id: string): void {
    if (!this.#streams.has(id)) return;
    this.#blocked.add(id);
    this.#socket?.ref();
  }

  closeStream(id: string): void {
    if (this.#streams.delete(id)) this.#blocked.delete(id);
  }

  /** Blocks until the frame is written. */
  send(id: string, kind: string, body: string | Uint8Array = ''): void {
    const header = `${id} ${kind} ${Buffer.byteLength(body)}\n`;
    writeFileSync(
      this.#responses,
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
      if (deadlineMs === 'ack' || deadlineMs === 'cancel') {
        this.#blocked.delete(id);
        this.#streams.get(id)?.(deadlineMs, Number(trace));
        continue;
      }
      const { FSCHED_STREAM: stream, ...variables } = JSON.parse(rest.join(' ') || '{}');
      if (trace !== '-') variables.TRACEPARENT = trace;
      this.received.push({
        id,
        event,
        deadlineMs: Number(deadlineMs),
        variables,
        mayStream: stream !== undefined,
      });
    }
    this.#chunks = bytes.length === 0 ? [] : [bytes];
  }
}
