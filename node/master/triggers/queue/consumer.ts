/**
 * Consumes the queue of one trigger while this node is master. A message is acknowledged last: after its run has
 * finished and the broker has confirmed the reply. The broker therefore holds all unfinished work. After a crash the
 * broker delivers the message again, the idempotency key finds the existing run, and the next master sends the reply.
 *
 * A quorum queue drops a message after too many deliveries, and each session that ends requeues its messages. A new
 * session therefore starts only when messages can be finished. A stall does not end the current session, because
 * cancelling the session would delete an auto-delete queue. The prefetch limit already stops further deliveries.
 */

import { once, setMaxListeners } from 'node:events';
import type { Trigger } from '../../../../protocols/schema/trigger.ts';
import { backOff, withJitter } from '../../../base/lib/back-off.ts';
import { pause } from '../../../base/lib/pause.ts';
import type { Logger } from '../../../base/lib/ports.ts';
import {
  type Broker,
  type ConnectBroker,
  ConnectionError,
  type Credentials,
  type Delivery,
  reasonOf,
} from '../../../base/net/broker.ts';
import type { PermitFor } from '../../../base/net/outbound-policy.ts';
import { RESTORE_KEY } from '../../../base/secrets/key-ring.ts';
import { useOfTrigger } from '../../../cluster/state/outside-uses.ts';
import type { StateStore } from '../../../cluster/state/state-store.ts';
import type { SecretService } from '../../access/secret-service.ts';
import { resolveFunction } from '../../names.ts';
import { Job, type JobDependencies, RETRY } from './job.ts';
import { fingerprintOf } from './message-keys.ts';

const AT_RISK =
  "a message was interrupted twice, and its queue limits deliveries; consuming resumes when it has finished. If its run is that long, raise the broker's consumer_timeout";

export interface ConsumerDependencies extends JobDependencies {
  readonly stateStore: StateStore;
  readonly secretService: Pick<SecretService, 'open'>;
  readonly connectBroker: ConnectBroker;
  readonly permitFor: PermitFor;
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
  readonly #stopping = new AbortController();
  readonly #unfinished = new Set<Job>();
  /** Jobs whose delivery belongs to the current broker session, and is not yet acknowledged or rejected. */
  readonly #held = new Set<Job>();
  /** Jobs whose message went back to the queue, oldest first. A job continues when its message is redelivered. */
  #requeued: { readonly fingerprint: string; readonly job: Job }[] = [];
  readonly #totals = { succeeded: 0, deadLettered: 0, lastFailure: null as string | null };
  #broker: Broker | null = null;
  #isConnected = false;
  #connectionError: string | null = null;

