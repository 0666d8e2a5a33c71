/**
 * Works off the deliveries that are pending in the replicated state, so a new master continues where the last one
 * stopped. Each outlet backs off on its own, and an event that keeps failing goes behind the others of its outlet.
 */

import pMap from 'p-map';
import { DESTINATION_KEYS, MAX_LISTED_EVENTS, type Outlet } from '../../../protocols/schema/async-event.ts';
import { fail, messageOf } from '../../../protocols/schema/outcome.ts';
import type { Problem } from '../../../protocols/schema/problem.ts';
import { type BackOffRange, backOff } from '../../base/lib/back-off.ts';
import { type Cancel, type Clock, certainMs, type Logger } from '../../base/lib/ports.ts';
import { TenantSlots } from '../../base/lib/tenant-shares.ts';
import type { Sent } from '../../calls/sources/types.ts';
import { type Backlog, keyOfOutlet } from '../../cluster/state/deliveries.ts';
import { referenceOfOutlet, taskOfOutlet } from '../../cluster/state/event-settings.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { Propose } from '../propose.ts';

/** Runs that finish within this time share a round. */
const GATHER_MS = 20;
const PERIOD_MS = 1000;
/** The deliveries between two commits, and so the most that a failover repeats for one outlet. */
const ROUND_SIZE = 64;
const CONCURRENCY = 8;
const RETRY: BackOffRange = { firstMs: 1000, longestMs: 60_000 };
export const GIVE_UP_MS = 86_400_000;
/**
 * A tenant's deliveries in progress. Each one holds a record in the master's memory, and a connection in the thread
 * that all tenants share. There is no common pool, so destinations that hang delay only their own tenant.
 */
export const TENANT_SLOTS = 64;

export interface DeliveryLoopDependencies {
  readonly stateStore: Pick<StateStore, 'deliveries' | 'onApplied' | 'taskNamed' | 'tenants'>;
  readonly deliver: (outlet: Outlet, runId: string) => Promise<Sent>;
  readonly propose: Propose;
  readonly clock: Clock;
  readonly logger: Pick<Logger, 'warn'>;
}

/** The counts start at 0 with each master. */
export interface OutletStatus {
  readonly outlet: Outlet;
  readonly pending: number;
  readonly delivered: number;
  readonly dropped: number;
  /** Why the pending deliveries wait; null if nothing fails. */
  readonly error: string | null;
  readonly lastDrop: { readonly runId: string; readonly reason: string } | null;
}

interface Progress extends Omit<{ -readonly [Key in keyof OutletStatus]: OutletStatus[Key] }, 'pending'> {
  isBusy: boolean;
  failures: number;
  retryAtMs: number;
  /** The runs whose last delivery failed. */
  readonly deferred: Set<string>;
}

/** After a round without success, the newest runs go first. They show whether the outlet or the old runs are at fault. */
function nextRound(pending: Backlog['pending'], { deferred, failures }: Progress): string[] {
  if (pending.keys().every((id) => deferred.has(id))) deferred.clear();
  const untried = pending.keys().filter((id) => !deferred.has(id));
  return failures === 0 ? [...untried.take(ROUND_SIZE)] : [...untried].slice(-ROUND_SIZE).reverse();
}

export class DeliveryLoop {
  readonly #deps: DeliveryLoopDependencies;
  readonly #progress = new Map<string, Progress>();
  readonly #slots = new TenantSlots(TENANT_SLOTS);
  #stopListening: Cancel | null = null;
  #timer: { readonly cancel: Cancel; readonly delayMs: number } | null = null;

  constructor(dependencies: DeliveryLoopDependencies) {
    this.#deps = dependencies;
  }

