/**
 * Makes one attempt to obtain a certificate. The order and its key are committed before the authority validates it, so
 * the next master continues the same order, and the authority issues one certificate.
 */
import {
  type Certificate,
  KEY,
  MAX_FAILURE_LENGTH,
  NEXT_KEY,
  type ServedName,
} from '../../../protocols/schema/certificate.ts';
import type { Command } from '../../../protocols/schema/command.ts';
import type { SealedSecret } from '../../../protocols/schema/secret.ts';
import { printable } from '../../../protocols/schema/text.ts';
import { Mutex } from '../../base/lib/mutex.ts';
import type { Clock, Logger } from '../../base/lib/ports.ts';
import { type Account, type Authority, AuthorityError, type Order } from '../../base/net/authority.ts';
import { type Owner, ownerOfAccount, ownerOfCertificate } from '../../base/secrets/sealing.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { SecretService } from '../access/secret-service.ts';
import type { Propose } from '../propose.ts';

/** Let's Encrypt's longest limit is a week. A longer Retry-After is a fault, which must not block a name for ever. */
export const MAX_RETRY_AFTER_MS = 7 * 86_400_000;

export type Wanted = ServedName & { readonly directory: string };

export interface IssuerDependencies {
  readonly stateStore: Pick<StateStore, 'certificates' | 'acmeAccounts'>;
  readonly secretService: Pick<SecretService, 'seal' | 'open'>;
  /** Loads the client, which most clusters never need. */
  readonly authority: () => Promise<Authority>;
  readonly propose: Propose;
  readonly clock: Clock;
  readonly logger: Logger;
}

export class Issuer {
  readonly #deps: IssuerDependencies;
  readonly #registering = new Mutex();
  /** The URLs of the accounts that their authority no longer knows. */
  readonly #lostAccounts = new Set<string>();

  constructor(dependencies: IssuerDependencies) {
    this.#deps = dependencies;
  }

  /** Commits the certificate or the failure. @throws if neither could be committed */
  async attempt(wanted: Wanted, signal: AbortSignal): Promise<void> {
    const { clock, logger } = this.#deps;
    const authority = await this.#deps.authority();
    let account: Account | null = null;
    try {
      account = await this.#registering.take(() => this.#accountAt(wanted.directory, authority));
      signal.throwIfAborted();
      const order = this.#storedOrder(wanted) ?? (await this.#order(wanted, account, authority));
      const issued = await authority.complete(account, order, signal);
      const key = await this.#seal(ownerOfCertificate(wanted), KEY, order.key);
      await this.#change(wanted, () => ({ issued, orderUrl: null, failure: null, secrets: [key] }));
      logger.info({ name: wanted.name }, 'certificate issued');
    } catch (error) {
      if (!(error instanceof AuthorityError) || signal.aborted) throw error;
      if (error.code === 'ACCOUNT_LOST' && account !== null) this.#lostAccounts.add(account.url);
      const message = printable(error.message).slice(0, MAX_FAILURE_LENGTH).toWellFormed();
      const atMs = clock.nowMs();
      const notBeforeMs = atMs + Math.ceil(Math.min(error.retryAfterMs, MAX_RETRY_AFTER_MS));
      logger.warn({ name: wanted.name, reason: message }, 'no certificate was issued');
      await this.#change(wanted, ({ failure, secrets }) => ({
        failure: { message, count: (failure?.count ?? 0) + 1, atMs, notBeforeMs },
        ...(error.code !== 'FAILED' && { orderUrl: null, secrets: withoutNextKey(secrets) }),
      }));
    }
  }

  async #accountAt(directory: string, authority: Authority): Promise<Account> {
    const { acmeAccounts } = this.#deps.stateStore;
    const owner = ownerOfAccount(directory);
    const stored = acmeAccounts.get({ directory });
    const storedKey = stored && !this.#lostAccounts.has(stored.url) && this.#open(owner, stored.secrets, KEY);
    if (storedKey) return { directory, url: stored.url, key: storedKey };
    // With one key at all authorities, a node answers the challenges of each, as it must while nodes change theirs.
    const other = stored ? undefined : acmeAccounts.all()[0];
    const key =
      (other && this.#open(ownerOfAccount(other.directory), other.secrets, KEY)) ??
      (await authority.newKey());
    const secrets = [await this.#seal(owner, KEY, key)];
    const { url, thumbprint } = await authority.register(directory, key);
    const revision = (acmeAccounts.get({ directory })?.revision ?? 0) + 1;
    await this.#commit({
      type: 'acme-account-put',
      account: { directory, url, thumbprint, secrets, revision },
    });
    this.#lostAccounts.delete(url);
    return { directory, url, key };
  }

  #storedOrder(wanted: Wanted): Order | null {
    const { orderUrl: url = null, secrets = [] } = this.#deps.stateStore.certificates.get(wanted) ?? {};
    const key = this.#open(ownerOfCertificate(wanted), secrets, NEXT_KEY);
    return url === null || key === null ? null : { name: wanted.name, url, key };
  }

  async #order(wanted: Wanted, account: Account, authority: Authority): Promise<Order> {
    const key = await authority.newKey();
    const sealed = await this.#seal(ownerOfCertificate(wanted), NEXT_KEY, key);
    const url = await authority.order(account, wanted.name);
    await this.#change(wanted, ({ secrets }) => ({
      orderUrl: url,
      secrets: [...withoutNextKey(secrets), sealed],
    }));
    return { name: wanted.name, url, key };
  }

  #change(wanted: Wanted, change: (old: Certificate) => Partial<Certificate>): Promise<void> {
    const { stateStore, clock } = this.#deps;
    const none = { issued: null, orderUrl: null, failure: null, secrets: [], revision: 0 };
    const old = { ...(stateStore.certificates.get(wanted) ?? none), ...wanted, updatedAtMs: clock.nowMs() };
    const certificate = { ...old, ...change(old), revision: old.revision + 1 };
    return this.#commit({ type: 'certificate-put', certificate });
  }

  async #commit(command: Command): Promise<void> {
    const outcome = await this.#deps.propose(command);
    const refusal = outcome.ok ? outcome.value : { ok: false, code: outcome.error.code };
    if (!refusal.ok) throw new Error(`the change could not be committed (${refusal.code})`);
  }

  async #seal(owner: Owner, name: string, key: string): Promise<SealedSecret> {
    const sealed = await this.#deps.secretService.seal(owner, [{ name, value: Buffer.from(key) }]);
    if (!sealed.ok) throw new Error(sealed.error.message);
    return sealed.value[0] as SealedSecret;
  }

  #open(owner: Owner, secrets: readonly SealedSecret[], name: string): string | null {
    const opened = this.#deps.secretService.open(
      owner,
      secrets.filter((each) => each.name === name),
    );
    return opened.ok && opened.value[0] ? Buffer.from(opened.value[0].value).toString() : null;
  }
}

const withoutNextKey = (secrets: readonly SealedSecret[]): SealedSecret[] =>
  secrets.filter(({ name }) => name !== NEXT_KEY);
