/**
 * The most recent cluster events, derived from the applied log and therefore identical on all nodes. A reader needs
 * only the id of its last event, and can resume from it on any node.
 */

import { LRUCache } from 'lru-cache';
import {
  type ClusterEvent,
  type EventFilter,
  type EventId,
  isWanted,
} from '../../../../protocols/schema/event.ts';
import type { NodeId } from '../../../../protocols/schema/fields.ts';
import { DEFAULT_TENANT, lineageOf, tenantOf } from '../../../../protocols/schema/tenant.ts';
import type { Cancel } from '../../../base/lib/ports.ts';
import { Signal } from '../../../base/lib/signal.ts';
import type { StateStore } from '../../../cluster/state/state-store.ts';
import type { EventFeed } from '../../rest/backend.ts';
import { eventOf } from './event-of.ts';

/** An event takes about 200 bytes. */
export const RETAINED_EVENTS = 16_384;
/** Maximum events scanned per read, so that a reader that is far behind does not block other readers. */
const MAX_EVENTS_PER_READ = 256;
const FORMER_MEMBERS = 64;

export interface EventLogOptions {
  /** Minimum number of retained events. Up to twice as many are held. @default 16384 */
  readonly retainedEvents?: number;
}

/** A filter by function name matches in the caller's own tenant only; a task id matches in any visible tenant. */
function isInNameScope(event: ClusterEvent, { task, within }: EventFilter): boolean {
  if (task === null || !('taskId' in event) || event.taskId === task) return true;
  return tenantOf(event) === (within ?? DEFAULT_TENANT);
}

export class EventLog implements EventFeed {
  readonly #kept: number;
  readonly #appended = new Signal();
  /** Sorted by id. */
  #events: ClusterEvent[] = [];
  /** Events with ids up to this value may have occurred, but are not in the buffer. */
  #missingUpTo = 0;
  /** Names of removed members, for the events that requeue their runs shortly afterwards. */
  readonly #formerNames = new LRUCache<NodeId, string>({ max: FORMER_MEMBERS });
  /** The log index at which each tenant was created. Earlier events with its name are a deleted tenant's. */
  readonly #createdAt = new Map<string, EventId>();
  #last = 0;

  constructor(
    { retainedEvents = RETAINED_EVENTS }: EventLogOptions,
    {
      stateStore,
    }: { readonly stateStore: Pick<StateStore, 'run' | 'task' | 'member' | 'onApplied' | 'onReplaced'> },
  ) {
    this.#kept = retainedEvents;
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
    const missed: ClusterEvent[] =
      after < this.#missingUpTo ? [{ type: 'events-missed', id: this.#missingUpTo, atMs: null, after }] : [];
    const from = this.#firstAfter(after);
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
    if (this.#events.length > 2 * this.#kept) {
      const dropped = this.#events.splice(0, this.#events.length - this.#kept);
      this.#missingUpTo = dropped.at(-1)?.id ?? this.#missingUpTo;
    }
    this.#appended.raise();
  }

  #beginAfter(index: number): void {
    this.#events = [];
    this.#createdAt.clear();
    this.#missingUpTo = this.#last = index;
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
