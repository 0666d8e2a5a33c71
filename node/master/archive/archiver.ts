/** Moves finished runs from memory to the archive, and applies each tenant's retention. */
import type { Segment } from '../../../protocols/schema/archive.ts';
import type { Answer } from '../../../protocols/schema/outcome.ts';
import type { Run } from '../../../protocols/schema/run.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import { type Cancel, type Clock, certainMs, type Logger } from '../../base/lib/ports.ts';
import { hashOf } from '../../cluster/state/hash-list.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { RunHistory } from '../../cluster/store/history/run-history.ts';
import { hasRoomFor, MEMORY_BYTES, nextBatch } from './batch.ts';
import { type ExpiryOptions, planExpiry, retentionOf } from './expiry.ts';
import type { ArchiveWriter, Edit } from './writer.ts';

const PERIOD_MS = 1_000;
const EXPIRY_PERIOD_MS = 10_000;
/** While archiving fails, new runs are refused once the finished runs reach this multiple of either memory limit. */
const BACKLOG_FACTOR = 10;

export interface ArchiverOptions extends ExpiryOptions {
  readonly runsInMemory: number;
}

export interface ArchiverDependencies {
  readonly stateStore: StateStore;
  readonly history: RunHistory;
  readonly writer: ArchiveWriter;
  readonly clock: Clock;
  readonly logger: Logger;
}

export class Archiver {
  readonly #options: ArchiverOptions;
  readonly #deps: ArchiverDependencies;
  #stop: Cancel | null = null;
  #round: Promise<void> | null = null;
  #expireAtMs: number;
  #failure: string | null = null;

  constructor(options: ArchiverOptions, dependencies: ArchiverDependencies) {
    this.#options = options;
    this.#deps = dependencies;
    this.#expireAtMs = dependencies.clock.monotonicMs() + EXPIRY_PERIOD_MS;
  }

  start(): void {
    this.#stop = this.#deps.clock.every(PERIOD_MS, () => void this.work());
  }

  stop(): void {
    this.#stop?.();
    this.#deps.writer.stop();
  }

  /** A health warning while archiving fails; otherwise null. */
  get healthWarning(): string | null {
    return this.#failure && `finished runs cannot be archived: ${this.#failure}`;
  }

  /** Why no new runs are accepted; null if they are. */
  get backpressure(): string | null {
    return this.#exceedsMemory(BACKLOG_FACTOR) ? this.healthWarning : null;
  }

  /** Runs a round of archiving and expiry, or waits for the round in progress. Never rejects. */
  work(): Promise<void> {
    this.#round ??= this.#runRound()
      .catch((err: unknown) => {
        this.#deps.logger.error({ err }, 'archiving failed');
        this.#failure = String(err);
      })
      .finally(() => {
        this.#round = null;
      });
    return this.#round;
  }

  async #runRound(): Promise<void> {
    const { writer, clock, logger } = this.#deps;
    let outcome: Answer<boolean>;
    do {
      if (clock.monotonicMs() >= this.#expireAtMs) await this.#expire();
      outcome = await writer.edit(() => this.#planSegment());
      const reason = outcome.ok ? null : outcome.error.message;
      if (reason !== null && this.#failure === null)
        logger.warn({ reason }, 'finished runs not archived yet');
      this.#failure = reason;
    } while (outcome.ok && outcome.value);
  }

  #exceedsMemory(factor: number): boolean {
    const { count, bytes } = this.#deps.stateStore.finishedSize;
    return count > factor * this.#options.runsInMemory || bytes > factor * MEMORY_BYTES;
  }

  async #planSegment(): Promise<Edit | null> {
    const { stateStore, clock } = this.#deps;
    const evict = this.#exceedsMemory(1)
      ? nextBatch(stateStore, this.#options.runsInMemory, clock.nowMs())
      : [];
    if (evict[0] === undefined) return null;
    const tenant = tenantOf(evict[0].spec);
    // Extending the tenant's last archive segment keeps the segment table small when many tenants finish a few runs
    // each.
    const last = stateStore.archive.segments.findLast((segment) => segment.tenant === tenant);
    const older = last && hasRoomFor(last, evict) ? await this.#read(last) : null;
    return last && older
      ? { tenant, evict, replace: last, store: [...older, ...evict] }
      : { tenant, evict, store: evict };
  }

  /**
   * Expires old runs, planning from one view of the state. The state machine rejects a stale edit, and the next period
   * plans the edit again.
   */
  async #expire(): Promise<void> {
    const { stateStore, writer, clock, logger } = this.#deps;
    const segments = Map.groupBy(stateStore.archive.segments, ({ tenant }) => tenant);
    const recent = Map.groupBy(stateStore.finishedRuns(), ({ spec }) => tenantOf(spec));
    let pending: ReadonlySet<number> | undefined;
    const isPending = (hash: number): boolean => {
      pending ??= new Set([
        ...stateStore.webhooks.all().flatMap((hook) => hook.pending.map(({ runId }) => hashOf(runId))),
        ...stateStore.deliveries.all().flatMap((backlog) => [...backlog.pending.keys()].map(hashOf)),
      ]);
      return pending.has(hash);
    };
    for (const tenant of new Set([...segments.keys(), ...recent.keys()])) {
      const edits = planExpiry({
        tenant,
        segments: segments.get(tenant) ?? [],
        recent: recent.get(tenant) ?? [],
        retention: retentionOf(stateStore.tenants, tenant, this.#options),
        nowMs: certainMs(clock),
        isPending,
        read: (segment) => this.#read(segment),
      });
      for await (const edit of edits) {
        const outcome = await writer.edit(async () => edit);
        if (outcome.ok) continue;
        logger.warn({ tenant, reason: outcome.error.message }, 'finished runs not expired yet');
        break;
      }
    }
    await writer.unpinUnused();
    this.#expireAtMs = clock.monotonicMs() + EXPIRY_PERIOD_MS;
  }

  /** Reads a segment. Returns null on failure, because one unreadable segment must not stop archiving or expiry. */
  #read(segment: Segment): Promise<readonly Run[] | null> {
    return this.#deps.history.segments.read(segment).catch((err: unknown) => {
      this.#deps.logger.warn({ err, sha256: segment.sha256 }, 'archived runs could not be read');
      return null;
    });
  }
}
