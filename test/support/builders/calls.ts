/** Builders of the values that a direct call passes around. Each returns a complete value. */

import assert from 'node:assert/strict';
import { Socket } from 'node:net';
import type { DuplexOptions } from 'node:stream';
import { unaccounted } from '../../../node/base/lib/turns.ts';
import type { InvokeResult } from '../../../node/calls/entries/lambda/invoke-result.ts';
import type { Client } from '../../../node/calls/http/client.ts';
import type { Exchange, HttpHead } from '../../../node/calls/http/exchange.ts';
import type { Principal } from '../../../node/calls/http/principal.ts';
import { type CallHistory, CallStats } from '../../../node/calls/routing/call-stats.ts';
import type { Fault } from '../../../node/worker/process/faults.ts';
import type { CallStream, RequestHead } from '../../../protocols/schema/call-stream.ts';
import type { Call, ExecutedCall, FinishedCache } from '../../../protocols/schema/invocation.ts';

/** Fills a method that the test must not reach. */
export const unexpected = (): never => assert.fail('the test does not expect this call');

export const UNPACED = unaccounted({ soon: (job) => void setImmediate(job) });

export const A_CALL: Call = { requestId: 'r', event: Buffer.from('1') };
export const A_FAULT: Fault = { failure: 'limit', error: { type: 'E', message: 'm', stack: '' } };
export const A_RESPONSE: InvokeResult = { headers: {}, payload: Buffer.from('body') };
export const SHARED_CACHE: FinishedCache = {
  class: 'shared',
  ways: 16,
  mask: null,
  enforcement: 'unenforced',
};

/** The result of a call whose handler returned `value`. */
export const returning = (value: string): ExecutedCall => ({
  type: 'value',
  value: Buffer.from(value),
  durationMs: 1,
});

export const aPrincipal = (changes: Partial<Principal> = {}): Principal => ({
  scope: 'submit',
  tokenId: 't',
  who: 'ann',
  trusted: false,
  tenant: null,
  ...changes,
});

export const aClient = (changes: Partial<Client> = {}): Client => ({
  address: '192.0.2.1',
  isProxied: false,
  isTls: false,
  member: null,
  socket: new Socket(),
  ...changes,
});

export const anHttpHead = (changes: Partial<HttpHead> = {}): HttpHead => ({
  method: 'GET',
  url: '/',
  httpVersion: '1.1',
  headers: {},
  rawHeaders: [],
  ...changes,
});

export const GET_ROOT: RequestHead = { method: 'GET', target: '/', headers: [], input: 'none' };

export const aStream = (changes: Partial<CallStream> = {}): CallStream => ({
  request: null,
  attach: unexpected,
  openInput: unexpected,
  begin: unexpected,
  write: unexpected,
  end: unexpected,
  ...changes,
});

export const anExchange = (changes: Partial<Exchange> = {}): Exchange => ({
  head: anHttpHead(),
  client: aClient(),
  pace: UNPACED,
  isComplete: false,
  isClosed: false,
  status: null,
  readBody: unexpected,
  openInput: unexpected,
  wholeInput: () => null,
  inform: unexpected,
  send: unexpected,
  begin: unexpected,
  flush: unexpected,
  write: unexpected,
  end: unexpected,
  breakOff: unexpected,
  abort: unexpected,
  onDrain: unexpected,
  onClose: unexpected,
  ...changes,
});

export const aHistory = (changes: Partial<CallHistory> = {}): CallHistory => ({
  recent: new CallStats(),
  dropped: { overload: 0, disk: 0, export: 0 },
  writerFor: unexpected,
  record: unexpected,
  confirm: unexpected,
  recordRequests: unexpected,
  logs: unexpected,
  requests: unexpected,
  stats: unexpected,
  ...changes,
});

/** An unconnected socket. It reads what the test pushes, and passes each packet that it writes to `onPacket`. */
export function memorySocket(
  onPacket: (text: string, done: () => void) => void,
  options: DuplexOptions = {},
): Socket {
  const socket = new Socket({ allowHalfOpen: true, ...options });
  socket._read = () => {};
  socket._write = (chunk, _encoding, done) => onPacket(chunk.toString('latin1'), done);
  socket._writev = (chunks, done) =>
    onPacket(chunks.map(({ chunk }) => chunk.toString('latin1')).join(''), done);
  return socket;
}

export const TIMING = {
  weight: 1,
  computeMs: 10,
  cpuWaitMs: 0,
  ownWaitMs: 0,
  unknownMs: 0,
  mostCpuWaitMs: 0,
  overheadMs: 0,
};
