/**
 * The most recent cluster events, derived from the applied log and therefore identical on all nodes. A reader needs
 * only the id of its last event, and can resume from it on any node. Each tenant's share of the events is retained
 * too, however many events of other tenants follow.
 */

import { LRUCache } from 'lru-cache';
import {
  type ClusterEvent,
  type EventFilter,
  type EventId,
  isWanted,
} from '../../../../protocols/schema/event.ts';
import type { NodeId } from '../../../../protocols/schema/fields.ts';
import { DEFAULT_TENANT, lineageOf, tenantOf, topTenantOf } from '../../../../protocols/schema/tenant.ts';
import type { Cancel } from '../../../base/lib/ports.ts';
import { Signal } from '../../../base/lib/signal.ts';
import { NO_TENANT, selectByWeight, type Weights } from '../../../base/lib/tenant-shares.ts';
import type { StateStore } from '../../../cluster/state/state-store.ts';
import { eventOf } from './event-of.ts';

/** An event takes about 200 bytes. */
export const RETAINED_EVENTS = 16_384;
/** Maximum events scanned per read, so that a reader that is far behind does not block other readers. */
const MAX_EVENTS_PER_READ = 256;
const FORMER_MEMBERS = 64;

/** Cluster events, as far as this node has applied the log. */
export interface EventFeed {
  /** This node has produced all events up to this id. */
  readonly last: EventId;
  /**
   * Returns the events that follow the id `after`, oldest first, and the last id that was read. If some of those
   * events have been discarded, the first returned event is `events-missed`.
   */
  read(
    after: EventId,
    filter: EventFilter,
  ): { readonly events: readonly ClusterEvent[]; readonly upTo: EventId };
  /** Calls `listener` when there may be more to read. */
  onEvents(listener: () => void): Cancel;
}

export interface EventLogOptions {
  /** Minimum number of retained events. Up to three times as many are held. @default 16384 */
  readonly retainedEvents?: number;
}

/** A filter by function name matches in the caller's own tenant only; a task id matches in any visible tenant. */
function isInNameScope(event: ClusterEvent, { task, within }: EventFilter): boolean {
  if (task === null || !('taskId' in event) || event.taskId === task) return true;
  return tenantOf(event) === (within ?? DEFAULT_TENANT);
}

const ownerOf = (event: ClusterEvent): string =>
  'taskId' in event ? topTenantOf(tenantOf(event)) : NO_TENANT;

export class EventLog implements EventFeed {
  readonly #kept: number;
  readonly #weights: Weights;
  readonly #appended = new Signal();
  /** Sorted by id. */
  #events: ClusterEvent[] = [];
  /** By owner. Its events with ids up to this value may have occurred, but are not in the buffer. */
  #missingUpTo = new Map<string, EventId>();
  #trimAbove: number;
  /** Names of removed members, for the events that requeue their runs shortly afterwards. */
  readonly #formerNames = new LRUCache<NodeId, string>({ max: FORMER_MEMBERS });
  /** The log index at which each tenant was created. Earlier events with its name are a deleted tenant's. */
  readonly #createdAt = new Map<string, EventId>();
  #last = 0;

  constructor(
    { retainedEvents = RETAINED_EVENTS }: EventLogOptions,
    {
      stateStore,
    }: {
      readonly stateStore: Pick<
        StateStore,
        'run' | 'task' | 'member' | 'tenants' | 'onApplied' | 'onReplaced'
      >;
    },
  ) {
    this.#kept = retainedEvents;
    this.#trimAbove = 2 * retainedEvents;
    this.#weights = { weightOf: (tenant) => stateStore.tenants.weightOf(tenant) };
    const formerMember = (id: NodeId): string | null => this.#formerNames.get(id) ?? null;
    stateStore.onApplied((command, result, applied) => {
      // The log is being replayed, or was replaced by another cluster's log.
      if (applied.index <= this.#last) this.#beginAfter(applied.index - 1);
      this.#last = applied.index;
      if (command.type === 'tenant-put' && !applied.wasKnown)
        this.#createdAt.set(command.tenant.name, applied.index);
      if (command.type === 'tenant-delete' && result.ok) this.#createdAt.delete(command.name);
      const event = eventOf(command, result, applied, { stateStore, formerMember });
      if (event !== null) this.#add(event);
    });
    stateStore.onReplaced((index) => this.#beginAfter(index));
  }

  get last(): EventId {
    return this.#last;
  }

  read(after: EventId, filter: EventFilter): ReturnType<EventFeed['read']> {
    const owners =
      filter.within === null ? [...this.#missingUpTo.keys()] : [NO_TENANT, topTenantOf(filter.within)];
    const completeAfter = Math.max(after, ...owners.map((owner) => this.#missingUpTo.get(owner) ?? 0));
    const missed: ClusterEvent[] =
      after < completeAfter ? [{ type: 'events-missed', id: completeAfter, atMs: null, after }] : [];
    const from = this.#firstAfter(completeAfter);
    const found = this.#events.slice(from, from + MAX_EVENTS_PER_READ);
    const isAll = from + found.length === this.#events.length;
    const upTo = isAll ? Math.max(after, this.#last) : (found.at(-1)?.id ?? after);
    const lineage = lineageOf(filter.within ?? DEFAULT_TENANT);
    const createdAt = Math.max(...lineage.map((name) => this.#createdAt.get(name) ?? 0));
    const wanted = found
      .filter((event) => event.id > createdAt || !('taskId' in event))
      .filter((event) => isWanted(event, filter) && isInNameScope(event, filter));
    return { events: [...missed, ...wanted], upTo };
  }

  onEvents(listener: () => void): Cancel {
    return this.#appended.on(listener);
  }

  #add(event: ClusterEvent): void {
    this.#rememberName(event);
    this.#events.push(event);
    if (this.#events.length > this.#trimAbove) this.#trim();
    this.#appended.raise();
  }

  #trim(): void {
    const shares = new Set(selectByWeight(this.#events.toReversed(), this.#kept, ownerOf, this.#weights));
    const older = this.#events.slice(0, -this.#kept);
    for (const event of older) if (!shares.has(event)) this.#missingUpTo.set(ownerOf(event), event.id);
    this.#events = [...older.filter((event) => shares.has(event)), ...this.#events.slice(-this.#kept)];
    this.#trimAbove = this.#events.length + this.#kept;
  }

  #beginAfter(index: number): void {
    this.#events = [];
    this.#createdAt.clear();
    this.#missingUpTo = new Map([[NO_TENANT, index]]);
    this.#last = index;
    this.#appended.raise();
  }

  #firstAfter(id: EventId): number {
    let low = 0;
    let high = this.#events.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#events[middle]?.id ?? 0) > id) high = middle;
      else low = middle + 1;
    }
    return low;
  }

  #rememberName(event: ClusterEvent): void {
    if (event.type !== 'member-left' || event.nodeName === null) return;
    this.#formerNames.set(event.node, event.nodeName);
  }
}
