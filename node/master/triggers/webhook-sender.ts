/**
 * Delivers an event for each finished run, following Standard Webhooks (https://www.standardwebhooks.com). Delivery is
 * at least once, because a new master repeats any delivery that was not committed. A failed delivery is retried with
 * backoff for a day. Each event is retried on its own, so that one failing event does not block the others.
 */

import { createHmac } from 'node:crypto';
import pMap from 'p-map';
import { fail, type Outcome } from '../../../protocols/schema/outcome.ts';
import type { Run } from '../../../protocols/schema/run.ts';
import type { TraceParent } from '../../../protocols/schema/trace.ts';
import { WEBHOOK_SECRETS, type Webhook } from '../../../protocols/schema/webhook.ts';
import { type BackOffRange, backOff, withJitter } from '../../base/lib/back-off.ts';
import { type Cancel, type Clock, certainMs, type Logger, type Random } from '../../base/lib/ports.ts';
import { VERSION } from '../../base/lib/version.ts';
import type { PostFailure } from '../../base/net/http-client.ts';
import { type Tracing, traced } from '../../base/tracing/tracing.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { RunHistory } from '../../cluster/store/history/run-history.ts';
import type { SecretService } from '../access/secret-service.ts';
import type { Propose } from '../propose.ts';
import { WebhookThrottle } from './webhook-throttle.ts';

const PERIOD_MS = 1_000;
/** The maximum number of concurrent requests to one webhook. */
const MAX_CONCURRENT = 8;
const RETRY: BackOffRange = { firstMs: 5_000, longestMs: 3_600_000 };
const GIVE_UP_MS = 86_400_000;
/** Every node holds the pending events in memory. Beyond `events`, those older than `graceMs` are dropped. */
export const BACKLOG = { events: 100_000, graceMs: 3_600_000 };
/**
 * Stored as the reason of each dropped event. Do not reword it: later masters recognize a disabled webhook by this
 * text.
 */
const GONE = 'disabled after the response 410 Gone; delete the webhook and add it again';

/**
 * Discord's API gives Retry-After in milliseconds before version 8. The addresses that Discord shows have no version,
 * which means 6 (https://discord.com/developers/docs/reference#api-versioning).
 */
const OLD_DISCORD = /^\/api(?:\/v[67])?\/webhooks\/\d+\//;

/** Posts JSON. Never rejects. */
export type Post = (
  url: string,
  headers: Readonly<Record<string, string>>,
  body: string,
  tenant: string | null,
) => Promise<Outcome<void, PostFailure>>;

/** After `refused`, another text may be taken. */
export type Delivery = 'delivered' | 'refused' | 'failed';

export interface Message {
  /** The content type is JSON, unless one is given here. */
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

export interface WebhookSenderDependencies {
  readonly stateStore: Pick<StateStore, 'webhooks'>;
  readonly history: Pick<RunHistory, 'run'>;
  readonly secretService: Pick<SecretService, 'open'>;
  readonly post: Post;
  /** The JSON body of the event for a finished run. */
  readonly eventOf: (run: Run) => string;
  readonly propose: Propose;
  /** Absent if tracing is disabled. */
  readonly tracing?: Tracing;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

interface RetryState {
  readonly failures: number;
  /** When to retry, by the monotonic clock. */
  readonly retryAtMs: number;
}

export class WebhookSender {
  readonly #deps: WebhookSenderDependencies;
  /** The retry state, by webhook and run. */
  readonly #retries = new Map<string, Map<string, RetryState>>();
  /** Why the latest delivery failed, by webhook. */
  readonly #lastErrors = new Map<string, string>();
  readonly #busy = new Set<string>();
  /** Webhooks that responded with 410 Gone, including those whose response is not committed yet. */
  readonly #gone = new Set<string>();
  readonly #throttle: WebhookThrottle;
  #stop: Cancel | null = null;

  constructor(dependencies: WebhookSenderDependencies) {
    this.#deps = dependencies;
    this.#throttle = new WebhookThrottle(dependencies.clock);
  }

