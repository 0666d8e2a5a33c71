/**
 * Distributes the keys that encrypt secrets to every node that may become the master. Each such node accepts new keys
 * from the master, requests missing keys from other members, serves its own keys to them and deletes unused keys.
 * Worker-only members get no keys: the master decrypts the secrets of their runs.
 */
import type { ControlResponse } from '../../../../protocols/schema/messages.ts';
import type { KeyId } from '../../../../protocols/schema/secret.ts';
import { type BackOffRange, backOff } from '../../../base/lib/back-off.ts';
import type { Cancel, Clock, Logger } from '../../../base/lib/ports.ts';
import { type KeyRing, RESTORE_KEY } from '../../../base/secrets/key-ring.ts';
import { keyIdOf } from '../../../base/secrets/sealing.ts';
import type { Consensus, NodeId } from '../../../cluster/consensus/types.ts';
import type { Mesh } from '../../../cluster/mesh/types.ts';
import type { StateStore } from '../../../cluster/state/state-store.ts';
import type { ApplyResult } from '../../../cluster/state/types.ts';

/** Interval of the periodic check. A key can become unused whenever a run ends. */
const PERIOD_MS = 10_000;
const RETRY: BackOffRange = { firstMs: 500, longestMs: 30_000 };

export interface KeySyncDependencies {
  readonly keys: KeyRing;
  readonly stateStore: StateStore;
  readonly consensus: Pick<Consensus<ApplyResult>, 'status'>;
  readonly mesh: Pick<Mesh, 'id' | 'call'>;
  readonly clock: Clock;
  readonly logger: Logger;
}

export class KeySync {
  readonly #deps: KeySyncDependencies;
  #state: 'new' | 'idle' | 'working' | 'stopped' = 'new';
  #stops: Cancel[] = [];
  #retry: Cancel | null = null;
  #failures = 0;

  constructor(dependencies: KeySyncDependencies) {
    this.#deps = dependencies;
  }

  start(): void {
    const { clock, stateStore, mesh } = this.#deps;
    this.#state = 'idle';
    this.#stops = [
      clock.every(PERIOD_MS, () => void this.#sync()),
      stateStore.onApplied((command) => {
        const isRelevant = command.type === 'cluster-key-put' || command.type === 'task-secrets';
        const isOwnAdmission =
          (command.type === 'member-put' || command.type === 'member-admit') && command.member.id === mesh.id;
        if (isRelevant || isOwnAdmission) this.#scheduleSync();
      }),
      stateStore.onReplaced(() => this.#scheduleSync()),
    ];
    void this.#sync();
  }

  stop(): void {
    this.#state = 'stopped';
    this.#retry?.();
    for (const stop of this.#stops.splice(0)) stop();
  }

  /** A health warning for the operator, or null. */
  get healthWarning(): string | null {
    const missing = this.#missing();
    if (missing.length === 0 || this.#failures < 3) return null;
    return `it lacks the key that secrets are sealed under, and no member provides it (${missing.join(', ')}): start the members that are down, ${RESTORE_KEY}, or submit the secrets again`;
  }

  /** Stores a key that the master sent. */
  async keep(key: Uint8Array): Promise<ControlResponse> {
    if (!this.#mayHold(this.#deps.mesh.id)) return REFUSED;
    await this.#deps.keys.add(key);
    return { type: 'ok' };
  }

  handleRequest(to: NodeId, id: KeyId): ControlResponse {
    const key = this.#mayHold(to) ? this.#deps.keys.key(id) : null;
    return key === null ? REFUSED : { type: 'cluster-key', key };
  }

  /** Deletes all keys after this node was removed. If the node is readmitted, it requests the keys again. */
  forget(): void {
    void this.#deps.keys.forgetAll().catch((error: unknown) => {
      this.#deps.logger.error({ err: error }, 'cluster keys could not be removed');
    });
  }

  #mayHold(id: NodeId): boolean {
    return this.#deps.stateStore.member(id)?.mayVote === true;
  }

  #missing(): KeyId[] {
    const { stateStore, keys, mesh } = this.#deps;
    if (stateStore.clusterKey.current === null || !this.#mayHold(mesh.id)) return [];
    return [...keysInUse(stateStore)].filter((id) => keys.key(id) === null);
  }

  #scheduleSync(): void {
    this.#failures = 0;
    this.#deps.clock.after(0, () => void this.#sync());
  }

  /** Requests missing keys and deletes unused keys. The promise never rejects. */
  async #sync(): Promise<void> {
    const { clock, stateStore, keys, logger } = this.#deps;
    if (this.#state !== 'idle') return;
    this.#state = 'working';
    this.#retry?.();
    this.#retry = null;
    try {
      for (const id of this.#missing()) await this.#request(id);
      const { current } = stateStore.clusterKey;
      if (current !== null) await keys.forgetOld(current, keysInUse(stateStore));
      this.#failures = this.#missing().length === 0 ? 0 : this.#failures + 1;
    } catch (error) {
      this.#failures += 1;
      logger.error({ err: error }, 'cluster key could not be stored');
    }
    if (this.#isStopped()) return;
    this.#state = 'idle';
    if (this.#failures === 0) return;
    this.#retry = clock.after(backOff(RETRY, this.#failures - 1), () => void this.#sync());
  }

  /** This is a method so that TypeScript does not narrow the state, which can change during an `await`. */
  #isStopped(): boolean {
    return this.#state === 'stopped';
  }

  /** Requests a key from the other members, starting with the master, which needs the keys to decrypt secrets. */
  async #request(id: KeyId): Promise<void> {
    const { stateStore, keys, consensus, mesh, logger } = this.#deps;
    const { leader } = consensus.status();
    const others = stateStore.members().filter((member) => member.mayVote && member.id !== mesh.id);
    for (const member of others.toSorted((a, b) => Number(b.id === leader) - Number(a.id === leader))) {
      if (this.#isStopped()) return;
      const answer = await mesh.call(member.id, { type: 'cluster-key-ask', id });
      if (!answer.ok || answer.value.type !== 'cluster-key' || keyIdOf(answer.value.key) !== id) continue;
      // This node may have been removed while it waited for the response.
      if (this.#isStopped() || !this.#mayHold(mesh.id)) return;
      await keys.add(answer.value.key, { isOld: id !== stateStore.clusterKey.current });
      logger.info({ key: id, from: member.id }, 'cluster key received');
      return;
    }
    if (this.#failures === 0) logger.warn({ key: id }, 'no member provides the cluster key');
  }
}

const REFUSED: ControlResponse = {
  type: 'refused',
  code: 'NO_KEY',
  message: 'cluster keys are for members that may become master, and this node has no such key',
};

/** Returns the ids of the current key and of every key that still seals a secret. */
function keysInUse(stateStore: StateStore): Set<KeyId> {
  const sealed = stateStore
    .sealedRecords()
    .flatMap(({ secrets }) => secrets.flatMap((each) => each.sealed?.keyId ?? []));
  const { current } = stateStore.clusterKey;
  return new Set(current === null ? sealed : [...sealed, current]);
}
