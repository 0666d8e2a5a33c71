/** One connection to an AMQP 0-9-1 broker, with one channel, for as long as its permit allows. */
import { type Channel, type ChannelModel, type ConfirmChannel, connect, credentials } from 'amqplib';
import { ConnectionError, type Credentials } from './broker.ts';
import { endpointOf } from './endpoints.ts';
import { type CurrentPermit, judgeBy } from './permit.ts';
import { lookupFor } from './permitted-lookup.ts';

const OPEN_TIMEOUT_MS = 15_000;
const CLOSE_TIMEOUT_MS = 1_000;
const REVIEW_MS = 1_000;
/** The heartbeat interval limits how long the broker holds unacknowledged messages for a master that has vanished. */
const HEARTBEAT_SECONDS = 15;

export const ACCESS_REFUSED = 403;
export const NOT_FOUND = 404;
export const PRECONDITION_FAILED = 406;

export const replyCodeOf = (error: unknown): unknown => (error as { readonly code?: unknown }).code;

export interface Endpoint {
  readonly url: string;
  /** Null in the event source thread, whose guard applies a permit to every socket. */
  readonly permit: CurrentPermit | null;
  readonly credentials: () => Credentials;
  readonly signal: AbortSignal;
}

export interface Link {
  readonly connection: ChannelModel;
  readonly channel: ConfirmChannel;
  /** Aborts when the link closes. The abort reason is an `Error`. */
  readonly closed: AbortSignal;
  close(reason?: Error): void;
}

/**
 * Opens a connection and a channel.
 * @param prepare runs within the timeout for opening; if `prepare` rejects, the link is closed
 */
export async function openLink(endpoint: Endpoint, prepare: (link: Link) => Promise<void>): Promise<Link> {
  const { signal } = endpoint;
  signal.throwIfAborted();
  const ending = new AbortController();
  const socket = new AbortController();
  const opened: (Channel | ChannelModel)[] = [];
  const onAbort = (): void => close();
  function close(reason: Error = new ConnectionError()): void {
    if (ending.signal.aborted) return;
    signal.removeEventListener('abort', onAbort);
    ending.abort(reason);
    // Defer the disconnect, because this may run inside an amqplib event, while amqplib is changing its own state.
    queueMicrotask(() => void disconnect(opened, socket));
  }
  const lose = (cause?: unknown): void => close(new ConnectionError(cause));
  signal.addEventListener('abort', onAbort);
  const timer = setTimeout(
    () => lose(new Error(`the broker did not respond within ${OPEN_TIMEOUT_MS / 1000} s`)),
    OPEN_TIMEOUT_MS,
  );
  try {
    const connection = await dial(endpoint, socket.signal).catch((cause) => {
      throw new ConnectionError(cause);
    });
    opened.push(connection.on('error', lose).on('close', lose));
    watchPermit(endpoint, connection, ending.signal, lose);
    const channel = await connection.createConfirmChannel();
    // Closing the channel first flushes its acknowledgements.
    opened.unshift(channel.on('error', close));
    const link = { connection, channel, closed: ending.signal, close };
    await prepare(link);
    ending.signal.throwIfAborted();
    return link;
  } catch (error) {
    close(error as Error);
    throw ending.signal.reason;
  } finally {
    clearTimeout(timer);
  }
}

/** Runs a request on a separate channel, because the broker closes the channel if it refuses the request. */
export async function onSpareChannel(
  { connection }: Link,
  request: (channel: Channel) => Promise<unknown>,
): Promise<void> {
  const channel = await connection.createChannel();
  channel.on('error', () => {});
  await request(channel);
  await channel.close();
}

async function dial(endpoint: Endpoint, signal: AbortSignal): Promise<ChannelModel> {
  const { username, password } = endpoint.credentials();
  const url = new URL(endpoint.url);
  if (!url.searchParams.has('heartbeat')) url.searchParams.set('heartbeat', String(HEARTBEAT_SECONDS));
  const options = {
    credentials: credentials.plain(username, password),
    clientProperties: { connection_name: 'fsched' },
    ...(endpoint.permit && { lookup: lookupFor(endpointOf(url), judgeBy(await endpoint.permit())) }),
    signal,
    noDelay: true,
    // With `heartbeat=0`, only TCP keep-alive detects a broker that has vanished.
    keepAlive: true,
    keepAliveDelay: HEARTBEAT_SECONDS * 1000,
  };
  return connect(url.href, options).catch((error: Error) => {
    // amqplib drops the broker's explanation at this step of the handshake.
    // biome-ignore lint/plugin: The message is amqplib's.
    if (!error.message.startsWith('Expected ConnectionOpenOk')) throw error;
    throw new Error(
      'the broker refused the virtual host; check that it exists and that the user has access to it',
    );
  });
}

/** Ends a connection that a change of the tenant's network rules forbids. */
function watchPermit(
  { url, permit }: Endpoint,
  model: ChannelModel,
  closed: AbortSignal,
  lose: (cause: Error) => void,
): void {
  if (permit === null || closed.aborted) return;
  const endpoint = endpointOf(new URL(url));
  // amqplib's types omit the socket.
  const address: string = Object(model.connection).stream.remoteAddress ?? '';
  const timer = setInterval(async () => {
    const judge = judgeBy(await permit());
    if (!judge.permits(endpoint, address)) lose(judge.refusalOf(endpoint, [address]));
  }, REVIEW_MS);
  closed.addEventListener('abort', () => clearInterval(timer));
}

async function disconnect(
  opened: readonly (Channel | ChannelModel)[],
  socket: AbortController,
): Promise<void> {
  const timer = setTimeout(() => socket.abort(), CLOSE_TIMEOUT_MS);
  // The channel or the connection may be closed already.
  for (const each of opened) await each.close().catch(() => {});
  clearTimeout(timer);
  socket.abort();
}
