/** Sends and times calls. Nothing is retried. */
import { type IncomingMessage, request } from 'node:http';
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import type { DaemonProcess } from '../../support/daemon-process.ts';
import { quantile } from '../statistics.ts';
import { type Figure, figure, NONE } from './scenario.ts';

/** The client's timeout. It is longer than a call may queue, so only a call that hangs times out. */
export const GIVE_UP_MS = 120_000;

export interface ReportedCache {
  readonly class: string;
  readonly ways: number;
  readonly mask: number;
  readonly enforcement: string;
}

export interface Outcome {
  /** The HTTP status, or 0 if there was no response. */
  readonly status: number;
  readonly latencyMs: number;
  readonly isCold: boolean;
  /** The parsed `fsched-cache` header, or null if the response has none. */
  readonly cache: ReportedCache | null;
  readonly value: {
    readonly process?: string /** The first CPU that the handler may use. */;
    readonly cpu?: number;
    readonly cpu_ms?: number;
    readonly depth?: number;
  };
}

export interface Arrival {
  /** The time since the start of the replay. */
  readonly atMs: number;
  readonly name: string;
  readonly event: { readonly wait_ms?: number; readonly cpu_ms?: number };
}

function parseCache(header: string | null): ReportedCache | null {
  if (header === null) return null;
  const field = (key: string): string => new RegExp(`\\b${key}="?(\\w+)`).exec(header)?.[1] ?? '';
  return {
    class: field('class'),
    ways: Number(field('ways')),
    mask: Number(`0x0${field('mask')}`),
    enforcement: field('enforcement'),
  };
}

/** A node, or a server that stands in for one. */
export type Entry = Pick<DaemonProcess, 'rest' | 'apiToken'>;

/** Uses node:http, because `fetch` takes much more of the CPUs that the load generator shares with the nodes. */
function post(node: Entry, path: string, event: object): Promise<IncomingMessage> {
  const headers = { 'content-type': 'application/json', authorization: `Bearer ${node.apiToken}` };
  return new Promise((resolve, reject) => {
    const sent = request(node.rest + path, { method: 'POST', headers, timeout: GIVE_UP_MS }, resolve);
    sent.on('timeout', () => sent.destroy()).on('error', reject);
    sent.end(JSON.stringify(event));
  });
}

export async function call(
  node: Entry,
  name: string,
  event: object,
  { durable = false, dueMs = performance.now() } = {},
): Promise<Outcome> {
  try {
    const response = await post(node, `/functions/${name}/invoke${durable ? '?durable=true' : ''}`, event);
    const value = (await json(response)) as Outcome['value'];
    const { statusCode = 0, headers } = response;
    return {
      status: statusCode,
      latencyMs: performance.now() - dueMs,
      isCold: headers['server-timing']?.includes('cold-start') ?? false,
      cache: parseCache(headers['fsched-cache']?.toString() ?? null),
      value,
    };
  } catch {
    return { status: 0, latencyMs: performance.now() - dueMs, isCold: false, cache: null, value: {} };
  }
}

export type Send<Node = DaemonProcess> = (node: Node, arrival: Arrival, dueMs: number) => Promise<Outcome>;

/**
 * Sends calls in an open loop: they go to the nodes in turn, and never wait for earlier calls. Latency counts from
 * when a call was due, so a late load generator cannot hide a delay. Returns the outcomes in the order of `arrivals`,
 * which must be sorted by time.
 */
export async function replay<Node extends Entry>(
  nodes: readonly Node[],
  arrivals: readonly Arrival[],
  send: Send<Node> = (node, { name, event }, dueMs) => call(node, name, event, { dueMs }),
): Promise<Outcome[]> {
  const startMs = performance.now();
  const outcomes: Promise<Outcome>[] = [];
  for (const [index, arrival] of arrivals.entries()) {
    const dueMs = startMs + arrival.atMs;
    while (performance.now() < dueMs) await sleep(Math.max(0, dueMs - performance.now()));
    outcomes.push(send(nodes[index % nodes.length] as Node, arrival, dueMs));
  }
  return Promise.all(outcomes);
}

/** Sends calls in a closed loop: each client sends its next call when it has the previous response. */
export async function repeatFor(
  durationMs: number,
  clients: number,
  send: (client: number) => Promise<Outcome>,
): Promise<Outcome[]> {
  const endMs = performance.now() + durationMs;
  const outcomes: Outcome[] = [];
  const loop = async (client: number): Promise<void> => {
    while (performance.now() < endMs) outcomes.push(await send(client));
  };
  await Promise.all(Array.from({ length: clients }, (_, client) => loop(client)));
  return outcomes;
}

export const isServed = ({ status }: Outcome): boolean => status === 200;
const isRefused = ({ status }: Outcome): boolean => status === 429 || status === 503;

/** The latency quantile of the calls that were served. */
export const latencyAt = (outcomes: readonly Outcome[], share: number): number =>
  quantile(
    outcomes.filter(isServed).map(({ latencyMs }) => latencyMs),
    share,
  );

export const countProcesses = (outcomes: readonly Outcome[]): number =>
  new Set(outcomes.filter(isServed).map(({ value }) => value.process)).size;

/**
 * Counts the calls by outcome. Every scenario reports these counts first, because its other figures describe only the
 * calls that were served.
 */
export function tally(outcomes: readonly Outcome[]): Figure[] {
  const served = outcomes.filter(isServed).length;
  const refused = outcomes.filter(isRefused).length;
  return [
    figure('served', served, 'calls'),
    figure('refused with 429 or 503', refused, 'calls', NONE),
    figure('failed', outcomes.length - served - refused, 'calls', NONE),
  ];
}
