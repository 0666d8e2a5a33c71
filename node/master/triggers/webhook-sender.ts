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
import { type PendingEvent, WEBHOOK_SECRETS, type Webhook } from '../../../protocols/schema/webhook.ts';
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
/**
 * Stored as the reason of each dropped event. Do not reword it: later masters recognize a disabled webhook by this
 * text.
 */
const GONE = 'disabled after the response 410 Gone; delete the webhook and add it again';

/** Posts JSON. Never rejects. */
export type Post = (
  url: string,
  headers: Readonly<Record<string, string>>,
  body: string,
  tenant: string | null,
) => Promise<Outcome<void, PostFailure>>;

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
  readonly #retries = new Map<string, RetryState>();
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

  /** Sends one message, unless the webhook is paused or disabled. Returns whether it was delivered. */
  async notify(webhook: Webhook, id: string, message: Message): Promise<boolean> {
    if (this.#isGone(webhook.id) || this.#throttle.isPaused(webhook.id)) return false;
    const sent = await this.#post(webhook, id, message);
    this.#note(webhook.id, sent);
    return sent.ok;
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
    if (webhooks.isEmpty) return;
    for (const { webhook, pending } of webhooks.all())
      if (pending.length > 0 && !this.#busy.has(webhook.id) && !this.#throttle.isPaused(webhook.id))
        void this.#deliverPending(webhook, pending);
  }

  async #deliverPending(webhook: Webhook, pending: readonly PendingEvent[]): Promise<void> {
    this.#busy.add(webhook.id);
    const nowMs = this.#deps.clock.monotonicMs();
    const due = pending.filter(
      ({ runId }) => (this.#retries.get(`${webhook.id} ${runId}`)?.retryAtMs ?? nowMs) <= nowMs,
    );
    const deliver = async (event: PendingEvent): Promise<void> => {
      if (this.#stop !== null && !this.#throttle.isPaused(webhook.id)) await this.#deliver(webhook.id, event);
    };
    try {
      await pMap(due, deliver, { concurrency: MAX_CONCURRENT });
    } catch (error) {
      this.#deps.logger.error(
        { err: error, webhook: webhook.name, tenant: webhook.tenant },
        'webhook could not be processed',
      );
    } finally {
      this.#busy.delete(webhook.id);
    }
  }

  async #deliver(id: string, { runId, endedAtMs }: PendingEvent): Promise<void> {
    const { stateStore, clock, random, logger } = this.#deps;
    const run = await this.#deps.history.run(runId);
    // A backlog takes long to send. Meanwhile the webhook may be deleted, or its secret sealed under a new key.
    const webhook = stateStore.webhooks.get(id)?.webhook;
    if (!webhook || !stateStore.webhooks.isPending(id, runId)) return;
    if (this.#isGone(id)) return this.#settle(webhook, runId, GONE);
    if (!run) return this.#settle(webhook, runId, 'the run expired before its event was delivered');
    const sent = await this.#send(webhook, run);
    this.#note(id, sent);
    if (sent.ok) return this.#settle(webhook, runId, null);
    if (this.#isGone(id)) return this.#settle(webhook, runId, GONE);
    if (certainMs(clock) - endedAtMs > GIVE_UP_MS) return this.#settle(webhook, runId, sent.error.message);
    const key = `${webhook.id} ${runId}`;
    const failures = (this.#retries.get(key)?.failures ?? 0) + 1;
    const retryAtMs = clock.monotonicMs() + withJitter(backOff(RETRY, failures - 1), random);
    this.#retries.set(key, { failures, retryAtMs });
    logger.debug(
      { webhook: webhook.name, tenant: webhook.tenant, run: runId, reason: sent.error.message },
      'webhook delivery failed',
    );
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
    return post(url, { ...standard, ...headers }, body, webhook.tenant ?? null);
  }

  async #settle({ id, name, tenant }: Webhook, runId: string, failure: string | null): Promise<void> {
    const { propose, clock, logger } = this.#deps;
    this.#retries.delete(`${id} ${runId}`);
    if (failure !== null && !this.#wasGone(id))
      logger.warn({ webhook: name, tenant, run: runId, reason: failure }, 'webhook event dropped');
    await propose({ type: 'webhook-settle', id, runId, atMs: clock.nowMs(), failure });
  }
}
