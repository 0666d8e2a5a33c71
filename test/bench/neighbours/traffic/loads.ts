/** The neighbour's loads: each entry with each shape of traffic that it can carry. Pure. */

const MIB = 1 << 20;
/** The pause between the pieces of a slow body. */
const PAUSE_MS = 20;

export interface Entry {
  readonly listener: 'rest' | 'urls';
  /** The function or route set. */
  readonly name: 'site' | 'api' | 'streamer' | 'routes' | 'files';
  readonly path: string;
  readonly credentials?: 'token' | 'signature';
  readonly headers?: Readonly<Record<string, string>>;
  readonly isWebSocket?: boolean;
}

/** A body of `bytes` bytes. With `piece`, it is sent in pieces of that size, which are `pause` ms apart. */
export interface Body {
  readonly bytes: number;
  readonly piece?: number;
  readonly pause?: number;
}

export interface Shape {
  readonly connections: number;
  readonly up?: Body;
  readonly down?: Body;
  /** The client pauses this long after each 64 KiB that it reads. */
  readonly readPauseMs?: number;
  readonly logLines?: number;
  readonly closes?: boolean;
}

export interface Load {
  /** ENTRY.SHAPE */
  readonly name: string;
  readonly entry: Entry;
  readonly shape: Shape;
}

const INVOKE: Entry = { listener: 'rest', name: 'api', path: '/functions/api/invoke', credentials: 'token' };
const SERVER: Entry = { listener: 'urls', name: 'site', path: '/' };
const lambda = (name: Entry['name'], path: string): Entry => ({
  listener: 'rest',
  name,
  path,
  credentials: 'signature',
});

const SLOW: Body = { bytes: 320, piece: 16, pause: PAUSE_MS };

/** @param upBytes the size of a large request, and `downBytes` that of a large response */
const buffered = (upBytes: number, downBytes: number, connections: number): Record<string, Shape> => ({
  small: { connections: 64 },
  'large-up': { connections, up: { bytes: upBytes } },
  'large-down': { connections, down: { bytes: downBytes } },
  'slow-up': { connections: 64, up: SLOW },
  'slow-reader': { connections: 8, down: { bytes: downBytes }, readPauseMs: PAUSE_MS },
  'chunked-up': { connections: 4, up: { bytes: 20_000, piece: 1 } },
});

/** Only a function that streams decides how its response is divided. */
const streamed = (chunks: number): Record<string, Shape> => ({
  'slow-down': { connections: 64, down: SLOW },
  'chunked-down': { connections: 4, down: { bytes: chunks, piece: 1 } },
});

const HANDLER_SHAPES = buffered(3_900_000, 4_400_000, 4);
const STREAM_SHAPES = { ...buffered(3_900_000, 20 * MIB, 4), ...streamed(2000) };
const RUN_SHAPES = { small: { connections: 16 }, 'large-up': { connections: 4, up: { bytes: 900_000 } } };
const CONNECTIONS = { connections: { connections: 64, closes: true } };

const TABLE: Readonly<Record<string, readonly [Entry, Record<string, Shape>]>> = {
  server: [SERVER, { ...buffered(5 * MIB, 20 * MIB, 8), ...streamed(20_000), ...CONNECTIONS }],
  websocket: [
    { ...SERVER, isWebSocket: true },
    { ...buffered(MIB, MIB, 8), ...streamed(20_000) },
  ],
  invoke: [INVOKE, { ...HANDLER_SHAPES, ...CONNECTIONS, logs: { connections: 4, logLines: 2000 } }],
  handler: [{ listener: 'urls', name: 'api', path: '/' }, HANDLER_SHAPES],
  route: [{ listener: 'urls', name: 'routes', path: '/items/7' }, HANDLER_SHAPES],
  lambda: [lambda('api', '/2015-03-31/functions/api/invocations'), HANDLER_SHAPES],
  stream: [{ listener: 'urls', name: 'streamer', path: '/' }, STREAM_SHAPES],
  'lambda-stream': [
    lambda('streamer', '/2021-11-15/functions/streamer/response-streaming-invocations'),
    STREAM_SHAPES,
  ],
  durable: [{ ...INVOKE, path: `${INVOKE.path}?durable=true` }, RUN_SHAPES],
  async: [{ ...INVOKE, headers: { prefer: 'respond-async' } }, RUN_SHAPES],
  deploy: [
    { ...INVOKE, name: 'files', path: '/files', headers: { 'content-type': 'application/octet-stream' } },
    { 'large-up': { connections: 2, up: { bytes: 16 * MIB } } },
  ],
};

export const LOADS: readonly Load[] = Object.entries(TABLE).flatMap(([prefix, [entry, shapes]]) =>
  Object.entries(shapes).map(([suffix, shape]) => ({ name: `${prefix}.${suffix}`, entry, shape })),
);

/** Asynchronous events arrive faster than they run, so they fill the queue, and the node then refuses some. */
export const fillsQueue = ({ entry }: Load): boolean => entry.headers?.prefer === 'respond-async';

/** Few large responses finish within a phase, so their rate is counted in bytes. */
export const countsBytes = ({ shape }: Load): boolean => (shape.down?.bytes ?? 0) >= MIB;
