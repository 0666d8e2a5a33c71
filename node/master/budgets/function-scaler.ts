/**
 * Adds, activates, releases and ends the blocks of one function version. A block allows the version a number of
 * processes on one node.
 */

import {
  type BudgetBlock,
  isGuarantee,
  isPreloaded,
  processesOf,
  type Shortage,
} from '../../../protocols/schema/budget.ts';
import { lastIdleTimeoutMs } from '../../../protocols/schema/function.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { tenantOf } from '../../../protocols/schema/tenant.ts';
import { type Policy, TICK_MS } from '../../calls/routing/policy.ts';
import type { NodeId } from '../../cluster/consensus/types.ts';
import { bestCandidate, blockSize, budgetFor, nextBlock } from './block-placement.ts';
import { heldByNode, type NodeCandidate } from './candidates.ts';
import { FunctionBudget, type FunctionScalerDependencies } from './function-budget.ts';
import { FunctionEjector } from './function-ejector.ts';
import { FunctionEvacuation } from './function-evacuation.ts';
import { FunctionMove } from './function-move.ts';
import { FunctionSpreader } from './function-spreader.ts';
import { scaleDown } from './scale-down.ts';

/** After releasing a block of processes, the function lets its tenant's queued runs go first for this long. */
const DEFER_MS = 1_000;
/** The idle timeout of an always-on version that is replaced or over its quota, whose background work must end. */
const OUTDATED_IDLE_MS = 1_000;

/** A process beyond the quota is not taken back before its call has had this time to reach it. */
const EXCESS_MS = 3_000;

/** Whether other work waits for a CPU, or for a slot under a limit that the function counts against. */
export interface Contention {
  readonly forCpu: boolean;
  readonly forLimit: boolean;
}

export class FunctionScaler {
  readonly task: Task;
  readonly budget: FunctionBudget;
  readonly spreader: FunctionSpreader;
  readonly ejector: FunctionEjector;
  readonly move: FunctionMove;
  readonly evacuation: FunctionEvacuation;
  /** Why the last attempt to add processes failed. */
  shortage: Shortage | null = null;
  grownAtMs = 0;
  readonly #deps: FunctionScalerDependencies;
  #usedAtMs = new Map<string, number>();
  #defersUntilMs = 0;
  #exceededAtMs = Number.NEGATIVE_INFINITY;
  #holds = 0;
  /** The evidence against which each block's ways were last checked. */
  readonly #sizedFor = new WeakMap<BudgetBlock, readonly unknown[]>();

  constructor(task: Task, dependencies: FunctionScalerDependencies) {
    this.task = task;
    this.#deps = dependencies;
    this.budget = new FunctionBudget(task, dependencies);
    this.move = new FunctionMove(this.budget, dependencies);
    this.spreader = new FunctionSpreader(this.budget, { ...dependencies, move: this.move });
    this.ejector = new FunctionEjector(this.budget, { ...dependencies, move: this.move });
    this.evacuation = new FunctionEvacuation(this.budget, { ...dependencies, move: this.move });
  }

  /** Whether the function's blocks count against a limit or reserve CPUs. */
  get competes(): boolean {
    const { isLimited, isReserved } = this.budget.policy;
    return isLimited || isReserved;
  }

