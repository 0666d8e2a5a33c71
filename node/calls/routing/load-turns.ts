/**
 * Paces the loads of versions that no call waits for: after a restart, and when their node leaves. Tenants take turns.
 * The next load starts when the previous one has ended or has had its turn, so a slow one holds up no others.
 */
import { topTenantOf } from '../../../protocols/schema/tenant.ts';
import { pause } from '../../base/lib/pause.ts';
import type { Clock } from '../../base/lib/ports.ts';

export const LOAD_TURN_MS = 250;
/** Keeps the loads from piling up on a node that completes them more slowly than they start. */
export const MAX_LOADS_PER_TENANT = 4;
/** A load counts against that maximum only for this long, because several may hang, as when their database is down. */
export const LOAD_COUNTED_MS = 10_000;

export interface LoadTurnsDependencies {
  /** While this returns false, no load starts. @default always true */
  readonly mayStart?: () => boolean;
  /** Once this has aborted, no load starts. */
  readonly stopped: AbortSignal;
  readonly clock: Clock;
}

type Load = () => Promise<void>;

export class LoadTurns {
  readonly #deps: LoadTurnsDependencies;
  /** By top-level tenant, in the order of their turns. No list is empty. */
  readonly #waiting = new Map<string, Load[]>();
  readonly #loading = new Set<{ readonly tenant: string; readonly sinceMs: number }>();
  #isRunning = false;

  constructor(dependencies: LoadTurnsDependencies) {
    this.#deps = dependencies;
  }

  /** @param load must not reject */
  add(tenant: string, load: Load): void {
    const loads = this.#waiting.get(topTenantOf(tenant)) ?? [];
    loads.push(load);
    this.#waiting.set(topTenantOf(tenant), loads);
    if (this.#isRunning) return;
    this.#isRunning = true;
    // The loads that are added together take turns from the first one on.
    queueMicrotask(() => void this.#run());
  }

  async #run(): Promise<void> {
    const { mayStart = () => true, stopped, clock } = this.#deps;
    while (!stopped.aborted && this.#waiting.size > 0) {
      const ended = new AbortController();
      if (mayStart()) void this.#startNext()?.then(() => ended.abort());
      await pause(clock, LOAD_TURN_MS, AbortSignal.any([stopped, ended.signal]));
    }
    this.#isRunning = false;
  }

  #startNext(): Promise<void> | undefined {
    const nowMs = this.#deps.clock.monotonicMs();
    for (const entry of this.#loading)
      if (nowMs - entry.sinceMs >= LOAD_COUNTED_MS) this.#loading.delete(entry);
    const loading = Map.groupBy(this.#loading, ({ tenant }) => tenant);
    for (const [tenant, loads] of this.#waiting) {
      if ((loading.get(tenant)?.length ?? 0) >= MAX_LOADS_PER_TENANT) continue;
      const load = loads.shift();
      this.#waiting.delete(tenant);
      if (loads.length > 0) this.#waiting.set(tenant, loads);
      const entry = { tenant, sinceMs: nowMs };
      this.#loading.add(entry);
      return load?.().finally(() => this.#loading.delete(entry));
    }
    return undefined;
  }
}
