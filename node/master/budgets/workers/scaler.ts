/**
 * Keeps the workers of each function's newest version running. A worker is a block of one preloaded process with a
 * process type, so nodes host it like any other instance. A new master finds it in the block table, and learns its
 * health from the next report.
 */

import type { BudgetBlock, WorkerReport } from '../../../../protocols/schema/budget.ts';
import type { Problem } from '../../../../protocols/schema/problem.ts';
import { WORKER_GRACE_MS } from '../../../../protocols/schema/process-types.ts';
import type { Task } from '../../../../protocols/schema/task.ts';
import type { NodeId } from '../../../cluster/consensus/types.ts';
import type { FunctionScalerDependencies } from '../function-budget.ts';
import type { FunctionScaler } from '../function-scaler.ts';
import { isLost } from '../scale-down.ts';
import { WorkerDepartures } from './departures.ts';
import { fingerprintOf } from './fingerprint.ts';
import {
  type Circumstances,
  type Group,
  type Kind,
  scaleOf,
  WorkerGroups,
  type WorkerGroupsDependencies,
} from './groups.ts';
import { type Verdict, WorkerHealth } from './health.ts';
import { keyOfBlock, type Obstacle, WorkerPlacer, type WorkerPlacerDependencies } from './placer.ts';
import { type PlannedWorker, workersToStart, workersToStop } from './plan.ts';
import { statusOf, WARN_AFTER_MS, type WorkerStatus, workerProblems } from './status.ts';

/** A worker counts as ended this long after its grace period, even if its node cannot confirm that. */
const UNCONFIRMED_MS = 15_000;
/** The time between two looks for a better place, and the longest that one move delays the next. */
const SPREAD_MS = { shortest: 250, longest: 30_000 };
/** The starts in one review. Each placement reads all workers, so thousands at once would stall the master. */
const MAX_STARTS = { inAll: 32, perGroup: 8 };

export interface WorkerScalerDependencies
  extends WorkerGroupsDependencies,
    Omit<WorkerPlacerDependencies, 'avoided' | 'gap'>,
    Pick<FunctionScalerDependencies, 'clock' | 'logger'> {}

interface Worker extends PlannedWorker, Verdict {
  readonly block: BudgetBlock;
  /** Undefined if its version is deleted. */
  readonly kind: Kind | undefined;
}

/** The outcome of a group's last review. */
interface Reviewed {
  readonly group: Group;
  readonly status: WorkerStatus;
  /** Whether all its workers are current and steady, and none is being started or stopped. */
  readonly isSteady: boolean;
  readonly shortfall: (Obstacle & { readonly sinceMs: number }) | null;
}

export class WorkerScaler {
  readonly health: WorkerHealth;
  readonly departures: WorkerDepartures;
  readonly #deps: WorkerScalerDependencies;
  readonly #groups: WorkerGroups;
  readonly #placer: WorkerPlacer;
  /** By group key. */
  #reviewed = new Map<string, Reviewed>();
  /** By block id. The grace period is remembered, because the version may be deleted. */
  readonly #graces = new Map<string, { readonly lengthMs: number; sinceMs: number }>();
  #startsLeft = 0;
  #spread = { turn: 0, atMs: 0, movedId: '' };