  /**
   * Whether the function competes with queued runs and has priority over them. Fair share decides between tenants.
   * Within one tenant, only the function's first block of processes has priority.
   */
  get overtakesRuns(): boolean {
    if (!this.competes) return false;
    const order = this.#deps.demands.compareWithQueue(tenantOf(this.task));
    return (
      order < 0 ||
      (order === 0 && this.budget.active === 0 && this.#deps.clock.monotonicMs() >= this.#defersUntilMs)
    );
  }

  released(): void {
    this.#defersUntilMs = this.#deps.clock.monotonicMs() + DEFER_MS;
  }

  /**
   * Activates or adds one block of processes, preferring a block that already has a running process. Returns false if
   * no block would help or fit.
   */
  grow(): boolean {
    const { policy } = this.budget;
    const exceedsQuota = this.#mayExceedQuota(policy);
    const waiting = this.budget.idle().find(({ assignment }) => this.evacuation.waitsOn(assignment.node));
    const hasGrown =
      waiting !== undefined || this.evacuation.isStranded
        ? this.#growOnDrained(waiting, policy, exceedsQuota)
        : policy.isReserved
          ? this.#growReserved(policy, exceedsQuota)
          : this.#growUnreserved(policy, exceedsQuota);
    if (hasGrown) this.grownAtMs = this.#deps.clock.monotonicMs();
    if (hasGrown && exceedsQuota) this.#exceededAtMs = this.grownAtMs;
    this.shortage =
      hasGrown || this.budget.candidates.effective(this.budget.activeBlocks()) >= this.budget.needed
        ? null
        : this.explain();
    return hasGrown;
  }

  /** Retains the function's blocks of processes, even without calls, until the result is disposed. */
  hold(): Disposable {
    this.#holds += 1;
    return { [Symbol.dispose]: () => void this.#holds-- };
  }

  /** Avoids the node for a while, and drains the function's blocks of processes on that node. */
  leave(node: NodeId, reason: string): void {
    this.budget.avoid(node, reason);
    this.move.drain(this.budget.on(node));
  }

  /**
   * Places the function's minimum number of instances. On each node, also places as many processes as the blocks in
   * `model` allow on that node. At least one process is placed.
   */
  placeLike(model: readonly BudgetBlock[]): void {
    const { ledger, nodes } = this.#deps;
    const { budget } = this;
    const { policy } = budget;
    const minimum = Math.min(policy.minInstances, nodes.mostIdle);
    for (let count = budget.live().filter(isPreloaded).length; count < minimum; count++)
      this.#addPreloaded(policy);
    const add = (candidate: NodeCandidate, wanted: number): void => {
      for (let left = wanted; left > 0;) {
        const need = budget.need();
        const processes = Math.min(left, blockSize(need, left));
        if (processes === 0) return;
        left -= processes;
        // Create the blocks as idle, so that they count against no limit and reserve no CPU. The version that is being
        // replaced may be using up the limits and the CPUs.
        const fields = need.isExact
          ? ({ state: 'idle' } as const)
          : ({ state: 'active', processes } as const);
        void ledger.create({ ...budget.blockOn(candidate), ...fields });
      }
    };
    const modelled = heldByNode(model);
    for (const candidate of budget.places(budget.live()))
      add(candidate, (modelled.get(candidate.node) ?? 0) - candidate.held);
    const first =
      budget.usable().length === 0 &&
      nextBlock({ ...budget.need(), processes: 1 }, budget.places([]), budget.byCache);
    if (first) add(first.candidate, first.size);
  }

  /**
   * Scales down, and maintains the minimum number of instances. Returns false once the function needs no further
   * review.
   */
  review(contention: Contention): boolean {
    const { ledger, nodes, clock } = this.#deps;
    const { policy } = this.budget;
    const nowMs = clock.monotonicMs();
    this.budget.expire(nowMs);
    this.ejector.review(nowMs);
    this.evacuation.review(nowMs);
    const isAlwaysOn = this.task.settings?.alwaysOn === true;
    const isUnfunded = isAlwaysOn && this.#deps.demands.isOverQuota(this.task);
    const isCurrent = !isUnfunded && this.budget.isCurrent;
    const minimum = isCurrent ? Math.min(policy.minInstances, nodes.mostIdle) : 0;
    const retained = new Set(this.budget.usable().filter(isPreloaded).slice(0, minimum));
    const [last] = isCurrent ? this.budget.usable() : [];
    const used = new Set([...this.budget.used(), ...this.spreader.used(), ...this.move.used()]);
    const isHeld = this.#holds > 0 || this.task.staged === true;
    const isOutdated = isAlwaysOn && !isCurrent;
    const usualIdleMs = Math.min(
      policy.idleTimeoutMs,
      isOutdated ? OUTDATED_IDLE_MS : Number.POSITIVE_INFINITY,
    );
    const usedBefore = this.#usedAtMs;
    this.#usedAtMs = new Map();
    for (const record of ledger.ofTask(this.task.id).toReversed()) {
      const { spec, assignment, state, isAllocated } = record;
      const usedAtMs = isHeld || used.has(record) ? nowMs : (usedBefore.get(spec.id) ?? nowMs);
      this.#usedAtMs.set(spec.id, usedAtMs);
      if (isGuarantee(record)) {
        void ledger.remove(record);
        continue;
      }
      const idleTimeoutMs = record === last ? lastIdleTimeoutMs(policy) : usualIdleMs;
      const { silentMs, mustLeave } = nodes.of(assignment.node);
      const action = scaleDown({
        silentMs,
        mustLeave: mustLeave && !this.evacuation.retains(assignment.node, nowMs),
        state,
        isAllocated,
        unusedMs: nowMs - usedAtMs,
        activeMs: Math.abs(clock.nowMs() - assignment.atMs),
        idleTimeoutMs: retained.has(record) ? Number.POSITIVE_INFINITY : idleTimeoutMs,
        isExcess: state === 'active' && this.#isExcess(record, policy),
        isContended: (isAllocated && contention.forCpu) || (policy.isLimited && contention.forLimit),
      });
      if (action === null) this.#resize(record);
      else if (action === 'remove') void ledger.remove(record);
      // Under a limit, only a block of one process is worth reactivating, so a larger block is drained.
      else
        void ledger.update(record, {
          state: action === 'drain' || processesOf(record) > 1 ? 'draining' : 'releasing',
        });
    }
    if (this.budget.live().filter(isPreloaded).length < minimum) this.#addPreloaded(policy);
    const hasFaults = this.budget.unfit.size > 0 || !this.budget.outliers.isEmpty;
    return (
      isHeld || this.budget.needed > 0 || this.#usedAtMs.size > 0 || hasFaults || this.evacuation.isPending
    );
  }

  /** One process at a time, because the report that asks for it stands until the next. */
  #mayExceedQuota({ isLimited }: Policy): boolean {
    const { loads, demands, clock } = this.#deps;
    if (!isLimited || !loads.isAwaited(this.task.id)) return false;
    if (this.budget.active > 0 && clock.monotonicMs() - this.#exceededAtMs < TICK_MS) return false;
    return demands.mayExceedQuota(this.budget.typicalCall());
  }

  #isExcess({ spec, assignment, isAllocated }: BudgetBlock, { isLimited, isReserved }: Policy): boolean {
    const { demands, ledger } = this.#deps;
    if (isAllocated !== isReserved && !this.evacuation.waitsOn(assignment.node)) return true;
    if (this.#deps.clock.monotonicMs() - this.#exceededAtMs < EXCESS_MS) return false;
    return isLimited && (demands.isOverQuota(spec) || demands.isOverLimit(spec, () => ledger.returning()));
  }

  /** A typical call's choice is for the default target, so it does not show a new need for the function's own. */
  #isMiscounted(block: BudgetBlock): boolean {
    const { assignment } = block;
    if (this.budget.guaranteedWays(assignment) === null) return false;
    return this.budget.counted(assignment, block).ways !== assignment.ways;
  }

  /**
   * Updates the cache ways of a block of processes, which change with the function's first benchmark and with its
   * observations and call times. Calls are charged for the ways of their block.
   */
  #resize(block: BudgetBlock): void {
    const { stateStore } = this.#deps;
    if (block.state !== 'active' || block.isAllocated) return;
    // Most functions were never measured, and a prediction in every review would be the master's largest cost.
    const measurements = stateStore.profiles(this.task.id).length + stateStore.runTimes(this.task.id).length;
    const observations = stateStore.observations.of(this.task.id);
    const peakSize = this.task.settings?.maxSlowdown === undefined ? null : this.budget.followSize();
    const evidence = [observations, peakSize, stateStore.callsTimedAtMs(this.task.id)];
    const isNews =
      observations.length > 0 && evidence.some((each, at) => each !== this.#sizedFor.get(block)?.[at]);
    if (measurements === 0 && block.spec.mode === 'INOP' && !isNews) return;
    const { mode, ways, choice } = this.budget.typicalCall();
    const hasNewNeed = isNews && (choice?.needed !== block.spec.choice?.needed || this.#isMiscounted(block));
    if (!hasNewNeed) this.#sizedFor.set(block, evidence);
    if ((block.spec.mode === 'INOP') === (mode === 'INOP') && !hasNewNeed) return;
    void this.#deps.ledger.update(block, {
      spec: this.budget.spec(block),
      assignment: { ...block.assignment, ...this.budget.counted({ ...block.assignment, ways }, block) },
    });
  }

