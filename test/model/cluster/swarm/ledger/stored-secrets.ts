/** The value of the stored secret in each tenant and stage, by the rules of docs/deploy/secrets.md. Pure. */
import { STAGES } from '../draw.ts';
import { Register } from './register.ts';
import type { Sent, Span } from './sent.ts';

export class StoredSecrets {
  readonly #values = new Map<string, Register<string | null>>();
  readonly #restores: readonly number[];

  constructor(restores: readonly number[]) {
    this.#restores = restores;
  }

  take(sent: Sent): void {
    const { route, tenant, body, words, reply } = sent;
    if (route === 'PATCH /secrets') this.#of(tenant).write(sent, [body.secrets.STORED]);
    if (/^DELETE \/(tenants|stages)\//.test(route) && !reply.json?.kept_volumes?.length)
      this.#of(words[1] ?? '').write(sent, [null]);
  }

  /** The values that a process of the tenant may get within `span`. Only a preview has more than its own. */
  during(tenant: string, span: Span): (string | null)[] {
    const own = this.#of(tenant).during(span);
    const inherits = own.includes(null) && STAGES[tenant] !== undefined;
    const shared = inherits ? this.#of(tenant.replace(/\.[^.]*$/, '')).during(span) : [];
    return [...own, ...shared].filter((value) => value !== null);
  }

  #of(tenant: string): Register<string | null> {
    return this.#values.getOrInsertComputed(tenant, () => new Register<string | null>(null, this.#restores));
  }
}