  constructor(dependencies: WorkerScalerDependencies) {
    this.#deps = dependencies;
    this.#groups = new WorkerGroups(dependencies);
    this.#placer = new WorkerPlacer({
      ...dependencies,
      avoided: (kind) => this.health.avoided(kind),
      gap: () => Math.max(1, ...this.waiting.map(({ task }) => task.needs?.cpus ?? 0)),
    });
    const hasRoom = (group: Group): boolean => this.#placer.withRoom(group).length > 0;
    this.departures = new WorkerDepartures({ ...dependencies, hasRoom });
    this.health = new WorkerHealth({
      ...dependencies,
      suitableNodes: (kind) => this.#placer.withRoom(kind).map(({ node }) => node),
    });
  }

  get isNeeded(): boolean {
    return this.#groups.kinds.length + this.#reviewed.size + this.#deps.ledger.workers().length > 0;
  }

  /** The functions with a worker that waits for a CPU, or for a slot under a limit. */
  get waiting(): FunctionScaler[] {
    return [...this.#reviewed.values()].flatMap(({ shortfall }) => shortfall?.waiting ?? []);
  }

  /** The process types of the newest versions. One that has not been reviewed yet is `starting`. */
  statuses(): WorkerStatus[] {
    return this.#groups.kinds.map((kind) => {
      const status = this.#reviewed.get(kind.key)?.status;
      if (status?.task.id === kind.task.id) return status;
      const { running = 0, failing = 0 } = status ?? {};
      return {
        ...kind,
        state: 'starting',
        wanted: scaleOf(kind),
        running,
        outdated: running,
        failing,
        reason: null,
      };
    });
  }

  problems(): Problem[] {
    return workerProblems(this.statuses());
  }

  forgetTasks(): void {
    this.#groups.forgetTasks();
  }

  /** Returns the ids of the reported workers that must stop. */
  report(from: NodeId, reports: readonly WorkerReport[]): string[] {
    return reports.flatMap(({ id, ...report }) => {
      const block = this.#deps.stateStore.blocks.get(id);
      if (block?.assignment.node !== from || block.state === 'draining') return id;
      this.health.note(id, report);
      return [];
    });
  }

  review(): void {
    const { ledger } = this.#deps;
    const blocks = ledger.workers();
    const ids = new Set(blocks.map(({ spec }) => spec.id));
    const byKey = Map.groupBy(blocks, keyOfBlock);
    const groups = this.#groups.list((kind) => this.#circumstancesOf(kind, byKey.get(kind.key) ?? []));
    for (const id of this.#graces.keys()) if (!ids.has(id)) this.#graces.delete(id);
    for (const block of blocks) if (this.#hasEnded(block)) void ledger.remove(block);
    this.#startsLeft = MAX_STARTS.inAll;
    const reviewed = new Map<string, Reviewed>();
    const kinds: Kind[] = [...groups, ...groups.flatMap(({ fallback }) => fallback ?? [])];
    for (const group of groups) {
      const workers = (byKey.get(group.key) ?? []).map((block) => this.#workerOf(block, group));
      kinds.push(...workers.flatMap(({ kind }) => kind ?? []));
      reviewed.set(group.key, this.#reviewGroup(group, workers));
    }
    this.#reviewed = reviewed;
    for (const [key, own] of byKey) if (!reviewed.has(key)) for (const block of own) this.#stop(block);
    this.health.retain(ids, kinds);
    this.departures.retain(reviewed);
    this.#spreadNext(ids);
  }

  #circumstancesOf(kind: Kind, blocks: readonly BudgetBlock[]): Circumstances {
    const { stateStore } = this.#deps;
    const before = this.#reviewed.get(kind.key);
    const isCurrent = (task: Task): boolean =>
      fingerprintOf(task, kind.type) === fingerprintOf(kind.task, kind.type);
    // The last review bridges the time between the end of a worker and the start of its replacement.
    const ids = [
      before?.group.fallback?.task.id ?? '',
      ...blocks.flatMap(({ spec, isProven }) => (isProven ? spec.taskId : [])),
    ];
    const proven = [...new Set(ids)].flatMap((id) => stateStore.task(id) ?? []);
    const earlier = proven.some(isCurrent) ? undefined : proven.at(-1);
    const isSettled = before?.status.state === 'ready' && before.group.task === kind.task;
    return {
      fallback: earlier && { ...kind, task: earlier },
      veto: isSettled ? null : this.#placer.lackOfNodes(kind),
      isIncumbent: (before?.group.count ?? blocks.length) > 0,
    };
  }

  #hasEnded({ spec, assignment, state }: BudgetBlock): boolean {
    const { stateStore, nodes, clock } = this.#deps;
    const nowMs = clock.monotonicMs();
    const lengthMs = stateStore.task(spec.taskId)?.settings?.graceMs ?? WORKER_GRACE_MS;
    const grace = this.#graces.get(spec.id) ?? { lengthMs, sinceMs: nowMs };
    this.#graces.set(spec.id, grace);
    if (state !== 'draining') grace.sinceMs = nowMs;
    return isLost(nodes.of(assignment.node)) || nowMs - grace.sinceMs >= grace.lengthMs + UNCONFIRMED_MS;
  }

  #workerOf(block: BudgetBlock, { key, type, task: newest }: Group): Worker {
    const { stateStore, nodes } = this.#deps;
    const task = stateStore.task(block.spec.taskId);
    const kind = task && { key, task, type };
    const isDraining = block.state === 'draining';
    const verdict: Verdict =
      kind && !isDraining
        ? this.health.judge(block, kind)
        : { condition: 'starting', isUp: false, remedy: null };
    return {
      ...verdict,
      block,
      kind,
      isDraining,
      isCurrent: task !== undefined && fingerprintOf(task, type) === fingerprintOf(newest, type),
      mustLeave: task === undefined || verdict.remedy === 'move' || nodes.of(block.assignment.node).mustLeave,
    };
  }

  #reviewGroup(group: Group, workers: readonly Worker[]): Reviewed {
    const nowMs = this.#deps.clock.monotonicMs();
    const before = this.#reviewed.get(group.key);
    const failure = this.health.failureOf(group);
    const unplaced = this.#startMissing(group, workers, failure !== null);
    const obstacle: Obstacle | null = group.veto === null ? unplaced : { reason: group.veto };
    const isGrowing = obstacle === null && workers.length < group.count;
    const lack = obstacle ?? (group.limit === null ? null : { reason: group.limit });
    const sinceMs = (before?.group.task.id === group.task.id ? before.shortfall?.sinceMs : null) ?? nowMs;
    const hasLasted = nowMs - sinceMs >= WARN_AFTER_MS;
    // Old workers may hold the CPUs that a larger new one needs, so a long wait for capacity stops one more of them.
    const isBlocked = obstacle !== null && !(obstacle.waiting !== undefined && hasLasted);
    const current = workers.filter(({ isCurrent }) => isCurrent);
    const isFailing =
      failure !== null &&
      (group.fallback !== undefined || current.some(({ condition }) => condition !== 'steady'));
    const held = this.departures.held(group, workers).filter(({ kind }) => kind !== undefined);
    const stop = workersToStop(
      { retained: group.retained, isHalted: isGrowing || isBlocked || isFailing },
      workers.map((each) => (held.includes(each) ? { ...each, mustLeave: false } : each)),
    );
    for (const { block } of stop) this.#stop(block);
    for (const { block, condition } of workers)
      if (condition === 'steady' && !block.isProven) void this.#deps.ledger.update(block, { isProven: true });
    const isUntried = current.length === 0 && !isGrowing && (obstacle === null || hasLasted);
    const isHopeless = current.some(({ remedy }) => remedy === 'none') || (isFailing && isUntried);
    const status = statusOf(group, workers, {
      failure,
      isHopeless,
      obstacle: lack !== null && hasLasted && stop.length === 0 ? lack.reason : null,
    });
    this.departures.note(group, workers, status, isGrowing);
    return {
      group,
      isSteady:
        !isGrowing &&
        stop.length === 0 &&
        workers.every((each) => each.isCurrent && each.condition === 'steady'),
      shortfall: lack && { ...lack, sinceMs: obstacle !== null && stop.length > 0 ? nowMs : sinceMs },
      status,
    };
  }

  #startMissing(group: Group, workers: readonly Worker[], hasFailed: boolean): Obstacle | null {
    const { fallback, veto, count } = group;
    const starts = workersToStart(
      { count, hasFallback: fallback !== undefined, hasFailed, isVetoed: veto !== null },
      workers,
    );
    for (const version of starts.slice(0, Math.min(MAX_STARTS.perGroup, this.#startsLeft))) {
      const kind = version === 'fallback' && fallback ? fallback : group;
      const obstacle = this.#placer.start(kind, kind === fallback);
      if (obstacle !== null) return obstacle;
      this.#startsLeft -= 1;
    }
    return null;
  }

  /** Checks one worker in turn, and stops it if its replacement gets a better place. */
  #spreadNext(ids: ReadonlySet<string>): void {
    const { ledger, nodes, clock } = this.#deps;
    const { turn, atMs, movedId } = this.#spread;
    const nowMs = clock.monotonicMs();
    if (!nodes.isSettled || nowMs - atMs < SPREAD_MS[ids.has(movedId) ? 'longest' : 'shortest']) return;
    this.#spread = { turn: turn + 1, atMs: nowMs, movedId: '' };
    const blocks = ledger.workers();
    const block = blocks[turn % blocks.length];
    const reviewed = block && this.#reviewed.get(keyOfBlock(block));
    if (block === undefined || !reviewed?.isSteady || !this.#placer.hasBetterPlace(reviewed.group, block))
      return;
    this.#spread.movedId = block.spec.id;
    this.#stop(block);
  }

  #stop(block: BudgetBlock): void {
    if (block.state !== 'draining') void this.#deps.ledger.update(block, { state: 'draining' });
  }
}