  constructor(trigger: Trigger, dependencies: ConsumerDependencies) {
    this.#trigger = trigger;
    this.#deps = dependencies;
    const { name, tenant } = trigger.settings;
    this.#logger = dependencies.logger.child({ trigger: name, tenant });
    // Every job adds an abort listener.
    setMaxListeners(0, this.#stopping.signal);
  }

  start(): void {
    void this.#stayConnected();
  }

  stop(): void {
    this.#stopping.abort();
  }

  get functionName(): string {
    return this.#trigger.settings.functionName;
  }

  get status(): ConsumerStatus {
    const counts = { ...this.#totals, inProgress: this.#unfinished.size };
    const stall = this.#stall();
    const error = stall === null ? (this.#broker?.blocked ?? null) : reasonOf(stall);
    if (this.#isConnected) return { state: error === null ? 'consuming' : 'stalled', error, ...counts };
    if (stall !== null)
      return { state: stall instanceof ConnectionError ? 'disconnected' : 'stalled', error, ...counts };
    const cause = this.#connectionError;
    return { state: cause === null ? 'connecting' : 'disconnected', error: cause, ...counts };
  }

  /** Why no broker session may start now, as an error or as text; null if a session may start. */
  #stall(): unknown {
    const { tenant, functionName: name } = this.#trigger.settings;
    const target = resolveFunction(this.#deps.stateStore, { tenant, name });
    if (!target.ok) return target.error.message;
    const jobs = [...this.#unfinished];
    const isAtRisk = !this.#isConnected && jobs.some(({ delivery }) => delivery.nearsDeliveryLimit);
    return jobs.find(({ stall }) => stall !== null)?.stall ?? (isAtRisk ? AT_RISK : null);
  }

  async #stayConnected(): Promise<void> {
    const { clock, random } = this.#deps;
    const { signal } = this.#stopping;
    for (let failures = 0; !signal.aborted; failures++) {
      const startedMs = clock.monotonicMs();
      const reason = await this.#consume(signal).catch(reasonOf);
      if (signal.aborted) return;
      if (reason !== this.#connectionError) this.#logger.warn({ reason }, 'trigger is disconnected');
      this.#connectionError = reason;
      if (clock.monotonicMs() - startedMs > RETRY.longestMs) failures = 0;
      await pause(clock, withJitter(backOff(RETRY, failures), random), signal);
    }
  }

  /** Consumes messages for one broker session. Rejects with the reason why the session ended. */
  async #consume(signal: AbortSignal): Promise<never> {
    const { connectBroker, permitFor, clock } = this.#deps;
    const { settings } = this.#trigger;
    const access = {
      credentials: () => this.#credentials(),
      permit: () => permitFor(useOfTrigger(settings)),
    };
    this.#broker ??= await connectBroker(settings, access, signal);
    while (this.#stall() !== null) {
      await pause(clock, RETRY.firstMs, signal);
      signal.throwIfAborted();
    }
    try {
      const closed = await this.#broker.consume((delivery) => this.#receive(delivery));
      this.#isConnected = true;
      this.#connectionError = null;
      this.#logger.info({}, 'trigger is consuming');
      if (!closed.aborted) await once(closed, 'abort');
      throw closed.reason;
    } finally {
      this.#isConnected = false;
      for (const job of this.#held) this.#requeued.push({ fingerprint: fingerprintOf(job.delivery), job });
      this.#held.clear();
      // Bound the list, because some messages go to another consumer and never come back.
      this.#requeued = this.#requeued.slice(-2 * this.#trigger.settings.prefetch);
    }
  }

  /** The credentials are read for each connection, because they may have been replaced or sealed under a new key. */
  #credentials(): Credentials {
    const { id, secrets } = this.#deps.stateStore.triggers.get(this.#trigger.id) ?? this.#trigger;
    const opened = this.#deps.secretService.open(`trigger ${id}`, secrets);
    if (!opened.ok)
      throw new Error(
        `the credentials cannot be unsealed (${opened.error.code}); ${RESTORE_KEY}, or add the trigger again`,
      );
    const [username = '', password = ''] = opened.value.map(({ value }) => Buffer.from(value).toString());
    return { username, password };
  }

  #receive(delivery: Delivery): void {
    const fingerprint = delivery.redelivered && this.#requeued.length > 0 ? fingerprintOf(delivery) : null;
    const at = this.#requeued.findIndex((each) => each.fingerprint === fingerprint);
    const known = at === -1 ? undefined : this.#requeued.splice(at, 1)[0]?.job;
    const job = known ?? new Job(delivery, this.#trigger, this.#deps);
    job.delivery = delivery;
    this.#held.add(job);
    if (known) this.#settle(job);
    else void this.#run(job);
  }

  async #run(job: Job): Promise<void> {
    this.#unfinished.add(job);
    // `job.run` rejects when the consumer stops, and the broker then delivers the message again.
    await job.run(this.#stopping.signal).catch(() => {});
    this.#unfinished.delete(job);
    this.#settle(job);
  }

  #settle(job: Job): void {
    if (!this.#held.has(job) || !job.settle()) return;
    this.#held.delete(job);
    const failure = job.outcome?.failure ?? null;
    this.#totals[failure === null ? 'succeeded' : 'deadLettered'] += 1;
    this.#totals.lastFailure = failure ?? this.#totals.lastFailure;
  }
}
