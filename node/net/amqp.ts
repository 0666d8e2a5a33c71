/** Connects to an AMQP 0-9-1 broker with amqplib, within the dial rules. */
import { setMaxListeners } from 'node:events';
import { isIP } from 'node:net';
import { type ChannelModel, type ConfirmChannel, connect, credentials } from 'amqplib';
import { Mutex } from '../lib/mutex.ts';
import { toDelivery } from './amqp-delivery.ts';
import type { BrokerSession, ConnectBroker, Credentials, Delivery, QueueAddress } from './broker.ts';
import type { DialRules } from './dial-rules.ts';
import { forbidden, lookupBy } from './http-post.ts';

const OPEN_TIMEOUT_MS = 15_000;
const CLOSE_TIMEOUT_MS = 1_000;
/** Bounds how long the broker keeps messages for a master whose machine has vanished. */
const HEARTBEAT_SECONDS = 15;
const NOT_FOUND = 404;

type Rules = Pick<DialRules, 'permitsOutside'>;

export async function connectAmqp(
  rules: Rules,
  ...[address, login, signal]: Parameters<ConnectBroker>
): Promise<AmqpSession> {
  signal.throwIfAborted();
  const session = new AmqpSession(address, (closed) => connectAmqp(rules, address, login, closed));
  const onAbort = (): void => session.close();
  signal.addEventListener('abort', onAbort);
  session.closed.addEventListener('abort', () => signal.removeEventListener('abort', onAbort));
  const timer = setTimeout(
    () => session.close(new Error(`the broker did not respond within ${OPEN_TIMEOUT_MS / 1000} s`)),
    OPEN_TIMEOUT_MS,
  );
  await session.open(rules, login).catch((error: Error) => session.close(error));
  clearTimeout(timer);
  session.closed.throwIfAborted();
  return session;
}

class AmqpSession implements BrokerSession {
  readonly #address: QueueAddress;
  readonly #connectAgain: (signal: AbortSignal) => Promise<AmqpSession>;
  readonly #isolation = new Mutex();
  readonly #ending = new AbortController();
  readonly #socket = new AbortController();
  readonly closed = this.#ending.signal;
  blocked: string | null = null;
  #connection: ChannelModel | null = null;
  #channel: ConfirmChannel | null = null;
  #isolated: AmqpSession | null = null;

  constructor(address: QueueAddress, connectAgain: (signal: AbortSignal) => Promise<AmqpSession>) {
    this.#connectAgain = connectAgain;
    this.#address = address;
    // Every message in progress listens.
    setMaxListeners(0, this.closed);
  }

  async open(rules: Rules, { username, password }: Credentials): Promise<void> {
    const { queue, deadLetterQueue, prefetch } = this.#address;
    const url = new URL(this.#address.url);
    const host = url.hostname.replace(/^\[|\]$/g, '');
    // An IP address bypasses `lookup`.
    if (isIP(host) !== 0 && !rules.permitsOutside(host)) throw new Error(forbidden(host));
    if (!url.searchParams.has('heartbeat')) url.searchParams.set('heartbeat', String(HEARTBEAT_SECONDS));
    const options = {
      credentials: credentials.plain(username, password),
      clientProperties: { connection_name: 'fsched' },
      lookup: lookupBy(rules),
      signal: this.#socket.signal,
      noDelay: true,
    };
    const connection = await connect(url.href, options).catch((error: Error) => {
      // amqplib drops the broker's explanation at this step of the handshake.
      if (!error.message.startsWith('Expected ConnectionOpenOk')) throw error;
      throw new Error(
        'the broker refused the virtual host; check that it exists and that the user has access to it',
      );
    });
    this.#connection = connection;
    const close = (error?: Error): void => this.close(error);
    connection.on('error', close).on('close', close);
    connection.on('blocked', (reason) => {
      this.blocked = `the broker blocks publishers: ${reason}`;
    });
    connection.on('unblocked', () => {
      this.blocked = null;
    });
    const channel = await connection.createConfirmChannel();
    this.#channel = channel;
    channel.on('error', close);
    // Only dead letters are mandatory. A return precedes its confirmation, so the original is never acknowledged.
    channel.on('return', () => close(new Error(`the dead-letter queue ${deadLetterQueue} was deleted`)));
    await channel.checkQueue(queue);
    if (deadLetterQueue !== null && !(await exists(connection, deadLetterQueue)))
      await channel.assertQueue(deadLetterQueue, { durable: true });
    await channel.prefetch(prefetch);
  }

  async consume(onDelivery: (delivery: Delivery) => void): Promise<void> {
    const { queue, deadLetterQueue } = this.#address;
    const channel = this.#channel;
    await channel?.consume(queue, (message) => {
      if (message === null) this.close(new Error(`queue ${queue} was deleted or became unavailable`));
      else if (!this.closed.aborted)
        onDelivery(
          toDelivery(message, {
            channel,
            deadLetterQueue,
            closed: this.closed,
            isolate: (publish) => this.#isolate(publish),
          }),
        );
    });
  }

  /** One at a time, so that a publication that ends the connection takes no other with it. */
  #isolate(publish: (channel: ConfirmChannel) => Promise<void>): Promise<void> {
    return this.#isolation.take(async () => {
      if (this.#isolated === null || this.#isolated.closed.aborted)
        this.#isolated = await this.#connectAgain(this.closed);
      const session = this.#isolated;
      if (session.#channel !== null) await publish(session.#channel).catch(() => session.close());
    });
  }

  close(reason = new Error('the connection was closed')): void {
    if (this.closed.aborted) return;
    this.#ending.abort(reason);
    // Not from within one of amqplib's events, while it is changing its own state.
    queueMicrotask(() => void this.#disconnect());
  }

  async #disconnect(): Promise<void> {
    const timer = setTimeout(() => this.#socket.abort(), CLOSE_TIMEOUT_MS);
    // Closing the channel first flushes its acknowledgements. Either may be closed already.
    await this.#channel?.close().catch(() => {});
    await this.#connection?.close().catch(() => {});
    clearTimeout(timer);
    this.#socket.abort();
  }
}

/** Declaring an existing queue fails if its arguments differ, and a failed check closes its channel. */
async function exists(connection: ChannelModel, queue: string): Promise<boolean> {
  const channel = await connection.createChannel();
  channel.on('error', () => {});
  try {
    await channel.checkQueue(queue);
  } catch (error) {
    if ((error as { readonly code?: unknown }).code === NOT_FOUND) return false;
    throw error;
  }
  await channel.close();
  return true;
}
