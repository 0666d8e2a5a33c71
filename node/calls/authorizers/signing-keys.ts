/** The public keys of OpenID providers, found by discovery. It runs in the daemon, which answers for its gateways. */
import { LRUCache } from 'lru-cache';
import Type from 'typebox';
import { check } from '../../../protocols/schema/check.ts';
import { listOf, name, type Value } from '../../../protocols/schema/fields.ts';
import { type Answer, fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import type { Clock, Logger } from '../../lib/ports.ts';
import type { GetJson } from '../../net/http-client.ts';

export const KEY_FETCH_LIMITS = { timeoutMs: 5_000, maxBytes: 256 * 1024 } as const;
/** Keys of this age are fetched again before they are used. */
export const KEYS_FRESH_MS = 5 * 60_000;
/** Older keys are not used even while the provider is down. API Gateway caches keys for as long. */
export const KEYS_USABLE_MS = 2 * 3_600_000;
/** The pause after a fetch, so that made-up key ids cannot flood the provider. */
export const KEY_COOLDOWN_MS = 5_000;
const MAX_CACHED_BYTES = 16 * 1024 ** 2;
const ENTRY_BYTES = 2048;

const part = Type.Optional(Type.String());
/** The members of a public key (RFC 7517). Checking drops all others, including secrets. */
const SigningKey = Type.Object({
  ...{ kty: part, kid: part, use: part, alg: part, n: part, e: part, crv: part, x: part, y: part },
  key_ops: Type.Optional(listOf(Type.String(), 16)),
});
export type SigningKey = Value<typeof SigningKey>;
const KeySet = Type.Object({ keys: listOf(SigningKey, 100) });
const Discovery = Type.Object({ issuer: name(2048), jwks_uri: name(2048) });

/** The state after the last fetch. */
interface Provider {
  readonly keys: readonly SigningKey[];
  readonly fetchedAtMs: number;
  readonly triedAtMs: number;
  readonly isDown: boolean;
}
const UNSEEN: Provider = { keys: [], fetchedAtMs: -Infinity, triedAtMs: -Infinity, isDown: false };

interface SigningKeysDependencies {
  readonly getJson: GetJson;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly logger: Pick<Logger, 'warn'>;
}

export class SigningKeys {
  readonly #deps: SigningKeysDependencies;
  readonly #fetches = new Map<string, Promise<Provider>>();
  readonly #providers = new LRUCache<string, Provider>({
    maxSize: MAX_CACHED_BYTES,
    sizeCalculation: ({ keys }) => ENTRY_BYTES + JSON.stringify(keys).length,
  });

  constructor(dependencies: SigningKeysDependencies) {
    this.#deps = dependencies;
  }

  /**
   * Returns the issuer's keys with this id. Without one, it fails with NOT_FOUND, or with UNAVAILABLE if the provider
   * cannot be reached. Gateways cache no failures, so they see a new key as soon as the daemon does.
   */
  async find(issuer: string, kid: string): Promise<Answer<readonly SigningKey[]>> {
    const ageOf = (atMs: number): number => this.#deps.clock.monotonicMs() - atMs;
    const usable = ({ keys, fetchedAtMs }: Provider): readonly SigningKey[] =>
      ageOf(fetchedAtMs) < KEYS_USABLE_MS ? keys.filter((key) => key.kid === kid) : [];
    let provider = this.#providers.get(issuer) ?? UNSEEN;
    const isKnown = usable(provider).length > 0;
    const isDue = !isKnown || ageOf(provider.fetchedAtMs) >= KEYS_FRESH_MS;
    if (isDue && ageOf(provider.triedAtMs) >= KEY_COOLDOWN_MS) {
      const fetch = this.#fetches.get(issuer) ?? this.#refresh(issuer, provider);
      // During an outage, a known key is used at once instead of after each timeout.
      if (!(isKnown && provider.isDown)) provider = await fetch;
    }
    const keys = usable(provider);
    if (keys.length > 0) return succeed(keys);
    if (!provider.isDown) return fail({ code: 'NOT_FOUND', message: 'its issuer does not publish its key' });
    // The cause could tell a stranger about the node's network.
    const message = "the keys of the token's issuer cannot be fetched; the node's log has the cause";
    return fail({ code: 'UNAVAILABLE', message, retryAfterSeconds: KEY_COOLDOWN_MS / 1000 });
  }

  #refresh(issuer: string, previous: Provider): Promise<Provider> {
    const { clock, logger } = this.#deps;
    const fetch = this.#download(issuer).then((keys) => {
      const triedAtMs = clock.monotonicMs();
      if (!keys.ok) logger.warn({ issuer, problem: keys.error }, "an issuer's keys cannot be fetched");
      const provider = keys.ok
        ? { keys: keys.value, fetchedAtMs: triedAtMs, triedAtMs, isDown: false }
        : { ...previous, triedAtMs, isDown: true };
      this.#providers.set(issuer, provider);
      this.#fetches.delete(issuer);
      return provider;
    });
    this.#fetches.set(issuer, fetch);
    return fetch;
  }

  /** OpenID Connect Discovery 1.0, section 4. */
  async #download(issuer: string): Promise<Outcome<readonly SigningKey[], string>> {
    const found = await this.#read(
      `${issuer.replace(/\/$/, '')}/.well-known/openid-configuration`,
      Discovery,
    );
    if (!found.ok) return found;
    if (found.value.issuer !== issuer)
      return fail(`the provider calls itself ${found.value.issuer}; give the authorizer exactly that issuer`);
    const set = await this.#read(found.value.jwks_uri, KeySet);
    return set.ok ? succeed(set.value.keys) : set;
  }

  async #read<S extends Type.TSchema>(url: string, schema: S): Promise<Outcome<Value<S>, string>> {
    const document = await this.#deps.getJson(url);
    const checked = document.ok ? check(schema, document.value) : document;
    return checked.ok ? checked : fail(`${url}: ${checked.error}`);
  }
}