  start(): void {
    this.#stop = this.#deps.clock.every(PERIOD_MS, () => this.#tick());
  }

  stop(): void {
    this.#stop?.();
    this.#stop = null;
  }

  /** Why the latest delivery failed; null if it succeeded, or if there was none. */
  lastErrorOf(webhookId: string): string | null {
    return this.#isGone(webhookId) ? GONE : (this.#lastErrors.get(webhookId) ?? null);
  }

  /** Sends one message, unless the webhook is paused or disabled. */
  async notify(webhook: Webhook, id: string, message: Message): Promise<Delivery> {
    if (this.#isGone(webhook.id) || this.#throttle.isPaused(webhook.id)) return 'failed';
    const sent = await this.#post(webhook, id, message);
    this.#note(webhook.id, sent);
    if (sent.ok) return 'delivered';
    const { status = 0 } = sent.error;
    return status >= 400 && status < 500 ? 'refused' : 'failed';
  }

  #note(id: string, sent: Outcome<void, PostFailure>): void {
    if (sent.ok) return void this.#lastErrors.delete(id);
    if (sent.error.status === 410) this.#gone.add(id);
    this.#throttle.record(id, sent.error);
    this.#lastErrors.set(id, sent.error.message);
  }

  #isGone(id: string): boolean {
    return this.#gone.has(id) || this.#wasGone(id);
  }

  #wasGone(id: string): boolean {
    // biome-ignore lint/plugin: The log stores only the text of a dropped event's reason.
    return this.#deps.stateStore.webhooks.get(id)?.lastGivenUp?.reason === GONE;
  }

