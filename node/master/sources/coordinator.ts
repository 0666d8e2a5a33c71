/**
 * Spreads the consumers of event sources over the nodes. Nothing of this is in the log: every node reports once a
 * second and gets its orders in the reply, so a new master starts from what is running.
 */

import { MAX_FRAME_BYTES } from '../../../protocols/control/index.ts';
import type { ConsumerOrder, ConsumerReport, EventSource } from '../../../protocols/schema/event-source.ts';
import type { NodeId } from '../../../protocols/schema/fields.ts';
import type { ControlRequest, ControlResponse } from '../../../protocols/schema/messages.ts';
import { sumOf } from '../../../protocols/schema/statistics.ts';
import type { Clock } from '../../base/lib/ports.ts';
import { NO_TENANT, selectByWeight } from '../../base/lib/tenant-shares.ts';
import { RESTORE_KEY } from '../../base/secrets/key-ring.ts';
import type { NodeStatusCache } from '../../cluster/membership/node-status-cache.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { resolveFunction } from '../names.ts';
import { type CredentialDependencies, credentialsOf, toSecrets } from './credentials.ts';
import { concurrencyOf, place, placedOn, type SourcePlacement } from './placement.ts';
import { addReport, NO_TOTALS, type SourceStatus, statusOf, type Totals } from './status.ts';

/** A node that has not reported for this long loses its sources. A new master waits as long for running consumers. */
export const SILENCE_MS = 4000;
const PLAN_MS = 500;
/** The most credentials in one reply. A larger reply would not be sent, so no source could start on its node. */
export const MAX_CREDENTIAL_BYTES = MAX_FRAME_BYTES / 2;
const SEALED = `the credentials cannot be unsealed; ${RESTORE_KEY}, or add the trigger again`;

export interface CoordinatorDependencies extends CredentialDependencies {
  readonly stateStore: Pick<
    StateStore,
    'taskNamed' | 'eventSources' | 'member' | 'isDrained' | 'tenants' | 'secretStores'
  >;
  readonly statusCache: Pick<NodeStatusCache, 'get'>;
  readonly clock: Pick<Clock, 'monotonicMs'>;
}

interface Node {
  readonly seenAtMs: number;
  readonly isLeaving: boolean;
  /** Both are by source id. */
  readonly reports: ReadonlyMap<string, ConsumerReport>;
  readonly granted: Map<string, number>;
  /** When the node last got each source's credentials, by id. */
  readonly suppliedAtMs: Map<string, number>;
}

export class SourceCoordinator {
  readonly #deps: CoordinatorDependencies;
  readonly #nodes = new Map<NodeId, Node>();
  readonly #totals = new Map<string, Totals>();
  #placements = new Map<string, SourcePlacement>();
  /** The sources that the previous master may have placed. */
  readonly #inherited: ReadonlySet<string>;
  readonly #startedAtMs: number;
  #plannedAtMs = Number.NEGATIVE_INFINITY;

  constructor(dependencies: CoordinatorDependencies) {
    this.#deps = dependencies;
    this.#startedAtMs = dependencies.clock.monotonicMs();
    this.#inherited = new Set(dependencies.stateStore.eventSources.all().map(({ id }) => id));
  }

