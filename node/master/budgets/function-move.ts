/**
 * Loads a version on its new node while its old instances still serve calls. Every move uses this, whatever its reason:
 * cache need, CPU load, a node that leaves, or a node on which the version fails. The master polls the new node, so a
 * lost message costs nothing, and a new master can continue a move whose instance has already loaded.
 */
import type { BudgetBlock } from '../../../protocols/schema/budget.ts';
import { isServer } from '../../../protocols/schema/function.ts';
import { pause } from '../../base/lib/pause.ts';
import { reasonOf } from '../../calls/host/site-health.ts';
import type { NodeId } from '../../cluster/consensus/types.ts';
import type { NodeCandidate } from './candidates.ts';
import type { FunctionBudget, FunctionScalerDependencies } from './function-budget.ts';

/** The longest time for which old instances wait for their replacement, except in a drain. */
export const MOVE_WAIT_MS = 60_000;
/** The pause between requests. A node that is still loading also delays each response. */
const POLL_MS = 100;

export interface Move {
  readonly from: NodeId;
  readonly to: NodeId;
  /** The new blocks, from `preload`. There are none if the version has enough on `to`. */
  readonly blockIds: readonly string[];
  /** Present if staying is no choice: whether that is still so. Such a move succeeds even if its load is too slow. */
  readonly mustLeave?: () => boolean;
  /** While this returns true, the load may take as long as its node allows, and only a complete one is a success. */
  readonly mayWait?: () => boolean;
  /** Resolves with the reason for which a loaded version counts as failed, or with null. */
  readonly check?: () => Promise<string | null>;
  readonly onFailure?: (reason: string) => void;
}

type MoveDependencies = Pick<FunctionScalerDependencies, 'ledger' | 'call' | 'stopped' | 'clock'>;

export class FunctionMove {
  readonly #budget: FunctionBudget;
  readonly #deps: MoveDependencies;
  readonly #moves = new Set<Move>();
  /** The destination of the last move, if the version did not load there. */
  failedOn: NodeId | null = null;

  constructor(budget: FunctionBudget, dependencies: MoveDependencies) {
    this.#budget = budget;
    this.#deps = dependencies;
  }

  /** Why the version's instances stay where they are unless they must leave, or null. */
  get obstacle(): string | null {
    const { task, policy } = this.#budget;
    if (task.settings?.alwaysOn) return 'a second always-on instance would repeat its background work';
    if (policy.isReserved) return 'its instances reserve CPUs';
    // Under a limit, a draining instance is stopped even if it has a long response in progress.
    if (policy.isLimited && isServer(task))
      return 'a move under a concurrency limit or quota could cut long responses';
    // A server that listens may still fail every request, and the instance that worked would be gone by then.
    if (
      isServer(task) &&
      task.settings?.healthPath === undefined &&
      task.deployment?.handler?.site === undefined
    )
      return 'a server moves only with a --health-path, which shows that the new instance works';
    return this.#budget.need().room <= 0 && this.#moves.size === 0
      ? 'its calls may need all of its --max-instances, and a move needs one more'
      : null;
  }

  /** The moves in progress. */
  get current(): readonly Move[] {
    return [...this.#moves];
  }

  /** Whether a deploy, a fault or another move is changing the version's blocks. */
  get isBusy(): boolean {
    const { ledger } = this.#deps;
    const { task, unfit, outliers } = this.#budget;
    const isChanging = (block: BudgetBlock): boolean =>
      block.state === 'draining' || ledger.isChanging(block);
    return (
      this.#moves.size > 0 ||
      task.staged === true ||
      unfit.size > 0 ||
      !outliers.isEmpty ||
      ledger.ofTask(task.id).some(isChanging)
    );
  }

  /**
   * Creates a block for each process, and returns their ids. Without a process count a block is loaded at once, and
   * while it is idle it counts against no limit.
   */
  preload(to: NodeCandidate, processes: number): string[] {
    return Array.from({ length: processes }, () => {
      const block = this.#budget.blockOn(to);
      void this.#deps.ledger.create({ ...block, state: 'idle' });
      return block.spec.id;
    });
  }

  /** Drains those of the blocks that calls have not needed. */
  dropIdle(blockIds: readonly string[]): void {
    this.drain(this.#withIds(blockIds).filter(({ state }) => state === 'idle'));
  }

  drain(blocks: readonly BudgetBlock[]): void {
    for (const block of blocks) void this.#deps.ledger.update(block, { state: 'draining' });
  }

  /** The new blocks, which must not expire before they have calls. */
  used(): BudgetBlock[] {
    return this.current.flatMap(({ blockIds }) => this.#withIds(blockIds));
  }

  /** Waits for the load. If this resolves with true, the caller drains the old blocks. Otherwise the new ones go. */
  async complete(move: Move): Promise<boolean> {
    this.#moves.add(move);
    const outcome = await this.#awaitLoad(move);
    this.#moves.delete(move);
    if (this.#deps.stopped.aborted) return false;
    const isInUse = this.#withIds(move.blockIds).some(({ state }) => state !== 'idle');
    const succeeds = {
      loaded: true,
      failed: false,
      late: move.mustLeave !== undefined && move.mayWait?.() !== true,
      // The version cannot stay on both nodes beyond its maximum.
      needless: isInUse && this.#budget.need().room < 0,
    }[outcome];
    if (outcome !== 'needless') this.failedOn = succeeds ? null : move.to;
    if (!succeeds) this.dropIdle(move.blockIds);
    return succeeds;
  }

  async #awaitLoad({
    to,
    mustLeave,
    mayWait,
    check,
    onFailure,
  }: Move): Promise<'loaded' | 'failed' | 'late' | 'needless'> {
    const { call, stopped: signal, clock } = this.#deps;
    const startedAtMs = clock.monotonicMs();
    const elapsedMs = (): number => Math.ceil(clock.monotonicMs() - startedAtMs);
    const taskId = this.#budget.task.id;
    let limitMs = MOVE_WAIT_MS;
    do {
      const answer = await call(to, { type: 'version-load', taskId, elapsedMs: elapsedMs() }, { signal });
      const status = answer.ok && answer.value.type === 'version-load' ? answer.value : null;
      const problem = status?.state === 'loaded' && check ? await check() : null;
      // A node loses its blocks if it cannot start the version, and when the version is deleted.
      const hasBlocks = this.#budget.usable().some(({ assignment }) => assignment.node === to);
      if (mustLeave?.() === false) return 'needless';
      if (status?.state === 'failed' || problem !== null || !hasBlocks) {
        const reason = status?.error
          ? reasonOf(status.error)
          : (problem ?? this.#budget.unfit.get(to)?.reason);
        if (reason !== undefined) onFailure?.(reason);
        return 'failed';
      }
      if (status?.state === 'loaded') return 'loaded';
      if (status !== null && mayWait?.()) limitMs = elapsedMs() + MOVE_WAIT_MS;
      await pause(clock, POLL_MS, signal);
    } while (!signal.aborted && elapsedMs() < limitMs);
    return 'late';
  }

  #withIds(ids: readonly string[]): BudgetBlock[] {
    return this.#budget.live().filter(({ spec }) => ids.includes(spec.id));
  }
}
