/**
 * Handles the master's messages from nodes that route calls and from nodes that host instances. It also commits usage
 * in batches.
 */

import { type BudgetBlock, type FunctionUse, isMetered } from '../../../protocols/schema/budget.ts';
import type { ControlRequest, ControlResponse } from '../../../protocols/schema/messages.ts';
import type { Cancel, Logger } from '../../base/lib/ports.ts';
import { UsageBatch } from '../../calls/routing/usage-batch.ts';
import type { NodeId } from '../../cluster/consensus/types.ts';
import { isTenant } from '../access/tenants.ts';
import type { Dispatcher } from '../runs/dispatcher.ts';
import { Autoscaler, type AutoscalerDependencies } from './autoscaler.ts';
import { CallEvidence } from './call-evidence.ts';
import { BlockLedger, type LedgerDependencies } from './ledger.ts';
import { type LoadOptions, type LoadResult, loadVersion } from './version-loader.ts';

const USAGE_COMMIT_MS = 5_000;

const RELOAD_WAIT_MS = 2_000;
const OK: ControlResponse = { type: 'ok' };
const STALE: ControlResponse = {
  type: 'refused',
  code: 'STALE',
  message: 'the instance has another generation, state or node',
};
const NOT_EJECTED: ControlResponse = {
  type: 'refused',
  code: 'NOT_EJECTED',
  message: 'the function stays on its node',
};

export interface BudgetServiceDependencies
  extends Omit<AutoscalerDependencies, 'ledger' | 'traitsOf'>,
    Pick<LedgerDependencies, 'propose'> {
  readonly dispatcher: Pick<Dispatcher, 'buildDispatch' | 'traitsOf'>;
  /** Receives the nodes' measurements, for the placement of runs. */
  readonly onUses: (from: NodeId, uses: readonly FunctionUse[]) => void;
  readonly logger: Logger;
}

export class BudgetService {
  readonly #deps: BudgetServiceDependencies;
  readonly #ledger: BlockLedger;
  readonly #evidence: CallEvidence;
  readonly #autoscaler: Autoscaler;
  readonly #usage = new UsageBatch();
  #stops: Cancel[] = [];

