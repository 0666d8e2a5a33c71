/** Makes, shows and deletes webhooks. `Courier` tells them of runs. */
import { type Answer, fail, succeed } from '../../protocols/schema/outcome.ts';
import type { WebhookState } from '../../protocols/schema/webhook.ts';
import type { CapacityBoard } from '../membership/capacity-board.ts';
import type { Clock, Random } from '../ports.ts';
import type { Tables } from '../state/tables.ts';
import type { Courier } from './courier.ts';
import { type Propose, unavailable } from './propose.ts';
import type { WebhookRequest } from './requests.ts';
import { STALE_KEY, type Vault } from './vault.ts';

/** Each is looked at whenever a run ends. */
const MAX_WEBHOOKS = 100;

export interface WebhookView extends WebhookState {
  /** Why it didn't take the latest event; null also where this node isn't master. */
  readonly trouble: string | null;
}

export interface WebhookServiceDependencies {
  readonly tables: Tables;
  readonly board: Pick<CapacityBoard, 'get'>;
  readonly courier: Pick<Courier, 'troubleOf'>;
  readonly vault: Pick<Vault, 'seal'>;
  readonly propose: Propose;
  readonly clock: Clock;
  readonly random: Random;
}

export class WebhookService {
  readonly #deps: WebhookServiceDependencies;

  constructor(dependencies: WebhookServiceDependencies) {
    this.#deps = dependencies;
  }

  /** @param by who asks for it: a name for people */
  async create({ secret, ...request }: WebhookRequest, by: string): Promise<Answer<WebhookView>> {
    const { random, vault, clock, propose } = this.#deps;
    const obstacle = this.#obstacle(request);
    if (obstacle !== null) return obstacle;
    const id = random.id();
    const secrets = await vault.seal(`webhook ${id}`, [{ name: 'SIGNING', value: secret }]);
    if (!secrets.ok) return secrets;
    const webhook = { ...request, id, secrets: secrets.value, createdAtMs: clock.nowMs(), createdBy: by };
    const outcome = await propose({ type: 'webhook-put', webhook });
    if (!outcome.ok) return unavailable(outcome.error);
    if (outcome.value.ok) return succeed(this.#view(webhook.name) ?? { ...NEWS, webhook });
    return outcome.value.code === 'STALE' ? fail(STALE_KEY) : taken(webhook.name);
  }

  async delete(name: string): Promise<Answer<WebhookView>> {
    const view = this.#view(name);
    if (!view) {
      const message = `there is no webhook ${JSON.stringify(name)}; GET /webhooks lists them`;
      return fail({ code: 'NOT_FOUND', message });
    }
    const outcome = await this.#deps.propose({ type: 'webhook-delete', id: view.webhook.id });
    return outcome.ok ? succeed(view) : unavailable(outcome.error);
  }

  #obstacle({ name, functionName }: Pick<WebhookRequest, 'name' | 'functionName'>): Answer<never> | null {
    const { tables } = this.#deps;
    if (this.#view(name)) return taken(name);
    if (functionName !== null && !tables.taskNamed(functionName)) {
      const message = `there is no function ${JSON.stringify(functionName)} whose runs could be told; upload its file first`;
      return fail({ code: 'NOT_FOUND', message });
    }
    if (tables.webhooks.all().length >= MAX_WEBHOOKS) {
      const message = `there are ${MAX_WEBHOOKS} webhooks, which is the most; delete one first`;
      return fail({ code: 'CONFLICT', message });
    }
    return null;
  }

  #view(name: string): WebhookView | undefined {
    return viewWebhooks(this.#deps.tables, this.#deps.courier).find(({ webhook }) => webhook.name === name);
  }
}

const NEWS = { pending: [], lastSentAtMs: null, lastGivenUp: null, trouble: null };

const taken = (name: string): Answer<never> =>
  fail({ code: 'CONFLICT', message: `there is a webhook ${name}: delete it first, or choose another name` });

/** Oldest first. */
export const viewWebhooks = (
  { webhooks }: Pick<Tables, 'webhooks'>,
  courier: Pick<Courier, 'troubleOf'> | null,
): readonly WebhookView[] =>
  webhooks.all().map((state) => ({ ...state, trouble: courier?.troubleOf(state.webhook.id) ?? null }));