  sync(
    from: NodeId,
    { reports, isLeaving }: Extract<ControlRequest, { type: 'source-sync' }>,
  ): ControlResponse {
    const { stateStore, clock } = this.#deps;
    const nowMs = clock.monotonicMs();
    const previous = this.#nodes.get(from);
    for (const report of reports) {
      const totals = this.#totals.get(report.id) ?? NO_TOTALS;
      this.#totals.set(report.id, addReport(totals, report, previous?.reports.get(report.id)));
    }
    const node = { seenAtMs: nowMs, isLeaving, reports: new Map(reports.map((each) => [each.id, each])) };
    const granted = new Map<string, number>();
    const suppliedAtMs = previous?.suppliedAtMs ?? new Map<string, number>();
    this.#nodes.set(from, { ...node, granted, suppliedAtMs });
    const sources = stateStore.eventSources.all().filter(({ paused }) => !paused);
    const isUnplaced = sources.some(({ id }) => !this.#placements.get(id)?.nodes.length);
    if (isUnplaced || isLeaving || nowMs - this.#plannedAtMs >= PLAN_MS || this.#isNew)
      this.#plan(sources, nowMs);
    const orders = sources.flatMap((source) => this.#orderFor(from, source) ?? []);
    for (const { id, concurrency } of orders) granted.set(id, concurrency);
    return { type: 'source-sync', orders: this.#limitCredentials(orders, suppliedAtMs, nowMs) };
  }

  hasConsumers(id: string): boolean {
    return this.#live().some(([, { reports, granted }]) => reports.has(id) || granted.has(id));
  }

  /** A new master has not heard from every consumer yet. */
  mayHaveConsumersOn(node: NodeId): boolean {
    const [, own] = this.#live().find(([id]) => id === node) ?? [];
    return own ? own.reports.size + own.granted.size > 0 : this.#isNew && this.#inherited.size > 0;
  }

  statusOf(source: EventSource): SourceStatus {
    const { stateStore } = this.#deps;
    const { id, paused, settings } = source;
    const reports = this.#live().flatMap(([node, { reports }]) => {
      const report = reports.get(id);
      return report ? { ...report, node: stateStore.member(node)?.name ?? node } : [];
    });
    const target = resolveFunction(
      stateStore,
      { tenant: settings.tenant, name: settings.functionName },
      'handler function',
    );
    const hasNoNode = this.#placements.get(id)?.nodes.length === 0 && !this.#isNew;
    const obstacle = !target.ok
      ? target.error.message
      : reports.length === 0 && credentialsOf(source, this.#deps) === null
        ? SEALED
        : hasNoNode
          ? 'every node is drained or stopping'
          : null;
    return statusOf(reports, this.#totals.get(id) ?? NO_TOTALS, { paused, obstacle });
  }

  get #isNew(): boolean {
    return this.#deps.clock.monotonicMs() - this.#startedAtMs < SILENCE_MS;
  }

  #live(): [NodeId, Node][] {
    const { clock, statusCache } = this.#deps;
    const sinceMs = clock.monotonicMs() - SILENCE_MS;
    return [...this.#nodes].filter(
      ([id, { seenAtMs }]) => seenAtMs > sinceMs && !statusCache.get(id)?.isStalled,
    );
  }

  #plan(sources: readonly EventSource[], nowMs: number): void {
    const { stateStore } = this.#deps;
    for (const id of this.#totals.keys()) if (!stateStore.eventSources.get(id)) this.#totals.delete(id);
    for (const id of this.#nodes.keys()) if (!stateStore.member(id)) this.#nodes.delete(id);
    const open = this.#live().filter(([id, { isLeaving }]) => !isLeaving && !stateStore.isDrained(id));
    const loads = new Map(open.map(([id]) => [id, 0]));
    const count = (nodes: readonly NodeId[], change: number): void => {
      for (const node of nodes) if (loads.has(node)) loads.set(node, (loads.get(node) ?? 0) + change);
    };
    for (const { nodes } of this.#placements.values()) count(nodes, 1);
    const placements = new Map<string, SourcePlacement>();
    for (const { id, settings } of sources) {
      const previous = this.#placements.get(id) ?? placedOn([], nowMs);
      const reportOf = (node: NodeId): ConsumerReport | undefined => this.#nodes.get(node)?.reports.get(id);
      const candidates = [...loads].sort(([, a], [, b]) => a - b).map(([node]) => node);
      const running = (): NodeId[] =>
        candidates.filter((node) => (reportOf(node)?.state ?? 'stopping') !== 'stopping');
      const next =
        this.#isNew && this.#inherited.has(id)
          ? placedOn(running(), nowMs)
          : place(previous, { settings, candidates, reportOf, nowMs });
      count(previous.nodes, -1);
      count(next.nodes, 1);
      placements.set(id, next);
    }
    [this.#placements, this.#plannedAtMs] = [placements, nowMs];
  }

  /** Leaves out the credentials that do not fit. A consumer keeps its own, and a later reply brings the rest. */
  #limitCredentials(
    orders: readonly ConsumerOrder[],
    suppliedAtMs: Node['suppliedAtMs'],
    nowMs: number,
  ): ConsumerOrder[] {
    const { eventSources, tenants } = this.#deps.stateStore;
    for (const id of suppliedAtMs.keys()) if (!eventSources.get(id)) suppliedAtMs.delete(id);
    const oldestFirst = orders.toSorted(
      (a, b) => (suppliedAtMs.get(a.id) ?? -1) - (suppliedAtMs.get(b.id) ?? -1),
    );
    const tenantOf = ({ id }: ConsumerOrder): string => eventSources.get(id)?.settings.tenant ?? NO_TENANT;
    let bytes = 0;
    return selectByWeight(oldestFirst, orders.length, tenantOf, tenants).map((order) => {
      bytes += sumOf(order.credentials ?? [], ({ value }) => value.length);
      if (bytes > MAX_CREDENTIAL_BYTES) return { ...order, credentials: null };
      suppliedAtMs.set(order.id, nowMs);
      return order;
    });
  }

  #orderFor(node: NodeId, source: EventSource): ConsumerOrder | null {
    const { id, revision, settings } = source;
    const placement = this.#placements.get(id);
    if (!placement?.nodes.includes(node)) return null;
    const held = ({ reports, granted }: Node): number =>
      Math.max(reports.get(id)?.concurrency ?? 0, granted.get(id) ?? 0);
    const heldByOthers = sumOf(this.#live(), ([other, each]) => (other === node ? 0 : held(each)));
    const share = concurrencyOf(node, placement, settings.maxConcurrency, heldByOthers);
    // A new master has not heard from every consumer yet.
    const own = this.#isNew && this.#inherited.has(id) ? this.#nodes.get(node)?.reports.get(id) : undefined;
    const credentials = credentialsOf(source, this.#deps);
    const concurrency = Math.min(share, own?.concurrency ?? share);
    return { id, revision, concurrency, credentials: credentials && toSecrets(credentials) };
  }
}
