import { PassThrough } from 'node:stream';
import type { Exchange } from '../../node/calls/http/exchange.ts';
import type { Header } from '../../protocols/schema/call-stream.ts';
import { UNPACED } from './builders/calls.ts';

/** An exchange that records what is done to its response. */
export function recordedExchange(method = 'GET') {
  const listeners = { drain: [] as (() => void)[], close: [] as (() => void)[] };
  const client = {
    /** Such as `begin 200`, `write abc` and `end`. */
    steps: [] as string[],
    headers: [] as readonly Header[],
    input: new PassThrough(),
    hasRoom: true,
    isClosed: false,
    drain: () => listeners.drain.map((listener) => listener()),
    disconnect() {
      client.isClosed = true;
      for (const listener of listeners.close.splice(0)) listener();
    },
  };
  const step = (name: string) => () => void client.steps.push(name);
  const exchange: Omit<Exchange, 'client' | 'isComplete' | 'status' | 'readBody' | 'send'> = {
    flush: step('flush'),
    end: step('end'),
    breakOff: step('breakOff'),
    abort: step('abort'),
    pace: UNPACED,
    head: { method, url: '/', httpVersion: '1.1', headers: {}, rawHeaders: [] },
    get isClosed() {
      return client.isClosed;
    },
    openInput: () => client.input,
    wholeInput: () => null,
    inform(status, headers) {
      client.steps.push(`inform ${status}`);
      client.headers = headers;
    },
    begin(status, headers) {
      client.steps.push(`begin ${status}`);
      client.headers = headers;
    },
    write(chunk) {
      client.steps.push(`write ${Buffer.from(chunk)}`);
      return client.hasRoom;
    },
    onDrain: (listener) => void listeners.drain.push(listener),
    onClose: (listener) => void (client.isClosed || listeners.close.push(listener)),
  };
  return { exchange: exchange as Exchange, client };
}
