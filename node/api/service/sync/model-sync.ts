/**
 * Keeps this node on the model version that the cluster has selected. It fetches the weights by their SHA-256, loads
 * them into the model host and reports the loaded version. If it cannot load that version, the node keeps its current
 * model.
 */
import { buffer } from 'node:stream/consumers';
import type { ModelHost } from '../../../../predictor/model-host.ts';
import type { BlobTransferStore } from '../../../../protocols/blob/index.ts';
import { type ModelVersion, SHIPPED_VERSION } from '../../../../protocols/schema/model.ts';
import { fail, messageOf, type Outcome, succeed } from '../../../../protocols/schema/outcome.ts';
import { type BackOffRange, backOff } from '../../../base/lib/back-off.ts';
import type { Cancel, Clock, Logger } from '../../../base/lib/ports.ts';
import type { StateStore } from '../../../cluster/state/state-store.ts';
import type { BlobSync } from '../../../cluster/store/blobs/blob-sync.ts';

/** Backoff after a failure. */
const RETRY: BackOffRange = { firstMs: 1_000, longestMs: 60_000 };

export interface ModelSyncDependencies {
  readonly stateStore: StateStore;
  readonly blobSync: Pick<BlobSync, 'ensure'>;
  readonly blobStore: Pick<BlobTransferStore, 'open'> & {
    /** Deletes the blob and returns false if it is corrupt. */
    verify(sha256: string): Promise<boolean>;
  };
  readonly host: ModelHost;
  /** Called after a different version was loaded. */
  readonly onChange: () => void;
  readonly clock: Clock;
  readonly logger: Logger;
}

export class ModelSync {
  readonly #deps: ModelSyncDependencies;
  #state: 'new' | 'idle' | 'working' | 'stopped' = 'new';
  #stops: Cancel[] = [];
  #retry: Cancel | null = null;
  #failures = 0;
  /** The last reported failure. The same failure is not logged as a warning twice. */
  #lastFailure: string | null = null;

  constructor(dependencies: ModelSyncDependencies) {
    this.#deps = dependencies;
  }

  start(): void {
    this.#state = 'idle';
    this.#stops = [
      this.#deps.stateStore.onApplied((command) => {
        // Defer the sync, so that replaying the log loads only the last model version.
        if (command.type === 'model-put' || command.type === 'model-select') this.#scheduleSync();
        if (command.type === 'profile-put') this.#warmUp();
      }),
      this.#deps.stateStore.onReplaced(() => this.#scheduleSync()),
    ];
    void this.follow();
  }

  stop(): void {
    this.#state = 'stopped';
    this.#retry?.();
    for (const stop of this.#stops.splice(0)) stop();
  }

  /** Why this node lacks the selected version. Null if it has loaded that version or is about to. */
  get healthWarning(): string | null {
    return this.#lastFailure;
  }

  /** Loads the selected version, repeating if the selection changes meanwhile. Returns early on failure. */
  async follow(): Promise<void> {
    if (this.#state !== 'idle') return;
    this.#state = 'working';
    this.#warmUp();
    this.#retry?.();
    this.#retry = null;
    try {
      while (this.#state === 'working' && this.#wantedVersion() !== this.#loadedVersion()) {
        const version = this.#wantedVersion();
        const outcome = await this.#take(version);
        if (this.#wantedVersion() !== version) continue;
        if (!outcome.ok) return this.#failed(version, outcome.error);
        this.#failures = 0;
        this.#lastFailure = null;
        const { sha256 } = this.#deps.host.info();
        this.#deps.logger.info({ version, sha256 }, 'model version in use');
        this.#deps.onChange();
      }
      this.#lastFailure = null;
    } finally {
      if (this.#state === 'working') this.#state = 'idle';
    }
  }

  /**
   * Warms up the model on every node, because any node can become the master. This is skipped until the cluster has a
   * profile, because there is almost nothing to predict before then.
   */
  #warmUp(): void {
    const { stateStore, host } = this.#deps;
    if (stateStore.versions().profiles > 0) void host.warmUp();
  }

  #wantedVersion(): number {
    return this.#deps.stateStore.models.current;
  }

  /** Returns the loaded model version. If no weights were loaded, this is the version that ships with fsched. */
  #loadedVersion(): number {
    return this.#deps.host.info().version ?? SHIPPED_VERSION;
  }

  async #take(version: number): Promise<Outcome<void, string>> {
    const { host, stateStore, logger } = this.#deps;
    try {
      if (version === SHIPPED_VERSION) return outcomeOf(succeed(host.loadShipped()), host, version);
      const model = stateStore.models.version(version);
      if (!model) return fail('it is no longer known');
      const weights = await this.#weights(model);
      if (!weights) return fail('no member provided its file');
      const loaded = outcomeOf(host.load(version, weights), host, version);
      if (!loaded.ok) await this.#deps.blobStore.verify(model.sha256);
      return loaded;
    } catch (error) {
      logger.error({ err: error, version }, 'model could not be loaded');
      return fail(messageOf(error));
    }
  }

  async #weights({ sha256 }: ModelVersion): Promise<Uint8Array | null> {
    if (!(await this.#deps.blobSync.ensure(sha256))) return null;
    const opened = await this.#deps.blobStore.open(sha256);
    return opened && (await buffer(opened.content));
  }

  #failed(version: number, reason: string): void {
    const delayMs = backOff(RETRY, this.#failures);
    this.#failures += 1;
    const healthWarning = `version ${version} can't be used: ${reason}`;
    const fields = { version, reason, keeps: this.#loadedVersion(), retryMs: delayMs };
    if (healthWarning === this.#lastFailure) this.#deps.logger.debug(fields, 'model version missing');
    else this.#deps.logger.warn(fields, 'model version missing');
    this.#lastFailure = healthWarning;
    if (this.#state !== 'stopped') this.#retry = this.#deps.clock.after(delayMs, () => void this.follow());
  }

  #scheduleSync(): void {
    this.#failures = 0;
    this.#deps.clock.after(0, () => void this.follow());
  }
}

/** Treats a successful load that left another version active as a failure. `follow` would otherwise loop forever. */
function outcomeOf(
  outcome: Outcome<unknown, string>,
  host: ModelHost,
  version: number,
): Outcome<void, string> {
  if (!outcome.ok) return outcome;
  const held = host.info().version ?? SHIPPED_VERSION;
  return held === version ? succeed(undefined) : fail(`the model still uses version ${held}`);
}
