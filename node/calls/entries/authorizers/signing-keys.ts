/** The public keys of OpenID providers. It runs in the daemon, which answers for its gateways. */
import Type from 'typebox';
import { check } from '../../../../protocols/schema/check.ts';
import { name, type Value } from '../../../../protocols/schema/fields.ts';
import { type Answer, fail, type Outcome, succeed } from '../../../../protocols/schema/outcome.ts';
import { tenantOf } from '../../../../protocols/schema/tenant.ts';
import type { Clock, Logger } from '../../../base/lib/ports.ts';
import { TenantLru } from '../../../base/lib/tenant-shares.ts';
import type { GetJson } from '../../../base/net/http-client.ts';
import type { PermitFor } from '../../../base/net/outbound-policy.ts';
import type { Permit } from '../../../base/net/permit.ts';
import { keysWithId, type SigningKey, signingKeysIn } from './key-set.ts';

export const KEY_FETCH_LIMITS = { timeoutMs: 5_000, maxBytes: 256 * 1024 } as const;
/** Keys of this age are fetched again before they are used. */
export const KEYS_FRESH_MS = 5 * 60_000;
/** Older keys are not used even while the provider is down. API Gateway caches keys for as long. */
export const KEYS_USABLE_MS = 2 * 3_600_000;
/** The pause after a fetch, so that made-up key ids cannot flood the provider. */
export const KEY_COOLDOWN_MS = 5_000;
export const MAX_CACHED_KEY_BYTES = 16 * 1024 ** 2;
const ENTRY_BYTES = 8192;
/** A token is checked against each key with its id. */
const MAX_KEYS_PER_ID = 8;

const KeySet = Type.Object({ keys: Type.Array(Type.Unknown()) });
const Discovery = Type.Object({ issuer: name(2048), jwks_uri: name(2048) });

export interface KeySource {
  /** The tenant that trusts the issuer. @default 'default' */
  readonly tenant?: string;
  readonly issuer: string;
  /** Without it, the key set is found by discovery. */
  readonly jwksUri?: string | undefined;
}

/** Tenants share no entry: each has its own network rules and its own share of the cache, and may name any key set. */
const idOf = (source: KeySource): string => `${tenantOf(source)} ${source.issuer} ${source.jwksUri ?? ''}`;

/** The state after the last fetch. */
interface Provider {
  readonly keys: readonly SigningKey[];
  readonly fetchedAtMs: number;
  readonly triedAtMs: number;
  /** Why the last fetch failed, or null. */
  readonly problem: string | null;
}
const UNSEEN: Provider = { keys: [], fetchedAtMs: -Infinity, triedAtMs: -Infinity, problem: null };

interface SigningKeysDependencies {
  readonly getJson: GetJson;
  readonly permitFor: PermitFor;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly logger: Pick<Logger, 'warn'>;
}

export class SigningKeys {
  readonly #deps: SigningKeysDependencies;
  readonly #fetches = new Map<string, Promise<Provider>>();
  readonly #providers = new TenantLru<string, Provider>(MAX_CACHED_KEY_BYTES);

  constructor(dependencies: SigningKeysDependencies) {
    this.#deps = dependencies;
  }

