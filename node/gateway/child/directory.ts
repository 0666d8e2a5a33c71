/** A gateway's copy of the routing state, for the functions that it was recently asked to call. */
import { LRUCache } from 'lru-cache';
import { selectsCanary } from '../../../protocols/schema/alias.ts';
import type { Clock, Random } from '../../lib/ports.ts';
import type { Ask, Target, Version, Versions } from '../messages.ts';

/** A cached result of name resolution is refreshed this long before it expires, so that no call has to wait. */
const REFRESH_MS = 250;
const MAX_NAMES = 1024;

interface Entry {
  versions: Versions | null;
  validUntilMs: number;
  isFetching: boolean;
}

interface DirectoryDependencies {
  readonly ask: Ask;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly random: Pick<Random, 'next'>;
}

export class Directory {
  readonly #deps: DirectoryDependencies;
  readonly #entries = new LRUCache<string, Entry>({ max: MAX_NAMES });
  #invalidations = 0;

  constructor(dependencies: DirectoryDependencies) {
    this.#deps = dependencies;
  }

  /** Picks the version of a call at random by weight. Returns null if the daemon must resolve the name. */
  draw(target: Target): Version | null {
    const nowMs = this.#deps.clock.monotonicMs();
    const entry = this.#entryOf(target);
    if (nowMs >= entry.validUntilMs - REFRESH_MS && !entry.isFetching) void this.#fetch(entry, target, nowMs);
    if (entry.versions === null || nowMs >= entry.validUntilMs) return null;
    const { main, canary } = entry.versions;
    return canary && selectsCanary(canary, this.#deps.random.next()) ? canary : main;
  }

  invalidate(): void {
    this.#invalidations += 1;
    for (const entry of this.#entries.values()) entry.validUntilMs = Number.NEGATIVE_INFINITY;
  }

  #entryOf({ name, tenant }: Target): Entry {
    const key = `${tenant} ${name}`;
    let entry = this.#entries.get(key);
    if (entry === undefined) {
      entry = { versions: null, validUntilMs: Number.NEGATIVE_INFINITY, isFetching: false };
      this.#entries.set(key, entry);
    }
    return entry;
  }

  async #fetch(entry: Entry, target: Target, askedAtMs: number): Promise<void> {
    const invalidations = this.#invalidations;
    entry.isFetching = true;
    const versions = await this.#deps.ask('resolve', target);
    entry.isFetching = false;
    if (invalidations !== this.#invalidations) return;
    entry.versions = versions;
    entry.validUntilMs = askedAtMs + (versions?.validMs ?? 0);
  }
}