  /**
   * Returns the idle blocks that may be activated. Routers would take a move's new block for loaded, so it stays idle
   * while others serve the calls.
   */
  #spareBlocks(): BudgetBlock[] {
    const loading = this.budget.active > 0 ? this.move.used() : [];
    return this.budget.idle().filter((block) => !loading.includes(block));
  }

  /** Only the old instances are known to work. A drained node reserves no CPUs, so they serve without. */
  #growOnDrained(idle: BudgetBlock | undefined, { isLimited }: Policy, exceedsQuota: boolean): boolean {
    const isBarred = isLimited && !exceedsQuota && this.#deps.demands.limitReached(this.budget.typicalCall());
    if (idle === undefined || isBarred) return false;
    this.#activate(idle);
    return true;
  }

  #activate(idle: BudgetBlock): void {
    const assignment = this.budget.assignment(this.budget.counted(idle.assignment));
    void this.#deps.ledger.update(idle, { state: 'active', assignment });
  }

  #growUnreserved({ isLimited }: Policy, exceedsQuota: boolean): boolean {
    const { ledger, demands } = this.#deps;
    const need = this.budget.need();
    if (isLimited && !exceedsQuota && demands.limitReached(this.budget.typicalCall()) !== null) return false;
    if (this.budget.active < budgetFor(need) && this.spreader.completeMove()) return true;
    const [idle] = this.budget.active < budgetFor(need) ? this.#spareBlocks() : [];
    if (idle !== undefined) {
      this.#activate(idle);
      return true;
    }
    const block = nextBlock(need, this.budget.places(this.budget.activeBlocks()), this.budget.byCache);
    if (block === null || (isLimited && this.budget.active >= need.processes)) return false;
    if (block.size > 0) {
      void ledger.create({ ...this.budget.blockOn(block.candidate), state: 'active', processes: block.size });
      return true;
    }
    // The function has its maximum number of instances. Drain a block of processes that its node cannot use, to make
    // room.
    const surplus =
      block.candidate.held < block.candidate.useful &&
      this.budget.candidates.surplus(this.budget.activeBlocks());
    if (surplus && !ledger.ofTask(this.task.id).some(({ state }) => state === 'draining'))
      void ledger.update(surplus, { state: 'draining' });
    return false;
  }

  #growReserved(policy: Policy, exceedsQuota: boolean): boolean {
    const { ledger, demands } = this.#deps;
    const { room, processes } = this.budget.need();
    if (this.budget.active >= processes) return false;
    for (const block of room > 0 ? [...this.#spareBlocks(), undefined] : this.#spareBlocks()) {
      const spec = this.budget.spec(block);
      const pinnedTo = block ? { node: block.assignment.node, domain: block.assignment.domain } : null;
      const placement = demands.place(
        { ...spec, pinnedTo, unfit: [...this.budget.unfit.keys()] },
        exceedsQuota,
      );
      if (placement === null || this.budget.unfit.has(placement.node)) continue;
      const fields = {
        spec,
        assignment: this.budget.assignment(placement),
        state: 'active',
        isAllocated: true,
      } as const;
      void (block ? ledger.update(block, fields) : ledger.create(fields));
      return true;
    }
    // A full cluster still serves the function, from one process without a reservation.
    if (this.budget.usable().length === 0 && !policy.isLimited) this.#addPreloaded(policy);
    return false;
  }

  /**
   * Adds one preloaded process. Preloaded processes are spread over nodes, so that the minimum number of instances
   * survives the loss of a node.
   */
  #addPreloaded({ isLimited, isReserved }: Policy): void {
    const { ledger } = this.#deps;
    if (this.budget.need().room <= 0) {
      const other = this.budget.live().findLast((each) => !isPreloaded(each));
      if (other !== undefined && this.budget.needed === 0) void ledger.update(other, { state: 'draining' });
      return;
    }
    const candidate = bestCandidate(
      this.budget.places(this.budget.live()).map((each) => ({ ...each, useful: 0 })),
      this.budget.byCache,
    );
    if (candidate !== null)
      void ledger.create({
        ...this.budget.blockOn(candidate),
        state: isLimited || isReserved ? 'idle' : 'active',
      });
  }

  #diskAdvice(): string {
    const isLow = this.#deps.domains().some(({ lowDisk }) => lowDisk !== undefined);
    return isLow ? '; the disk of a node is nearly full (see "fsched status")' : '';
  }

  /** Returns why the function cannot get more processes. */
  explain(): Shortage {
    const { isReserved } = this.budget.policy;
    const { demands, awaitsBuild } = this.#deps;
    const spec = this.budget.typicalCall();
    const { taskId } = spec;
    if (demands.isOverQuota(spec)) return { taskId, kind: 'quota', reason: demands.whyNot(spec) };
    const build = awaitsBuild(spec);
    if (build !== null) return { taskId, kind: 'busy', reason: build };
    if (this.budget.usable().length === 0 && this.budget.places([]).length === 0)
      return {
        taskId,
        kind: 'no-node',
        reason: this.budget.unfit.values().next().value?.reason ?? demands.whyNot(spec) + this.#diskAdvice(),
      };
    const reason = isReserved
      ? demands.whyNot(spec)
      : (demands.limitReached(spec) ?? 'its instances are busy');
    return { taskId, kind: 'busy', reason: this.#stoppingInstance() ?? reason };
  }

  /** An instance counts against the maximum and against limits until it has ended. */
  #stoppingInstance(): string | null {
    const { ledger, demands } = this.#deps;
    const { budget } = this;
    const isStopping = ledger.ofTask(this.task.id).some(({ state }) => state === 'draining');
    if (!isStopping || budget.usable().length > 0) return null;
    if (budget.need().room > 0 && demands.limitReached(budget.typicalCall()) === null) return null;
    const graceMs = this.task.settings?.graceMs ?? 0;
    const advice = graceMs > 0 ? `, which may take the ${graceMs / 1000} s of its --grace` : '';
    return `its next instance cannot start until the previous one has stopped${advice}`;
  }
}
