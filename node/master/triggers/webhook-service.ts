/** Creates, shows and deletes webhooks. `WebhookSender` delivers their events. */

import { type Answer, badRequest, conflict, fail, succeed } from '../../../protocols/schema/outcome.ts';
import type { Secret } from '../../../protocols/schema/secret.ts';
import { type QualifiedName, tenantOf } from '../../../protocols/schema/tenant.ts';
import { WEBHOOK_SECRETS, type Webhook, type WebhookState } from '../../../protocols/schema/webhook.ts';
import { PeriodicService } from '../../base/lib/periodic.ts';
import type { Random } from '../../base/lib/ports.ts';
import { TenantMutex } from '../../base/lib/tenant-shares.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { limitRefusal } from '../access/cluster-limits.ts';
import { type SecretService, STALE_KEY } from '../access/secret-service.ts';
import { isTenant, unknownTenant } from '../access/tenants.ts';
import type { ServiceDependencies } from '../cluster/feature-level.ts';
import { resolveFunction, resolveWebhook } from '../names.ts';
import { unavailable } from '../propose.ts';
import type { WebhookRequest } from '../requests.ts';
import { formatOf } from './problems/messages.ts';
import type { WebhookSender } from './webhook-sender.ts';

export interface WebhookView extends WebhookState {
  /** Why the latest delivery failed. Always null on a node that is not master. */
  readonly trouble: string | null;
}

export interface WebhookServiceDependencies extends ServiceDependencies {
  readonly webhookSender: Pick<WebhookSender, 'lastErrorOf'>;
  readonly secretService: Pick<SecretService, 'seal'>;
  readonly random: Random;
}

const SEAL_MS = 10_000;

export class WebhookService extends PeriodicService {
  readonly #deps: WebhookServiceDependencies;
  /** Concurrent requests would all pass the limit before the first is committed. */
  readonly #creations = new TenantMutex();

  constructor(dependencies: WebhookServiceDependencies) {
    super(dependencies.clock, SEAL_MS);
    this.#deps = dependencies;
  }

  /**
   * Creates a webhook.
   * @param createdBy the display name of the caller
   */
  create(request: WebhookRequest, createdBy: string): Promise<Answer<WebhookView>> {
    return this.#creations.take(tenantOf(request), () => this.#create(request, createdBy));
  }

  async #create({ secret, ...wanted }: WebhookRequest, createdBy: string): Promise<Answer<WebhookView>> {
    const { random, secretService, clock, propose } = this.#deps;
    // A function name belongs to one tenant, so a webhook that names a function is never cluster-wide.
    const request = {
      ...wanted,
      ...(wanted.functionName !== null && { tenant: tenantOf(wanted) }),
      ...(wanted.events === 'problems' && { format: wanted.format ?? formatOf(wanted.url) }),
    };
    const refusal = this.#checkState(request);
    if (refusal !== null) return refusal;
    const id = random.id();
    const { url, hidden } = this.#hideAddress(request);
    const signing = secret ? [{ name: WEBHOOK_SECRETS.signing, value: secret }] : [];
    const secrets = await secretService.seal(`webhook ${id}`, [...signing, ...hidden]);
    if (!secrets.ok) return secrets;
    const webhook = { ...request, id, url, secrets: secrets.value, createdAtMs: clock.nowMs(), createdBy };
    const outcome = await propose({ type: 'webhook-put', webhook });
    if (!outcome.ok) return unavailable(outcome.error);
    if (outcome.value.ok) return succeed({ ...INITIAL_STATE, webhook });
    return outcome.value.code === 'STALE' ? fail(STALE_KEY) : taken(webhook.name);
  }

  async delete(name: QualifiedName): Promise<Answer<WebhookView>> {
    const { stateStore, webhookSender, propose } = this.#deps;
    const found = resolveWebhook(stateStore, name);
    if (!found.ok) return found;
    const { id } = found.value.webhook;
    const outcome = await propose({ type: 'webhook-delete', id });
    return outcome.ok
      ? succeed({ ...found.value, trouble: webhookSender.lastErrorOf(id) })
      : unavailable(outcome.error);
  }

  /** Seals the addresses that an earlier release has stored as text. */
  protected async tick(): Promise<void> {
    const { stateStore, secretService, propose } = this.#deps;
    for (const { webhook } of stateStore.webhooks.forNotifications()) {
      const { id, secrets } = webhook;
      const { url, hidden } = this.#hideAddress(webhook);
      if (hidden.length === 0 || secrets.some(({ name }) => name === WEBHOOK_SECRETS.address)) continue;
      const sealed = await secretService.seal(`webhook ${id}`, hidden);
      if (sealed.ok)
        await propose({ type: 'webhook-secrets', id, url, secrets: [...secrets, ...sealed.value] });
    }
  }

  /** Whoever knows the address of a chat can post to it. */
  #hideAddress({ url, format = 'json' }: Pick<Webhook, 'url' | 'format'>): { url: string; hidden: Secret[] } {
    const isChat = format !== 'json' || formatOf(url) !== 'json';
    if (!isChat) return { url, hidden: [] };
    return {
      url: `${new URL(url).origin}/...`,
      hidden: [{ name: WEBHOOK_SECRETS.address, value: Buffer.from(url) }],
    };
  }

  #checkState(request: Omit<WebhookRequest, 'secret'>): Answer<never> | null {
    const { stateStore } = this.#deps;
    const { name, functionName } = request;
    const tenant = tenantOf(request);
    if (!isTenant(stateStore, tenant)) return unknownTenant(tenant);
    if (resolveWebhook(stateStore, { tenant, name }).ok) return taken(name);
    if (functionName !== null) {
      const task = resolveFunction(stateStore, { tenant, name: functionName });
      if (!task.ok) return task;
      if (task.value.name !== functionName) {
        const message = `a webhook covers all versions of a function: give ${JSON.stringify(task.value.name)} instead of ${JSON.stringify(functionName)}`;
        return badRequest(message);
      }
    }
    const full = limitRefusal(stateStore, 'webhooks', tenant);
    return full === null ? null : conflict(full);
  }
}

const INITIAL_STATE = { pending: [], lastSentAtMs: null, lastGivenUp: null, trouble: null };

const taken = (name: string): Answer<never> =>
  conflict(`webhook ${name} already exists: delete it first, or choose another name`);

/** Lists the webhooks, oldest first. */
export const viewWebhooks = (
  { webhooks }: Pick<StateStore, 'webhooks'>,
  webhookSender: Pick<WebhookSender, 'lastErrorOf'> | null,
): readonly WebhookView[] =>
  webhooks
    .all()
    .map((state) => ({ ...state, trouble: webhookSender?.lastErrorOf(state.webhook.id) ?? null }));