  /**
   * Returns the issuer's keys with this id. Without one, it fails with NOT_FOUND, or with UNAVAILABLE if the provider
   * cannot be reached. Gateways cache no failures, so they see a new key as soon as the daemon does.
   */
  async find(source: KeySource, kid: string): Promise<Answer<readonly SigningKey[]>> {
    const ageOf = (atMs: number): number => this.#deps.clock.monotonicMs() - atMs;
    const usable = ({ keys, fetchedAtMs }: Provider): readonly SigningKey[] =>
      ageOf(fetchedAtMs) < KEYS_USABLE_MS ? keysWithId(keys, kid) : [];
    let provider = this.#providers.get(idOf(source)) ?? UNSEEN;
    const isKnown = usable(provider).length > 0;
    const isDue = !isKnown || ageOf(provider.fetchedAtMs) >= KEYS_FRESH_MS;
    if (isDue && ageOf(provider.triedAtMs) >= KEY_COOLDOWN_MS) {
      const fetch = this.#refresh(source, provider);
      // During an outage, a known key is used at once instead of after each timeout.
      if (!(isKnown && provider.problem !== null)) provider = await fetch;
    }
    const keys = usable(provider);
    if (keys.length > 0) return succeed(keys.slice(0, MAX_KEYS_PER_ID));
    if (provider.problem === null)
      return fail({ code: 'NOT_FOUND', message: 'its issuer does not publish its key' });
    const message = `the keys of ${source.issuer} cannot be fetched: ${provider.problem}`;
    return fail({ code: 'UNAVAILABLE', message, retryAfterSeconds: KEY_COOLDOWN_MS / 1000 });
  }

  /** Returns what the provider serves now, or did within the cooldown. */
  async current(source: KeySource): Promise<Outcome<readonly SigningKey[], string>> {
    const known = this.#providers.get(idOf(source)) ?? UNSEEN;
    const isRecent = this.#deps.clock.monotonicMs() - known.triedAtMs < KEY_COOLDOWN_MS;
    const { keys, problem } = isRecent ? known : await this.#refresh(source, known);
    return problem === null ? succeed(keys) : fail(problem);
  }

  #refresh(source: KeySource, previous: Provider): Promise<Provider> {
    const id = idOf(source);
    const running = this.#fetches.get(id);
    if (running !== undefined) return running;
    const { clock, logger } = this.#deps;
    const fetch = this.#download(source).then((keys) => {
      const triedAtMs = clock.monotonicMs();
      if (!keys.ok)
        logger.warn({ issuer: source.issuer, problem: keys.error }, "an issuer's keys cannot be fetched");
      const provider = keys.ok
        ? { keys: keys.value, fetchedAtMs: triedAtMs, triedAtMs, problem: null }
        : { ...previous, triedAtMs, problem: keys.error };
      this.#providers.set(tenantOf(source), id, provider, ENTRY_BYTES + JSON.stringify(provider.keys).length);
      this.#fetches.delete(id);
      return provider;
    });
    this.#fetches.set(id, fetch);
    return fetch;
  }

  async #download(source: KeySource): Promise<Outcome<readonly SigningKey[], string>> {
    const { issuer, jwksUri } = source;
    const setting = jwksUri ?? issuer;
    const permit = await this.#deps.permitFor({ tenant: tenantOf(source), purpose: 'keys', setting });
    const url = jwksUri === undefined ? await this.#discover(issuer, permit) : succeed(jwksUri);
    const set = url.ok ? await this.#read(url.value, KeySet, permit) : url;
    return set.ok ? succeed(signingKeysIn(set.value.keys)) : set;
  }

  /** Returns the URL of the issuer's key set (OpenID Connect Discovery 1.0, section 4). */
  async #discover(issuer: string, permit: Permit): Promise<Outcome<string, string>> {
    const found = await this.#read(
      `${issuer.replace(/\/$/, '')}/.well-known/openid-configuration`,
      Discovery,
      permit,
    );
    if (!found.ok) return found;
    if (found.value.issuer !== issuer)
      return fail(
        `the provider calls itself ${found.value.issuer}; give the authorizer exactly that issuer, or a jwks_uri`,
      );
    return succeed(found.value.jwks_uri);
  }

  async #read<S extends Type.TSchema>(
    url: string,
    schema: S,
    permit: Permit,
  ): Promise<Outcome<Value<S>, string>> {
    const document = await this.#deps.getJson(url, permit);
    const checked = document.ok ? check(schema, document.value) : document;
    return checked.ok ? checked : fail(`${url}: ${checked.error}`);
  }
}