  constructor(dependencies: BudgetServiceDependencies) {
    this.#deps = dependencies;
    this.#ledger = new BlockLedger(dependencies);
    this.#evidence = new CallEvidence(dependencies);
    this.#autoscaler = new Autoscaler({
      ...dependencies,
      ledger: this.#ledger,
      traitsOf: (...work) => dependencies.dispatcher.traitsOf(...work),
    });
  }

  /**
   * Call this before the scheduler places anything, so that the scheduler knows the reservations of existing
   * instances.
   */
  start(): void {
    this.#stops = [
      this.#ledger.start(),
      ...this.#autoscaler.start(),
      this.#deps.clock.every(USAGE_COMMIT_MS, () => this.#commitUsage()),
      this.#deps.stateStore.onApplied((command) => {
        if (command.type === 'tenant-delete' && !isTenant(this.#deps.stateStore, command.name))
          this.#usage.forget(command.name);
      }),
    ];
  }

  stop(): void {
    for (const stop of this.#stops.splice(0)) stop();
  }

  get healthWarning(): string | null {
    return this.#autoscaler.healthWarning;
  }

  get workers(): Pick<Autoscaler['workers'], 'problems' | 'statuses'> {
    return this.#autoscaler.workers;
  }

  get drains(): Pick<Autoscaler['drains'], 'progressOf'> {
    return this.#autoscaler.drains;
  }

  /** Ends the calls in progress of a function that has been deleted. */
  endCalls(taskId: string): void {
    this.#autoscaler.endCalls(taskId);
  }

  /** Loads the handler of a version without calling it. */
  load(taskId: string, options: LoadOptions): Promise<LoadResult> {
    const { call, clock } = this.#deps;
    return loadVersion(taskId, options, { autoscaler: this.#autoscaler, call, clock });
  }

  /** Answers a node that has restarted. A load that outlasts the answer continues. */
  async reload(taskId: string): Promise<ControlResponse> {
    const { stateStore, demands, clock } = this.#deps;
    const task = stateStore.task(taskId);
    if (task === undefined || demands.isOverQuota(task)) return OK;
    const limit = new AbortController();
    const cancel = clock.after(RELOAD_WAIT_MS, () => limit.abort());
    const result = await this.load(taskId, { signal: limit.signal }).finally(cancel);
    return 'reason' in result
      ? { type: 'refused', code: 'NOT_LOADED', message: 'the version has not loaded yet' }
      : OK;
  }

  async handle(
    from: NodeId,
    request: Extract<ControlRequest, { type: `instance-${string}` }>,
  ): Promise<ControlResponse> {
    const { stateStore } = this.#deps;
    if (request.type === 'instance-load') {
      for (const each of request.usage) if (isTenant(stateStore, each.tenant)) this.#usage.add(each);
      if (request.uses !== undefined) {
        this.#deps.onUses(from, request.uses);
        for (const use of request.uses) this.#evidence.add(from, use);
        this.#evidence.commit();
      }
      return { type: 'instance-load', shortages: this.#autoscaler.report(from, request) };
    }
    if (request.type === 'instance-condition') {
      const scaler = this.#autoscaler.scalerOf(request.taskId);
      if (scaler?.ejector.report(from, request) !== true) return NOT_EJECTED;
      this.#autoscaler.reconsider([scaler]);
      return OK;
    }
    if (request.type === 'instance-workers') {
      this.#autoscaler.placer.reportWorkers(request.workers);
      return { type: request.type, dismissed: this.#autoscaler.workers.report(from, request.workers) };
    }
    const block = stateStore.blocks.get(request.id);
    if (block?.generation !== request.generation || block.assignment.node !== from) return STALE;
    if (request.type === 'instance-order') return this.#order(block);
    const isDone =
      request.type === 'instance-unfit'
        ? await this.#replace(block, request.reason)
        : await this.#released(block);
    return isDone ? OK : STALE;
  }

  /** Says why a version runs where it does. Null if it has no instance for calls. */
  placement(taskId: string): string | null {
    const scaler = this.#ledger.ofTask(taskId).length > 0 ? this.#autoscaler.scalerOf(taskId) : undefined;
    return scaler ? this.#autoscaler.placer.explain(scaler) : null;
  }

  /** The input size for which a function's direct calls get their ways now. It is 0 if that is unknown. */
  callSize(taskId: string): number {
    return this.#autoscaler.scalerOf(taskId)?.budget.typicalCall().inputSize ?? 0;
  }

  #order(block: BudgetBlock): ControlResponse {
    const { stateStore, dispatcher } = this.#deps;
    const { spec, assignment } = block;
    const budget = this.#autoscaler.scalerOf(spec.taskId)?.budget;
    const typical = budget?.typicalCall();
    const order = dispatcher.buildDispatch(typical ? { ...typical, id: spec.id } : spec, assignment);
    const guaranteedWays = budget?.guaranteedWays(assignment) ?? null;
    const maxSlowdown = stateStore.task(spec.taskId)?.settings?.maxSlowdown;
    if (order.ok)
      return {
        type: 'instance-order',
        dispatch: {
          ...order.value,
          ...(guaranteedWays && { guaranteedWays }),
          ...(maxSlowdown && { maxSlowdown }),
        },
      };
    // A running worker needs no new dispatch, and any other is reported as stuck.
    if (block.processType === undefined) void this.#replace(block, order.error.message);
    return { type: 'refused', ...order.error };
  }

  async #released(block: BudgetBlock): Promise<boolean> {
    if (block.state !== 'draining' && block.state !== 'releasing') return false;
    const scaler = this.#autoscaler.scalerOf(block.spec.taskId);
    scaler?.released();
    const isDone = await (block.state === 'draining'
      ? this.#ledger.remove(block)
      : this.#ledger.update(block, { state: 'idle', isAllocated: false }));
    if (!isDone || this.#stops.length === 0) return isDone;
    // A worker's replacement gets the freed capacity before queued runs do.
    if (block.processType !== undefined) {
      this.#autoscaler.updateNodes();
      this.#autoscaler.workers.review();
    }
    if (scaler !== undefined) this.#autoscaler.reconsider([scaler]);
    return isDone;
  }

  async #replace(block: BudgetBlock, reason: string): Promise<boolean> {
    const { spec, assignment, state } = block;
    if (state === 'draining' || this.#ledger.isChanging(block)) return false;
    if (this.#deps.stateStore.task(spec.taskId) !== undefined)
      this.#deps.logger.warn({ instance: spec.id, node: assignment.node, reason }, 'instance cannot start');
    if (block.processType !== undefined) {
      this.#autoscaler.workers.health.noteUnfit(spec.id, reason);
      return true;
    }
    this.#autoscaler.scalerOf(spec.taskId)?.budget.avoid(assignment.node, reason);
    return this.#ledger.update(block, { state: 'draining' });
  }

  #commitUsage(): void {
    const { stateStore, propose, clock } = this.#deps;
    const usage = this.#usage.take().map(({ wayMs = 0, ...used }) => ({ ...used, wayMs }));
    if (
      usage.length > 0 ||
      stateStore.blocks.all().some((each) => isMetered(each, stateStore.task(each.spec.taskId)))
    )
      void propose({ type: 'call-usage', usage, atMs: clock.nowMs() });
  }
}
