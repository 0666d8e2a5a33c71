/**
 * Consumes the queue of one trigger while this node is master. A message is acknowledged last: after its run has
 * finished and the broker has confirmed the reply. The broker therefore holds all unfinished work. After a crash it
 * delivers the message again, the idempotency key finds the existing run, and the next master sends the reply.
 */
import { once } from 'node:events';
import type { Trigger } from '../../../../protocols/schema/trigger.ts';
import { type BackOffRange, backOff, spread } from '../../../lib/back-off.ts';
import { pause } from '../../../lib/pause.ts';
import type { Clock, Logger, Random } from '../../../lib/ports.ts';
import {
  type BrokerSession,
  type ConnectBroker,
  type Credentials,
  type Delivery,
  reasonOf,
} from '../../../net/broker.ts';
import type { Tables } from '../../../state/tables.ts';
import type { SecretService } from '../../access/secret-service.ts';
import { MessageKeys } from './message-keys.ts';
import { type MessageDependencies, runMessage } from './run-message.ts';

const RETRY: BackOffRange = { firstMs: 250, longestMs: 10_000 };

export interface ConsumerDependencies extends MessageDependencies {
  readonly tables: Pick<Tables, 'triggers'>;
  readonly vault: Pick<SecretService, 'open'>;
  readonly connectBroker: ConnectBroker;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

export interface ConsumerStatus {
  readonly state: 'connecting' | 'consuming' | 'stalled' | 'disconnected';
  readonly error: string | null;
  readonly inProgress: number;
  readonly succeeded: number;
  readonly deadLettered: number;
  readonly lastFailure: string | null;
}

export class QueueConsumer {
  readonly #trigger: Trigger;
  readonly #deps: ConsumerDependencies;
  readonly #logger: Logger;
  readonly #keys: MessageKeys;
  readonly #stopping = new AbortController();
  /** Unsettled deliveries, each with the reason why it is being retried. */
  readonly #active = new Map<Delivery, string | null>();
  readonly #totals = { succeeded: 0, deadLettered: 0, lastFailure: null as string | null };
  #session: BrokerSession | null = null;
  #connectionError: string | null = null;

  constructor(trigger: Trigger, dependencies: ConsumerDependencies) {
    this.#trigger = trigger;
    this.#deps = dependencies;
    this.#logger = dependencies.logger.child({
      trigger: trigger.settings.name,
      tenant: trigger.settings.tenant,
    });
    this.#keys = new MessageKeys(trigger, dependencies.random);
  }

  start(): void {
    void this.#stayConnected();
  }

  stop(): void {
    this.#stopping.abort();
  }

  get status(): ConsumerStatus {
    const counts = { ...this.#totals, inProgress: this.#active.size };
    if (this.#session === null) {
      const error = this.#connectionError;
      return { state: error === null ? 'connecting' : 'disconnected', error, ...counts };
    }
    const error =
      this.#session.blocked ?? [...this.#active.values()].find((reason) => reason !== null) ?? null;
    return { state: error === null ? 'consuming' : 'stalled', error, ...counts };
  }

  async #stayConnected(): Promise<void> {
    const { clock } = this.#deps;
    const { signal } = this.#stopping;
    for (let failures = 0; !signal.aborted; failures++) {
      const startedMs = clock.monotonicMs();
      const reason = await this.#consume().catch(reasonOf);
      if (signal.aborted) return;
      if (reason !== this.#connectionError) this.#logger.warn({ reason }, 'trigger is disconnected');
      this.#connectionError = reason;
      if (clock.monotonicMs() - startedMs > RETRY.longestMs) failures = 0;
      await this.#backOff(failures, signal);
    }
  }

  /** Rejects with the reason why the session ended. */
  async #consume(): Promise<never> {
    const session = await this.#deps.connectBroker(
      this.#trigger.settings,
      this.#credentials(),
      this.#stopping.signal,
    );
    const { closed } = session;
    try {
      await session.consume((delivery) => void this.#handle(delivery, closed));
      this.#session = session;
      this.#connectionError = null;
      this.#logger.info({}, 'trigger is consuming');
      if (!closed.aborted) await once(closed, 'abort');
      throw closed.reason;
    } finally {
      this.#session = null;
      session.close();
    }
  }

  /** Read for each connection, because they may have been replaced or sealed under a new key. */
  #credentials(): Credentials {
    const { id, secrets } = this.#deps.tables.triggers.get(this.#trigger.id) ?? this.#trigger;
    const opened = this.#deps.vault.open(`trigger ${id}`, secrets);
    if (!opened.ok)
      throw new Error(
        `the credentials cannot be unsealed (${opened.error.code}); restore the cluster-key file, or add the trigger again`,
      );
    const [username = '', password = ''] = opened.value.map(({ value }) => Buffer.from(value).toString());
    return { username, password };
  }

  async #handle(delivery: Delivery, closed: AbortSignal): Promise<void> {
    const key = this.#keys.take(delivery);
    const retry = <T>(step: () => Promise<T>): Promise<T> => this.#retry(delivery, step, closed);
    try {
      const { reply, failure } = await retry(async () => {
        const result = await runMessage(
          { message: delivery, key, settings: this.#trigger.settings },
          this.#deps,
          closed,
        );
        if (!result.ok) throw new Error(result.error.message);
        return result.value;
      });
      if (reply !== null) await retry(() => delivery.reply(reply));
      if (failure === null) {
        delivery.acknowledge();
        this.#totals.succeeded += 1;
      } else {
        const reason = reasonOf(failure);
        await retry(() => delivery.deadLetter(reason));
        this.#totals.deadLettered += 1;
        this.#totals.lastFailure = reason;
      }
    } catch {
      // The session has ended, and the broker delivers the message again.
      this.#keys.release(delivery, key);
    } finally {
      this.#active.delete(delivery);
    }
  }

  /** Rejects only when the session ends. */
  async #retry<T>(delivery: Delivery, step: () => Promise<T>, closed: AbortSignal): Promise<T> {
    for (let failures = 0; ; failures++) {
      closed.throwIfAborted();
      this.#active.set(delivery, null);
      try {
        return await step();
      } catch (error) {
        this.#active.set(delivery, reasonOf(error));
      }
      await this.#backOff(failures, closed);
    }
  }

  #backOff(failures: number, signal: AbortSignal): Promise<void> {
    return pause(this.#deps.clock, spread(backOff(RETRY, failures), this.#deps.random), signal);
  }
}
