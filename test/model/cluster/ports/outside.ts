/** What simulated nodes reach outside their cluster. Each receiver records what it gets, and can be made to fail. */

import { pause } from '../../../../node/base/lib/pause.ts';
import type { Clock, Random } from '../../../../node/base/lib/ports.ts';
import { type Authority, AuthorityError } from '../../../../node/base/net/authority.ts';
import type { Broker } from '../../../../node/base/net/broker.ts';
import { selfSigned } from '../../../../node/base/net/self-signed.ts';
import { LocalLinks } from '../../../../node/calls/gateway/call-links.ts';
import { SourceHost } from '../../../../node/calls/sources/host.ts';
import type { QueueSending, Source } from '../../../../node/calls/sources/types.ts';
import type { System } from '../../../../node/daemon/system.ts';
import { fail, succeed } from '../../../../protocols/schema/outcome.ts';
import { unconfined } from '../../../support/builders/permits.ts';
import { Queues } from './queues.ts';
import { Repositories } from './restic.ts';

const ROUND_TRIP_MS = 30;
const CERTIFICATE_MS = 90 * 86_400_000;

export interface Post {
  readonly atMs: number;
  readonly url: string;
  readonly headers: Readonly<Record<string, unknown>>;
  readonly body: string;
}

type Receiver = 'http' | 'broker' | 'authority';
type OutsidePorts = Pick<
  System,
  'postBy' | 'connectBroker' | 'spawnHost' | 'loadAuthority' | 'resticFor' | 'lookUp'
>;

export class Outside {
  readonly repositories = new Repositories();
  /** The messages that wait for triggers, by a RabbitMQ queue's name or an SQS queue's URL. */
  readonly queues = new Queues();
  /** The requests that were accepted: those of webhooks, heartbeats and HTTP destinations. */
  readonly posts: Post[] = [];
  /** The messages that SQS queues have accepted. */
  readonly queued: QueueSending[] = [];
  /** The names for which certificates were issued. */
  readonly issued: string[] = [];
  /** Returns the error of a receiver that fails now, or null. */
  fault: (receiver: Receiver, address: string) => string | null = () => null;
  readonly #pair = selfSigned('simulated');

  portsOf(clock: Clock, random: Random): OutsidePorts {
    const reach = async (receiver: Receiver, address: string): Promise<string | null> => {
      await pause(clock, ROUND_TRIP_MS);
      return this.fault(receiver, address);
    };
    const reaching = async <T>(receiver: Receiver, address: string, result: () => T): Promise<T> => {
      const message = await reach(receiver, address);
      if (message === null) return result();
      throw receiver === 'authority' ? new AuthorityError('FAILED', message) : new Error(message);
    };
    const authority: Authority = {
      newKey: async () => this.#pair.key,
      register: (url) =>
        reaching('authority', url, () => ({ url: `${url}/account`, thumbprint: 'a'.repeat(43) })),
      order: ({ url }, name) => reaching('authority', name, () => `${url}/${random.id()}`),
      complete: (_account, { name }) =>
        reaching('authority', name, () => {
          this.issued.push(name);
          return {
            chain: this.#pair.cert,
            validFromMs: clock.nowMs(),
            validToMs: clock.nowMs() + CERTIFICATE_MS,
          };
        }),
    };
    const sessionAt = (address: string, signal: AbortSignal): AbortSignal => {
      const lost = new AbortController();
      const stop = clock.every(1000, () => {
        const message = this.fault('broker', address);
        if (message !== null) lost.abort(new Error(message));
        if (message !== null || signal.aborted) stop();
      });
      return AbortSignal.any([signal, lost.signal]);
    };
    const sourceAt = (address: string, queue: string): Source => ({
      check: () => reaching('broker', address, () => undefined),
      backlog: () => reaching('broker', address, () => ({ messages: 0, partitions: null })),
      next: async (signal) => {
        await pause(clock, 5000, signal);
        return reaching('broker', address, () => (signal.aborted ? null : this.queues.batchOf(queue, clock)));
      },
      eventOf: (messages) => `{"Records":[${messages.map(({ json }) => json).join()}]}`,
      async close() {},
    });
    return {
      lookUp: async () => [{ address: '203.0.113.1', family: 4 }],
      resticFor: (options) => this.repositories.resticFor(options, clock),
      loadAuthority: async () => authority,
      postBy: () => async (url, headers, body) => {
        const message = await reach('http', url);
        if (message !== null) return fail({ message });
        this.posts.push({ atMs: clock.nowMs(), url, headers: { ...headers }, body });
        return succeed(undefined);
      },
      connectBroker: async ({ url, queue }, _access, signal): Promise<Broker> => ({
        blocked: null,
        check: () => reaching('broker', url, () => undefined),
        consume: (onDelivery) =>
          reaching('broker', url, () => {
            const session = sessionAt(url, signal);
            this.queues.consume(queue, clock, session, onDelivery);
            return session;
          }),
      }),
      spawnHost: (onMessage) => {
        const links = new LocalLinks(clock);
        const host = new SourceHost({
          confine: unconfined,
          clock,
          random,
          connect: async ({ settings }) => sourceAt(settings.name, settings.sqs?.queueUrl ?? ''),
          callGateway: (address, { tenant, functionName }, call) =>
            links.callByName(address, { tenant, reference: functionName }, call),
          send: (message) => clock.soon(() => onMessage(message)),
          sendToQueue: async (sending) => {
            const message = await reach('broker', sending.queue.queueUrl);
            if (message === null) this.queued.push(sending);
            return message === null ? succeed(undefined) : fail({ message, isFinal: false });
          },
        });
        return {
          send: (message) => clock.soon(() => host.receive(message)),
          end: async () => host.receive({ type: 'assign', assignments: [], hasTenants: false }),
        };
      },
    };
  }
}