  #tick(): void {
    const { webhooks } = this.#deps.stateStore;
    for (const id of this.#retries.keys()) if (!webhooks.get(id)) this.#retries.delete(id);
    for (const webhook of webhooks.definitions()) {
      const [oldest] = webhooks.pendingOf(webhook.id).values();
      if (oldest === undefined || this.#busy.has(webhook.id)) continue;
      if (!this.#throttle.isPaused(webhook.id) || this.#whyStale(webhook.id, oldest) !== null)
        void this.#deliverPending(webhook);
    }
  }

  /** Why an event is dropped without a further attempt; null if it is not. */
  #whyStale(id: string, endedAtMs: number): string | null {
    const { stateStore, clock } = this.#deps;
    const ageMs = certainMs(clock) - endedAtMs;
    if (ageMs > BACKLOG.graceMs && stateStore.webhooks.pendingOf(id).size > BACKLOG.events)
      return `more than ${BACKLOG.events} events were pending`;
    return ageMs > GIVE_UP_MS ? (this.#lastErrors.get(id) ?? null) : null;
  }

  async #deliverPending({ id, name, tenant }: Webhook): Promise<void> {
    const { stateStore, clock, logger } = this.#deps;
    this.#busy.add(id);
    const nowMs = clock.monotonicMs();
    const retries = this.#retries.getOrInsert(id, new Map());
    const pending = stateStore.webhooks.pendingOf(id);
    // The backlog can be large, so it is not copied. Events that arrive meanwhile wait for the next round.
    const due = pending
      .entries()
      .take(pending.size)
      .filter(([runId]) => (retries.get(runId)?.retryAtMs ?? nowMs) <= nowMs);
    const dropped = { count: 0, reason: '' };
    const settle = async (runId: string, failure: string | null): Promise<void> => {
      retries.delete(runId);
      if (failure !== null && !this.#wasGone(id))
        Object.assign(dropped, { count: dropped.count + 1, reason: failure });
      await this.#deps.propose({ type: 'webhook-settle', id, runId, atMs: clock.nowMs(), failure });
    };
    const deliver = async ([runId, endedAtMs]: readonly [string, number]): Promise<void> => {
      if (this.#stop === null) return;
      const failure = this.#whyStale(id, endedAtMs) ?? (await this.#attempt(id, runId));
      if (failure !== undefined) await settle(runId, failure);
    };
    try {
      await pMap(due, deliver, { concurrency: MAX_CONCURRENT });
    } catch (error) {
      logger.error({ err: error, webhook: name, tenant }, 'webhook could not be processed');
    } finally {
      this.#busy.delete(id);
    }
    if (dropped.count > 0) logger.warn({ webhook: name, tenant, ...dropped }, 'webhook events dropped');
  }

  /** Returns null after a delivery, the reason to drop the event, or undefined if the event stays. */
  async #attempt(id: string, runId: string): Promise<string | null | undefined> {
    const { stateStore, clock, random, logger } = this.#deps;
    if (this.#throttle.isPaused(id)) return undefined;
    const run = await this.#deps.history.run(runId);
    // A backlog takes long to send. Meanwhile the webhook may be deleted, or its secret sealed under a new key.
    const webhook = stateStore.webhooks.get(id)?.webhook;
    if (!webhook || !stateStore.webhooks.pendingOf(id).has(runId)) return undefined;
    if (this.#isGone(id)) return GONE;
    if (!run) return 'the run expired before its event was delivered';
    const sent = await this.#send(webhook, run);
    this.#note(id, sent);
    if (sent.ok) return null;
    if (this.#isGone(id)) return GONE;
    const retries = this.#retries.get(id);
    const failures = (retries?.get(runId)?.failures ?? 0) + 1;
    const retryAtMs = clock.monotonicMs() + withJitter(backOff(RETRY, failures - 1), random);
    retries?.set(runId, { failures, retryAtMs });
    logger.debug(
      { webhook: webhook.name, tenant: webhook.tenant, run: runId, reason: sent.error.message },
      'webhook delivery failed',
    );
    // Other events may succeed in between, and so clear the last error.
    return this.#whyStale(id, stateStore.webhooks.pendingOf(id).get(runId) ?? clock.nowMs()) ?? undefined;
  }

  async #send(webhook: Webhook, run: Run): Promise<Outcome<void, PostFailure>> {
    const { spec } = run;
    const body = this.#deps.eventOf(run);
    const step = {
      cause: this.#deps.tracing?.ofRun(spec),
      name: 'webhook',
      side: 'client',
      attributes: { 'fsched.webhook': webhook.name },
    } as const;
    const send = (at: TraceParent | null) => {
      const traceparent = at ?? spec.traceparent;
      return this.#post(webhook, spec.id, { headers: { ...(traceparent && { traceparent }) }, body });
    };
    return traced(this.#deps, step, send, (sent) => (sent.ok ? null : sent.error.message));
  }

  async #post(webhook: Webhook, id: string, { headers, body }: Message): Promise<Outcome<void, PostFailure>> {
    const { secretService, clock, post } = this.#deps;
    const opened = secretService.open(`webhook ${webhook.id}`, webhook.secrets);
    if (!opened.ok) return fail(opened.error);
    const timestamp = String(Math.floor(clock.nowMs() / 1000));
    const secretOf = (name: string) => opened.value.find((each) => each.name === name)?.value;
    const key = secretOf(WEBHOOK_SECRETS.signing);
    const signature = key && createHmac('sha256', key).update(`${id}.${timestamp}.${body}`).digest('base64');
    if (signature === undefined && webhook.events === undefined)
      return fail({ message: 'it has no signing secret: create it again' });
    const standard = {
      'content-type': 'application/json',
      'user-agent': `fsched/${VERSION}`,
      'webhook-id': id,
      'webhook-timestamp': timestamp,
      ...(signature && { 'webhook-signature': `v1,${signature}` }),
    };
    const address = secretOf(WEBHOOK_SECRETS.address);
    const url = address ? Buffer.from(address).toString() : webhook.url;
    const sent = await post(url, { ...standard, ...headers }, body, webhook.tenant ?? null);
    if (sent.ok || !sent.error.retryAfterMs || !OLD_DISCORD.test(new URL(url).pathname)) return sent;
    return fail({ ...sent.error, retryAfterMs: sent.error.retryAfterMs / 1000 });
  }
}
