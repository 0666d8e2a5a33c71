/** Moves a version's instances from one node to another. The old ones drain only once a new one has loaded. */
import type { BudgetBlock } from '../../../../protocols/schema/budget.ts';
import { isServer } from '../../../../protocols/schema/function.ts';
import { tenantOf } from '../../../../protocols/schema/tenant.ts';
import type { NodeId } from '../../../cluster/consensus/types.ts';
import type { NodeCandidate } from '../candidates.ts';
import type { FunctionBudget, FunctionScalerDependencies } from '../function-budget.ts';
import { MOVE_WAIT_MS } from '../function-ejector.ts';

export const FUNCTION_MOVES = 'a function moves to a node that suits its cache need';

interface Move {
  readonly from: NodeId;
  readonly to: NodeId;
  readonly blockIds: readonly string[];
  readonly untilMs: number;
  readonly onEnd: () => void;
}

export class CacheMove {
  readonly #budget: FunctionBudget;
  readonly #deps: Pick<FunctionScalerDependencies, 'ledger' | 'clock' | 'logger'>;
  #move: Move | null = null;
  /** The destination of the last move, if that was given up. */
  failedOn: NodeId | null = null;

  constructor(
    budget: FunctionBudget,
    dependencies: Pick<FunctionScalerDependencies, 'ledger' | 'clock' | 'logger'>,
  ) {
    this.#budget = budget;
    this.#deps = dependencies;
  }

  /** Why the version's instances must stay where they are, or null. */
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
    return this.#budget.need().room <= 0 && this.#move === null
      ? 'its calls may need all of its --max-instances, and a move needs one more'
      : null;
  }

  /** The nodes of the move in progress. */
  get current(): Pick<Move, 'from' | 'to'> | null {
    return this.#move;
  }

  /** Whether a deploy, a fault or another move is changing the version's blocks. */
  get isBusy(): boolean {
    const { ledger } = this.#deps;
    const { task, unfit, outliers } = this.#budget;
    const isChanging = (block: BudgetBlock): boolean =>
      block.state === 'draining' || ledger.isChanging(block);
    return (
      this.#move !== null ||
      task.staged === true ||
      unfit.size > 0 ||
      !outliers.isEmpty ||
      ledger.ofTask(task.id).some(isChanging)
    );
  }

  /** @param onEnd called if the instances on `from` begin to drain */
  begin(from: NodeId, to: NodeCandidate, processes: number, onEnd: () => void): void {
    const { ledger, clock } = this.#deps;
    const blockIds = Array.from({ length: processes }, () => {
      const block = this.#budget.blockOn(to);
      // Without a process count a block is loaded at once, and while it is idle it counts against no limit.
      void ledger.create({ ...block, state: 'idle' });
      return block.spec.id;
    });
    this.#move = { from, to: to.node, blockIds, untilMs: clock.monotonicMs() + MOVE_WAIT_MS, onEnd };
    if (processes === 0) this.noteLoaded(to.node);
  }

  /** The new blocks, which must not expire before they have calls. */
  used(): BudgetBlock[] {
    const move = this.#move;
    return move === null ? [] : this.#budget.live().filter(({ spec }) => move.blockIds.includes(spec.id));
  }

  noteLoaded(node: NodeId): void {
    const move = this.#move;
    const { task } = this.#budget;
    const usable = this.#budget.usable();
    if (move?.to !== node || !usable.some(({ assignment }) => assignment.node === node)) return;
    this.#move = null;
    this.failedOn = null;
    this.#deps.logger.info(
      { function: task.name, tenant: tenantOf(task), from: move.from, to: node },
      FUNCTION_MOVES,
    );
    this.#drain(usable.filter(({ assignment }) => assignment.node === move.from));
    move.onEnd();
  }

  /** Gives up a move whose destination has not loaded the version. */
  review(nowMs: number): void {
    if (this.#move === null || (nowMs < this.#move.untilMs && this.used().length > 0)) return;
    this.#drain(this.used().filter(({ state }) => state === 'idle'));
    this.failedOn = this.#move.to;
    this.#move = null;
  }

  #drain(blocks: readonly BudgetBlock[]): void {
    for (const block of blocks) void this.#deps.ledger.update(block, { state: 'draining' });
  }
}
