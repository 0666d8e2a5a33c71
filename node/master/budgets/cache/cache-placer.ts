/**
 * Places functions by their cache need. CPU load chooses a node first, and this replaces it with one that is clearly
 * better. It also reviews the running functions in turn, because their traits are known only once they have worked.
 */
import type { FunctionUse, WorkerReport } from '../../../../protocols/schema/budget.ts';
import { tenantOf } from '../../../../protocols/schema/tenant.ts';
import { backOff } from '../../../base/lib/back-off.ts';
import { sumProcesses } from '../../../calls/host/budget.ts';
import type { NodeId } from '../../../cluster/consensus/types.ts';
import type { NodeCandidate } from '../candidates.ts';
import type { FunctionScalerDependencies } from '../function-budget.ts';
import type { FunctionScaler } from '../function-scaler.ts';
import { CacheMap, type CacheMapDependencies, type Work } from './cache-map.ts';
import { gainOf, hasBetterCache, hopCostOf, type Outlook } from './node-choice.ts';

export const FUNCTION_MOVES = 'a function moves to a node that suits its cache need';
export const PLACEMENT_REVIEW_MS = 1_000;
/** A function is reviewed this often, unless a review would exceed `PER_REVIEW`. */
export const TURN_MS = 5_000;
export const PER_REVIEW = { functions: 200, ms: 25 };
/** A move needs this many reviews in a row, so that a burst causes none. */
export const CONFIRMATIONS = 2;
/** A function whose traits stay unknown is placed by the defaults after this time. */
export const UNKNOWN_MS = 60_000;
/** The rest after each move, which bounds the cold starts of a function whose best node keeps changing. */
export const REST = { firstMs: 30_000, longestMs: 900_000 };
/** A move must repay its cold starts within this time. */
const PAYBACK_MS = 300_000;
/** A node gets moved functions only once it has been available for this long. */
const SETTLED_MS = 20_000;

export interface CachePlacerDependencies
  extends Pick<
      FunctionScalerDependencies,
      'stateStore' | 'ledger' | 'nodes' | 'loads' | 'domains' | 'clock' | 'logger'
    >,
    Pick<CacheMapDependencies, 'traitsOf'> {
  readonly scalerOf: (taskId: string) => FunctionScaler | undefined;
}

interface Turn {
  dueAtMs: number;
  confirmations: number;
  moves: number;
}

interface Better<T> {
  readonly place: T;
  readonly outlook: Outlook;
  readonly gain: number;
}

export class CachePlacer {
  readonly #deps: CachePlacerDependencies;
  readonly #map: CacheMap;
  readonly #turns = new WeakMap<FunctionScaler, Turn>();

  constructor(dependencies: CachePlacerDependencies) {
    this.#deps = dependencies;
    this.#map = new CacheMap({ ...dependencies, budgetOf: (id) => dependencies.scalerOf(id)?.budget });
  }

  report(node: NodeId, uses: readonly FunctionUse[]): void {
    for (const use of uses) this.#map.uses.add(node, use, this.#deps.clock.monotonicMs());
  }

