/**
 * A gateway's copy of the routing state. The copy holds only the functions that are called so often that the gateway
 * borrows a handler process for them.
 */
import { LRUCache } from 'lru-cache';
import { selectsCanary } from '../../../protocols/schema/alias.ts';
import type { Clock, Random } from '../../lib/ports.ts';
import type { Ask, Target, Version, Versions } from '../messages.ts';

/** A function name is busy once it gets this many calls in one period, and stays busy through the next period. */
export const BUSY = { calls: 20, periodMs: 100 };
/** A cached result of name resolution is refreshed this long before it expires, so that no call has to wait. */
const REFRESH_MS = 250;
const MAX_NAMES = 1024;

interface Entry {
  calls: number;
  periodEndsAtMs: number;
  busyUntilMs: number;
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

  /** Counts a call, and picks its version at random by weight. Returns null if the daemon must resolve the name. */
  draw(target: Target): Version | null {
    const nowMs = this.#deps.clock.monotonicMs();
    const entry = this.#entryOf(target);
    if (nowMs >= entry.periodEndsAtMs)
      Object.assign(entry, { calls: 0, periodEndsAtMs: nowMs + BUSY.periodMs });
    if (++entry.calls >= BUSY.calls) entry.busyUntilMs = entry.periodEndsAtMs + BUSY.periodMs;
    if (nowMs >= entry.busyUntilMs) return null;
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
      entry = {
        calls: 0,
        periodEndsAtMs: 0,
        busyUntilMs: 0,
        versions: null,
        validUntilMs: 0,
        isFetching: false,
      };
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
