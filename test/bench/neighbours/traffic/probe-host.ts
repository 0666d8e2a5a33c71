/**
 * The process that times the protected server and `/healthz`. It responds to each `ProbeOrder` with `Timings`. It reads
 * sockets directly, because an HTTP client's own time would be part of the idle latency, and so shrink every ratio.
 */
import net from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import tls from 'node:tls';
import { bytesOf, type Request } from './requests.ts';

const TIMEOUT_MS = 5000;

export interface ProbeOrder {
  /** Each has a connection of its own, which stays open between orders. */
  readonly requests: readonly Request[];
  readonly durationMs: number;
  readonly pauseMs: readonly [least: number, most: number];
}

export interface Timing {
  readonly ms: number;
  readonly isOk: boolean;
}

/** The timings of each request of the order. */
export type Timings = readonly (readonly Timing[])[];

const sockets = new Map<string, net.Socket>();

function socketFor({ origin, ca, url }: Request): net.Socket {
  const known = sockets.get(origin + url);
  if (known?.writable) return known;
  const options = { host: '127.0.0.1', port: Number(new URL(origin).port) };
  const socket = ca === undefined ? net.connect(options) : tls.connect({ ...options, ca });
  sockets.set(origin + url, socket);
  return socket
    .setNoDelay()
    .setEncoding('latin1')
    .on('error', () => {});
}

function isComplete(response: string): boolean {
  const headEnd = response.indexOf('\r\n\r\n');
  if (headEnd < 0) return false;
  const length = /\r\ncontent-length: *(\d+)/i.exec(response)?.[1];
  return length === undefined
    ? response.endsWith('\r\n0\r\n\r\n')
    : response.length >= headEnd + 4 + Number(length);
}

function time(request: Request, bytes: string): Promise<Timing> {
  const socket = socketFor(request);
  const timer = setTimeout(() => socket.destroy(), TIMEOUT_MS);
  return new Promise((resolve) => {
    let response = '';
    const finish = (): void => {
      const ms = performance.now() - startMs;
      clearTimeout(timer);
      socket.off('data', onData).off('close', finish);
      if (/\r\nconnection: *close/i.test(response)) socket.destroy();
      resolve({ ms, isOk: response.startsWith('HTTP/1.1 200') && isComplete(response) });
    };
    const onData = (text: string): void => {
      response += text;
      if (isComplete(response)) finish();
    };
    socket.on('data', onData).on('close', finish);
    const startMs = performance.now();
    socket.write(bytes);
  });
}

async function repeat(request: Request, { durationMs, pauseMs: [least, most] }: ProbeOrder) {
  const bytes = bytesOf(request);
  const endMs = performance.now() + durationMs;
  const timings: Timing[] = [];
  while (performance.now() < endMs) {
    await sleep(least + Math.random() * (most - least));
    timings.push(await time(request, bytes));
  }
  return timings;
}

process.on('disconnect', () => process.exit());
process.on('message', async (order: ProbeOrder) => {
  process.send?.(await Promise.all(order.requests.map((request) => repeat(request, order))));
});