  start(): void {
    this.#stopListening = this.#deps.stateStore.onApplied((_command, _result, { removed }) => {
      if (removed !== null) this.#forgetDeleted();
      this.#wake(GATHER_MS);
    });
    this.#wake(GATHER_MS);
  }

  stop(): void {
    this.#stopListening?.();
    this.#stopListening = null;
    this.#timer?.cancel();
  }

  /** Lists the outlets that have been used, unless their function is gone. */
  statuses(): readonly OutletStatus[] {
    const { stateStore } = this.#deps;
    this.#forgetDeleted();
    const sizes = new Map(
      stateStore.deliveries.all().map((each) => [this.#progressOf(each), each.pending.size]),
    );
    return Array.from(this.#progress.values(), (progress) => {
      const { outlet, delivered, dropped, error, lastDrop } = progress;
      const pending = sizes.get(progress) ?? 0;
      return { outlet, pending, delivered, dropped, error: pending === 0 ? null : error, lastDrop };
    });
  }

  problems(): Problem[] {
    return this.#deps.stateStore.deliveries.all().flatMap((backlog) => {
      const { tenant, functionName, kind } = backlog.outlet;
      const { failures, error } = this.#progressOf(backlog);
      const subject = { kind: 'destination', tenant, name: referenceOfOutlet(backlog.outlet) } as const;
      const details = `deliveries to its ${DESTINATION_KEYS[kind]} destination fail: ${error}`;
      return failures > 1 ? { code: 'deliveries-failing', subject, functionName, details } : [];
    });
  }

  /** A function that is created again, perhaps by another owner of the tenant's name, starts with no history. */
  #forgetDeleted(): void {
    for (const [key, { outlet }] of this.#progress)
      if (!taskOfOutlet(this.#deps.stateStore, outlet)) this.#progress.delete(key);
  }

  #wake(delayMs: number): void {
    const { stateStore, clock } = this.#deps;
    if (this.#stopListening === null || stateStore.deliveries.isEmpty) return;
    if (this.#timer !== null && this.#timer.delayMs <= delayMs) return;
    this.#timer?.cancel();
    this.#timer = { delayMs, cancel: clock.after(delayMs, () => this.#tick()) };
  }

  #tick(): void {
    const { stateStore, clock } = this.#deps;
    this.#timer = null;
    for (const backlog of stateStore.deliveries.all()) {
      const progress = this.#progressOf(backlog);
      if (progress.isBusy || progress.retryAtMs > clock.monotonicMs()) continue;
      progress.isBusy = true;
      void this.#round(backlog, progress).finally(() => {
        progress.isBusy = false;
        if (progress.dropped > 0) this.#forgetDeleted();
        this.#wake(GATHER_MS);
      });
    }
    this.#wake(PERIOD_MS);
  }

  #progressOf({ outlet }: Backlog): Progress {
    const progress = this.#progress.get(keyOfOutlet(outlet)) ?? {
      outlet,
      delivered: 0,
      dropped: 0,
      error: null,
      lastDrop: null,
      isBusy: false,
      failures: 0,
      retryAtMs: 0,
      deferred: new Set(),
    };
    this.#progress.set(keyOfOutlet(outlet), progress);
    return progress;
  }

  async #round({ outlet, pending }: Backlog, progress: Progress): Promise<void> {
    const { stateStore, deliver, propose, clock } = this.#deps;
    const { deferred } = progress;
    const due = nextRound(pending, progress);
    /** Why each settled run was dropped, or null if it was delivered. */
    const settled = new Map<string, string | null>();
    const errors: string[] = [];
    const attempt = async (runId: string): Promise<void> => {
      if (errors.length > 0 || this.#stopListening === null) return;
      const sent = await deliver(outlet, runId).catch((cause: unknown) =>
        fail({ message: messageOf(cause), isFinal: false }),
      );
      if (sent.ok || sent.error.isFinal) return void settled.set(runId, sent.ok ? null : sent.error.message);
      errors.push(sent.error.message);
      deferred.add(runId);
    };
    const inSlot = (runId: string) => this.#slots.take(outlet.tenant, () => attempt(runId));
    await pMap(due, stateStore.tenants.isEmpty ? attempt : inSlot, { concurrency: CONCURRENCY });
    const [error = null] = errors;
    const isDown = error !== null && ![...settled.values()].includes(null);
    for (const [id, endedAtMs] of pending) {
      if (error === null || certainMs(clock) - endedAtMs <= GIVE_UP_MS || settled.size === MAX_LISTED_EVENTS)
        break;
      if (!settled.has(id) && (isDown || deferred.has(id)))
        settled.set(id, `it failed for 24 hours: ${error}`);
    }
    const runIds = [...settled.keys()];
    const isCommitted =
      runIds.length === 0 || (await propose({ type: 'deliveries-settle', outlet, runIds })).ok;
    if (isCommitted) this.#count(progress, settled);
    progress.error = error;
    progress.failures = isDown || !isCommitted ? progress.failures + 1 : 0;
    const waits = error !== null || !isCommitted;
    progress.retryAtMs = waits ? clock.monotonicMs() + backOff(RETRY, Math.max(0, progress.failures - 1)) : 0;
  }

  #count(progress: Progress, settled: ReadonlyMap<string, string | null>): void {
    const { tenant, functionName, kind } = progress.outlet;
    const droppedBefore = progress.dropped;
    for (const [runId, reason] of settled) {
      progress.deferred.delete(runId);
      if (reason === null) {
        progress.delivered += 1;
        continue;
      }
      progress.dropped += 1;
      progress.lastDrop = { runId, reason };
    }
    const count = progress.dropped - droppedBefore;
    if (count === 0) return;
    const fields = { tenant, function: functionName, destination: DESTINATION_KEYS[kind], count };
    this.#deps.logger.warn({ ...fields, ...progress.lastDrop }, 'deliveries to a destination dropped');
  }
}
