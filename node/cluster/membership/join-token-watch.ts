/**
 * Detects revoked join tokens on this node's disk. The copy that the daemon wrote into its data directory is deleted.
 * A file that the operator supplied is reported as a health warning instead.
 */
import { rm } from 'node:fs/promises';
import { tokenId } from '../../../protocols/proof/token-keys.ts';
import type { TokenId } from '../../../protocols/schema/token.ts';
import type { Cancel, Clock, Logger } from '../../base/lib/ports.ts';
import type { StateStore } from '../state/state-store.ts';
import { loadToken } from './token.ts';

/** Polling interval. Operators can add or remove token files at any time. */
const CHECK_PERIOD_MS = 10_000;

export interface JoinTokenWatchOptions {
  /** The token file in the data directory. */
  readonly ownFile: string;
  /** The token file that the operator supplied, or null. */
  readonly givenFile: string | null;
}

export interface JoinTokenWatchDependencies {
  readonly stateStore: Pick<StateStore, 'tokens' | 'onApplied' | 'onReplaced'>;
  readonly clock: Clock;
  readonly logger: Logger;
}

export class JoinTokenWatch {
  readonly #options: JoinTokenWatchOptions;
  readonly #deps: JoinTokenWatchDependencies;
  #healthWarning: string | null = null;
  #stops: Cancel[] = [];
  #cancelCheck: Cancel | null = null;

  constructor(options: JoinTokenWatchOptions, dependencies: JoinTokenWatchDependencies) {
    this.#options = options;
    this.#deps = dependencies;
  }

  /** A health warning about a revoked token that is still on disk, or null. */
  get healthWarning(): string | null {
    return this.#healthWarning;
  }

  start(): void {
    const { clock, stateStore } = this.#deps;
    const ends = ['token-revoke', 'join-token-put', 'member-remove'];
    this.#stops = [
      clock.every(CHECK_PERIOD_MS, () => void this.check()),
      stateStore.onApplied(({ type }) => {
        if (ends.includes(type)) this.#scheduleCheck();
      }),
      stateStore.onReplaced(() => this.#scheduleCheck()),
    ];
    this.#scheduleCheck();
  }

  stop(): void {
    this.#cancelCheck?.();
    for (const stop of this.#stops.splice(0)) stop();
  }

  async check(): Promise<void> {
    const { ownFile, givenFile } = this.#options;
    const warnings: string[] = [];
    for (const file of new Set([ownFile, givenFile])) {
      const id = file === null ? null : await this.#revokedIn(file);
      if (file === null || id === null || (file === ownFile && (await this.#remove(file, id)))) continue;
      const where = file === ownFile ? 'join-token in its data directory' : 'the file of --token-file';
      warnings.push(`${where} holds join token ${id}, which was revoked: remove or replace it`);
    }
    this.#healthWarning = warnings[0] ?? null;
  }

  /** Coalesces checks, because log replay at startup can revoke many tokens at once. */
  #scheduleCheck(): void {
    this.#cancelCheck ??= this.#deps.clock.after(0, () => {
      this.#cancelCheck = null;
      void this.check();
    });
  }

  async #revokedIn(file: string): Promise<TokenId | null> {
    const token = await loadToken(file, false);
    const id = token.ok ? tokenId(token.value) : null;
    const known = id === null ? undefined : this.#deps.stateStore.tokens.join(id);
    return known && known.revokedAtMs !== null ? id : null;
  }

  async #remove(file: string, token: TokenId): Promise<boolean> {
    const { logger } = this.#deps;
    try {
      await rm(file, { force: true });
      logger.info({ file, token }, 'revoked join token removed');
      return true;
    } catch (error) {
      logger.warn({ file, token, reason: String(error) }, 'revoked join token not removed');
      return false;
    }
  }
}