  reportWorkers(reports: readonly WorkerReport[]): void {
    for (const { id, cpus } of reports)
      if (cpus !== undefined && this.#deps.stateStore.blocks.get(id)) this.#map.uses.addWorker(id, cpus);
  }

  /**
   * Returns the place for new processes.
   * @param byLoad the choice by CPU load
   * @param others the places that CPU load allows too
   */
  choose<T extends { readonly node: NodeId }>(work: Work, byLoad: T, others: readonly T[]): T {
    if (others.every(({ node }) => node === byLoad.node)) return byLoad;
    // A function with a target claims ways even before its need is known.
    if (work.budget.task.settings?.maxSlowdown === undefined && !this.#map.isKnown(work)) return byLoad;
    const cpus = Math.max(0, ...this.#map.cpusByNode(work.budget.task.id).values());
    return this.#better(work, byLoad.node, cpus, others)?.place ?? byLoad;
  }

  review(): void {
    const { stateStore, nodes, scalerOf, clock } = this.#deps;
    const { uses } = this.#map;
    const nowMs = clock.monotonicMs();
    uses.expire(nowMs, (taskId) => stateStore.task(taskId) !== undefined);
    uses.expireWorkers((id) => stateStore.blocks.get(id) !== undefined);
    if (nodes.cpusByNode.size < 2 || !nodes.isSettled) return;
    const due = uses.taskIds.flatMap((taskId) => {
      const scaler = stateStore.blocks.ofTask(taskId).length > 0 ? scalerOf(taskId) : undefined;
      if (scaler === undefined) return [];
      const turn = this.#turns.get(scaler) ?? { dueAtMs: nowMs + TURN_MS, confirmations: 0, moves: 0 };
      this.#turns.set(scaler, turn);
      return turn.dueAtMs <= nowMs ? { scaler, turn } : [];
    });
    if (due.length === 0 || !this.#map.isComplete) return;
    due.sort((a, b) => a.turn.dueAtMs - b.turn.dueAtMs);
    const endMs = clock.monotonicMs() + PER_REVIEW.ms;
    for (const { scaler, turn } of due.slice(0, PER_REVIEW.functions)) {
      if (clock.monotonicMs() >= endMs) return;
      const move = this.#findMove(scaler, nowMs);
      turn.confirmations = move === null ? 0 : turn.confirmations + 1;
      turn.dueAtMs = nowMs + TURN_MS;
      if (move === null || turn.confirmations < CONFIRMATIONS) continue;
      turn.confirmations = 0;
      turn.dueAtMs = nowMs + backOff(REST, turn.moves++);
      void move();
    }
  }

  /** Says in one line why the version runs where it does. Null if it has no instance for calls. */
  explain({ task, budget, move }: FunctionScaler): string | null {
    const hosts = [...new Set(budget.usable().map(({ assignment }) => assignment.node))];
    const used = this.#map.cpusByNode(task.id);
    const [home] = hosts.toSorted((a, b) => (used.get(b) ?? 0) - (used.get(a) ?? 0));
    if (home === undefined) return null;
    const nameOf = (node: NodeId): string => this.#deps.stateStore.member(node)?.name ?? node;
    const [moving] = move.current;
    if (moving)
      return `on ${nameOf(moving.from)}, and moving to ${nameOf(moving.to)} once it has loaded there`;
    // A block allows processes, but only work shows that there are any.
    const more = hosts.filter((node) => node !== home && used.has(node)).length;
    const where = `on ${nameOf(home)}${more > 0 ? ` and ${more} more` : ''}`;
    if (move.failedOn !== null)
      return `${where}; its last move failed, because it did not load on ${nameOf(move.failedOn)}`;
    const others = budget.places([]).filter(({ node }) => node !== home);
    if (others.length === 0) return `${where}, the only node that can run it now`;
    const work = { budget };
    const cpus = used.get(home) ?? 0;
    const here = this.#map.outlook(work, home, cpus);
    if (here === null || !(here.hasGuarantee || this.#map.isKnown(work)))
      return `${where} by CPU load, because its cache need is not known yet`;
    const outlooks = others.flatMap(({ node }) => {
      const outlook = this.#map.outlook(work, node, cpus);
      return outlook ? { name: nameOf(node), outlook } : [];
    });
    const better = outlooks.find(({ outlook }) => hasBetterCache(here, outlook));
    if (better !== undefined) {
      const mayMove = this.#better(work, home, cpus, others) !== null;
      const why =
        move.obstacle ??
        (mayMove
          ? 'it moves if that lasts and repays a cold start'
          : 'CPU load or the hop from its callers comes first');
      return `${where} by CPU load; the cache of ${better.name} would suit it better, but ${why}`;
    }
    const worse = outlooks.find(({ outlook }) => hasBetterCache(outlook, here));
    if (worse === undefined)
      return `${where} by CPU load; no other node's cache is clearly better or worse for it`;
    return `${where}${move.obstacle === null ? ', because' : ' by CPU load;'} on ${worse.name} ${here.hasGuarantee ? 'fewer cache ways are free for it' : 'it would compete more for the cache'}`;
  }

  #better<T extends { readonly node: NodeId }>(
    work: Work,
    from: NodeId,
    cpus: number,
    places: readonly T[],
  ): Better<T> | null {
    const { loads } = this.#deps;
    const { id } = work.budget.task;
    const here = this.#map.outlook(work, from, cpus);
    const times = this.#map.uses.version(id)?.times;
    const hasCalls = work.processType === undefined && loads.entersAt(id, from);
    const used = this.#map.cpusByNode(id);
    let best: Better<T> | null = null;
    for (const place of places) {
      const outlook =
        place.node !== from && this.#map.outlook(work, place.node, cpus + (used.get(place.node) ?? 0));
      if (!here || !outlook) continue;
      const gain = gainOf(
        here,
        outlook,
        hasCalls && times && !loads.entersAt(id, place.node) ? hopCostOf(times.cpuMs) : 0,
      );
      if (gain > (best?.gain ?? 0)) best = { place, outlook, gain };
    }
    return best;
  }

  /** Returns a function that makes the version's best move, if it has one. */
  #findMove({ task, budget, move }: FunctionScaler, nowMs: number): (() => Promise<void>) | null {
    const { nodes, logger } = this.#deps;
    const work = { budget };
    const { sinceMs = nowMs, times } = this.#map.uses.version(task.id) ?? {};
    if (!times || move.isBusy || move.obstacle !== null) return null;
    if (nowMs - sinceMs < UNKNOWN_MS && !this.#map.isKnown(work)) return null;
    const used = this.#map.cpusByNode(task.id);
    const settled = this.#map.nodes
      .filter((node) => nodes.openMs(node) >= SETTLED_MS)
      .map((node) => ({ node }));
    for (const [from, cpus] of used) {
      const leaving = budget.usable().filter(({ assignment }) => assignment.node === from);
      // Finding the suitable nodes costs more than rating all.
      if (leaving.length === 0 || this.#better(work, from, cpus, settled) === null) continue;
      const minimum = Math.min(
        budget.policy.minInstances,
        leaving.filter((each) => each.processes === undefined).length,
      );
      const hosts = new Set(budget.usable().map(({ assignment }) => assignment.node));
      // Minimum instances stay on different nodes, so that they survive the loss of one.
      const isOpen = ({ node, held, useful, sustainedLoad }: NodeCandidate): boolean =>
        nodes.openMs(node) >= SETTLED_MS &&
        sustainedLoad < 1 &&
        cpus <= useful &&
        (held === 0 || (minimum === 0 && hosts.size > budget.policy.minInstances));
      const better = this.#better(work, from, cpus, budget.places(budget.usable()).filter(isOpen));
      if (better === null) continue;
      const { place, outlook, gain } = better;
      const wanted = Math.max(1, minimum, Math.min(budget.needed, sumProcesses(leaving), place.useful));
      const processes = place.held > 0 && used.has(place.node) ? 0 : Math.min(wanted, budget.need().room);
      if (gain * cpus * PAYBACK_MS < processes * times.startMs && task.settings?.maxSlowdown === undefined)
        continue;
      const to = place.node;
      return async () => {
        const blockIds = move.preload(place, processes);
        this.#map.move(task.id, from, to, outlook);
        if (!(await move.complete({ from, to, blockIds }))) return;
        logger.info({ function: task.name, tenant: tenantOf(task), from, to }, FUNCTION_MOVES);
        move.drain(budget.on(from));
        // The old node has reported more work during the load.
        this.#map.move(task.id, from, to, outlook);
      };
    }
    return null;
  }
}
