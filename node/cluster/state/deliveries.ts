/** The table of finished runs that a destination has yet to get. */
import { DESTINATION_KINDS, MAX_LISTED_EVENTS, type Outlet } from '../../../protocols/schema/async-event.ts';
import type { Run } from '../../../protocols/schema/run.ts';
import { outletOf } from './event-settings.ts';
import type { RowOf } from './snapshot.ts';
import type { Table } from './table.ts';

export const keyOfOutlet = ({ tenant, functionName, qualifier, kind }: Outlet): string =>
  `${tenant}\n${functionName}\n${qualifier ?? ''}\n${kind}`;

export interface Backlog {
  readonly outlet: Outlet;
  /** When each run ended, by run id, oldest first. It changes in place. */
  readonly pending: ReadonlyMap<string, number>;
}

export class DeliveryTable implements Table {
  readonly rowTypes = ['deliveries'] as const;
  readonly #backlogs = new Map<string, Backlog & { readonly pending: Map<string, number> }>();

  get isEmpty(): boolean {
    return this.#backlogs.size === 0;
  }

  /** No backlog is empty. */
  all(): readonly Backlog[] {
    return [...this.#backlogs.values()];
  }

  isPending({ spec }: Pick<Run, 'spec'>): boolean {
    return DESTINATION_KINDS.some((kind) =>
      this.#backlogs.get(keyOfOutlet(outletOf(spec, kind)))?.pending.has(spec.id),
    );
  }

  /** When the outlet's oldest pending run ended; infinite if there is none. */
  pendingSinceMs(outlet: Outlet): number {
    return this.#backlogs.get(keyOfOutlet(outlet))?.pending.values().next().value ?? Number.POSITIVE_INFINITY;
  }

  add(outlet: Outlet, runId: string, endedAtMs: number): void {
    const key = keyOfOutlet(outlet);
    const backlog = this.#backlogs.get(key) ?? { outlet, pending: new Map() };
    backlog.pending.set(runId, endedAtMs);
    this.#backlogs.set(key, backlog);
  }

  settle(outlet: Outlet, runIds: readonly string[]): void {
    const key = keyOfOutlet(outlet);
    const pending = this.#backlogs.get(key)?.pending;
    for (const id of runIds) pending?.delete(id);
    if (pending?.size === 0) this.#backlogs.delete(key);
  }

  deleteWhere(matches: (outlet: Outlet) => boolean): void {
    for (const [key, { outlet }] of this.#backlogs) if (matches(outlet)) this.#backlogs.delete(key);
  }

  *rows(): Generator<RowOf<'deliveries'>> {
    for (const { outlet, pending } of this.#backlogs.values()) {
      const all = Array.from(pending, ([runId, endedAtMs]) => ({ runId, endedAtMs }));
      for (let at = 0; at < all.length; at += MAX_LISTED_EVENTS)
        yield { type: 'deliveries', outlet, pending: all.slice(at, at + MAX_LISTED_EVENTS) };
    }
  }

  restore({ outlet, pending }: RowOf<'deliveries'>): void {
    for (const { runId, endedAtMs } of pending) this.add(outlet, runId, endedAtMs);
  }

  clear(): void {
    this.#backlogs.clear();
  }
}
