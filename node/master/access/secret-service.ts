/**
 * Seals (encrypts) and opens (decrypts) secrets, and manages the cluster key. The first secret creates the first key.
 * Removing a member rotates the key and reseals the stored secrets, because that member knows the old key. A key is
 * used only once a majority of the voters has it on disk, so that any later master can open the secrets.
 */
import { randomBytes } from 'node:crypto';
import { type Answer, fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { KEY_BYTES, type SealedSecret, type Secret } from '../../../protocols/schema/secret.ts';
import type { Cancel, Logger } from '../../base/lib/ports.ts';
import type { KeyRing } from '../../base/secrets/key-ring.ts';
import { keyIdOf, type Owner, open, seal } from '../../base/secrets/sealing.ts';
import type { Configuration, NodeId } from '../../cluster/consensus/types.ts';
import type { Mesh } from '../../cluster/mesh/types.ts';
import type { SealedRecord } from '../../cluster/state/relations.ts';
import { storeOnMajority } from '../../cluster/store/majority.ts';
import type { ProposerDependencies } from '../propose.ts';

/** The interval at which a failed rotation or resealing is retried. */
const PERIOD_MS = 5_000;

export const STALE_KEY = {
  code: 'UNAVAILABLE',
  message: 'the key for secrets has just been rotated; try again',
  retryAfterSeconds: 1,
} as const;

export interface SecretServiceDependencies extends ProposerDependencies {
  readonly self: NodeId;
  readonly keys: KeyRing;
  readonly configuration: () => Configuration;
  readonly term: () => number;
  readonly call: Mesh['call'];
  readonly logger: Logger;
}

/** Decrypts sealed secrets. The failure `NO_KEY` is temporary, because another member may still supply the key. */
export function openSecrets(
  keys: Pick<KeyRing, 'key'>,
  owner: Owner,
  sealed: readonly SealedSecret[],
): Outcome<Secret[], { readonly code: 'NO_KEY' | 'DAMAGED'; readonly message: string }> {
  const secrets: Secret[] = [];
  for (const each of sealed) {
    const key = each.sealed && keys.key(each.sealed.keyId);
    if (key === null) {
      const message = `this node has no key for the secret ${each.name} and is fetching it from other members`;
      return fail({ code: 'NO_KEY', message });
    }
    const secret = open(key, owner, each);
    if (secret === null)
      return fail({ code: 'DAMAGED', message: `the secret ${each.name} is damaged: submit it again` });
    secrets.push(secret);
  }
  return succeed(secrets);
}

export class SecretService {
  readonly #deps: SecretServiceDependencies;
  /** A key that is generated but not yet committed. Retries reuse the key, unless a member was removed in between. */
  #pendingKey: { readonly key: Uint8Array; readonly removals: number } | null = null;
  #rotating: Promise<Outcome<void, string>> | null = null;
  #isBusy = false;
  #stops: Cancel[] = [];

  constructor(dependencies: SecretServiceDependencies) {
    this.#deps = dependencies;
  }

  start(): void {
    const { clock, stateStore } = this.#deps;
    const soon = (): void => void clock.after(0, () => void this.#step());
    this.#stops = [
      clock.every(PERIOD_MS, () => void this.#step()),
      stateStore.onApplied(({ type }) => {
        if (type === 'member-remove' || type === 'cluster-key-put') soon();
      }),
    ];
    soon();
  }

  stop(): void {
    for (const stop of this.#stops.splice(0)) stop();
  }

  async seal(owner: Owner, secrets: readonly Secret[]): Promise<Answer<readonly SealedSecret[]>> {
    if (secrets.length === 0) return succeed([]);
    if (this.#currentKey() === null) {
      const rotated = await this.#rotate();
      if (!rotated.ok) {
        const message = `the key for secrets ${rotated.error}; nothing was changed, try again`;
        return fail({ code: 'UNAVAILABLE', message, retryAfterSeconds: 2 });
      }
    }
    const key = this.#currentKey();
    return key === null ? fail(STALE_KEY) : succeed(secrets.map((secret) => seal(key, owner, secret)));
  }

  open(owner: Owner, sealed: readonly SealedSecret[]): ReturnType<typeof openSecrets> {
    return openSecrets(this.#deps.keys, owner, sealed);
  }

  /**
   * Returns the key for encrypting secrets; null if a rotation is due, or if this node does not have the current key.
   */
  #currentKey(): Uint8Array | null {
    const { stateStore, keys } = this.#deps;
    const { current, isFresh } = stateStore.clusterKey;
    return current !== null && isFresh ? keys.key(current) : null;
  }

  async #step(): Promise<void> {
    const { stateStore } = this.#deps;
    const { clusterKey } = stateStore;
    if (this.#isBusy || this.#stops.length === 0 || clusterKey.current === null) return;
    this.#isBusy = true;
    try {
      if (!clusterKey.isFresh) await this.#rotate();
      for (const record of stateStore.sealedRecords()) await this.#reseal(record);
    } finally {
      this.#isBusy = false;
    }
  }

  #rotate(): Promise<Outcome<void, string>> {
    this.#rotating ??= this.#createKey().finally(() => {
      this.#rotating = null;
    });
    return this.#rotating;
  }

  /** Creates a new cluster key, and never rejects. The error is a clause that says why the key is not in use. */
  async #createKey(): Promise<Outcome<void, string>> {
    const { stateStore, keys, self, configuration, propose, logger } = this.#deps;
    const { removals } = stateStore.clusterKey;
    if (this.#pendingKey?.removals !== removals)
      this.#pendingKey = { key: Uint8Array.from(randomBytes(KEY_BYTES)), removals };
    const { key } = this.#pendingKey;
    const id = keyIdOf(key);
    try {
      await keys.add(key);
    } catch (error) {
      logger.error({ err: error }, 'cluster key could not be stored');
      return fail('could not be written to the disk of the master');
    }
    const stored = await storeOnMajority({ ...configuration(), self }, (voter) => this.#push(voter, key));
    if (!stored.ok) return stored;
    const outcome = await propose({ type: 'cluster-key-put', id, removals });
    if (!outcome.ok) return fail('could not be committed');
    if (!outcome.value.ok) return fail('was created before a member was removed');
    this.#pendingKey = null;
    logger.info({ key: id }, 'secrets are sealed under a new key');
    return succeed(undefined);
  }

  /**
   * Sends the key to a voter. Returns null once the key is on the voter's disk, or else the reason for the failure.
   */
  async #push(voter: NodeId, key: Uint8Array): Promise<string | null> {
    const { stateStore, call, term } = this.#deps;
    if (stateStore.member(voter)?.mayVote !== true) return `${voter} is not allowed to hold the key`;
    const answer = await call(voter, { type: 'cluster-key-keep', term: term(), key });
    if (!answer.ok) return answer.error.message;
    if (answer.value.type === 'ok') return null;
    return answer.value.type === 'refused' ? answer.value.message : `${voter} answered ${answer.value.type}`;
  }

  async #reseal({ record, secrets, sealing }: SealedRecord): Promise<void> {
    const { stateStore, propose, clock, logger } = this.#deps;
    const key = this.#currentKey();
    const { current } = stateStore.clusterKey;
    if (
      sealing.reseal === null ||
      key === null ||
      secrets.every((secret) => secret.sealed?.keyId === current)
    )
      return;
    const owner = sealing.owner(record);
    const opened = this.open(owner, secrets);
    if (!opened.ok) {
      logger.warn({ owner, reason: opened.error.message }, 'secrets stay under the old key');
      return;
    }
    const resealed = opened.value.map((secret) => seal(key, owner, secret));
    await propose(sealing.reseal(record, resealed, clock.nowMs()));
  }
}
