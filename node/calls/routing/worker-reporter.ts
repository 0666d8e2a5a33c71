/** Reports this node's workers to the master, and stops those that the master has dismissed. It needs no disk. */
import { type BudgetBlock, MAX_REPORTED, type WorkerReport } from '../../../protocols/schema/budget.ts';
import type { Cancel, Clock } from '../../base/lib/ports.ts';
import type { NodeId } from '../../cluster/consensus/types.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { CallMaster } from '../host/placed-site.ts';
import { shortLine } from '../host/site-health.ts';
import { WITHOUT_SETTINGS, type WorkerState } from '../host/worker-state.ts';

const REPORT_MS = 1000;
/** Workers take turns to have their CPU time read, because a reading visits each thread. */
const REPORTS_PER_READING = 5;

export interface WorkerReporterDependencies {
  readonly self: NodeId;
  readonly stateStore: Pick<StateStore, 'blocks'>;
  readonly stateOf: (block: BudgetBlock) => WorkerState | undefined;
  /** The CPU time of the block's current process. */
  readonly cpuMsOf: (block: BudgetBlock) => number | undefined;
  readonly callMaster: CallMaster;
  readonly onDismissal: () => void;
  readonly clock: Pick<Clock, 'every' | 'monotonicMs'>;
}

export class WorkerReporter {
  readonly #deps: WorkerReporterDependencies;
  #dismissed: ReadonlySet<string> = new Set();
  /** Since when each worker has had its current obstacle. */
  #sinceMs = new Map<string, number>();
  readonly #readings = new WeakMap<BudgetBlock['spec'], { readonly atMs: number; readonly cpuMs: number }>();
  #turn = 0;

  constructor(dependencies: WorkerReporterDependencies) {
    this.#deps = dependencies;
  }

  start(): Cancel {
    return this.#deps.clock.every(REPORT_MS, () => void this.#send());
  }

  /** Marks the dismissed blocks as draining, even if this node has not applied that change. */
  withDismissals(blocks: readonly BudgetBlock[]): readonly BudgetBlock[] {
    if (this.#dismissed.size === 0) return blocks;
    return blocks.map((block) =>
      this.#dismissed.has(block.spec.id) ? { ...block, state: 'draining' } : block,
    );
  }

  async #send(): Promise<void> {
    const { callMaster, onDismissal } = this.#deps;
    const workers = this.#reports();
    if (workers.length === 0) {
      this.#dismissed = new Set();
      return;
    }
    const response = await callMaster({ type: 'instance-workers', workers });
    if (response?.type !== 'instance-workers') return;
    const before = this.#dismissed;
    this.#dismissed = new Set(response.dismissed);
    if (this.#dismissed.symmetricDifference(before).size > 0) onDismissal();
  }

  #reports(): WorkerReport[] {
    const { self, stateStore, stateOf, clock } = this.#deps;
    const nowMs = clock.monotonicMs();
    const before = this.#sinceMs;
    this.#sinceMs = new Map();
    const blocks = stateStore.blocks.onNode(self).filter(({ processType }) => processType !== undefined);
    this.#turn = (this.#turn + 1) % REPORTS_PER_READING;
    return blocks.slice(0, MAX_REPORTED).map((block, at) => {
      const { id } = block.spec;
      const { obstacle, reason, ...state } = stateOf(block) ?? WITHOUT_SETTINGS;
      const key = `${id} ${obstacle?.text}`;
      const sinceMs = before.get(key) ?? nowMs;
      this.#sinceMs.set(key, sinceMs);
      const isStuck = obstacle !== null && nowMs - sinceMs >= obstacle.patienceMs;
      const use = at % REPORTS_PER_READING === this.#turn && this.#readUse(block, nowMs);
      return { id, ...state, isStuck, reason: isStuck ? obstacle.text : shortLine(reason), ...use };
    });
  }

  #readUse(block: BudgetBlock, atMs: number): Pick<WorkerReport, 'cpus'> {
    const cpuMs = this.#deps.cpuMsOf(block);
    if (cpuMs === undefined) return {};
    const before = this.#readings.get(block.spec);
    this.#readings.set(block.spec, { atMs, cpuMs });
    // The time of a restarted worker begins at 0 again.
    if (before === undefined || cpuMs < before.cpuMs) return {};
    return { cpus: (cpuMs - before.cpuMs) / Math.max(REPORT_MS, atMs - before.atMs) };
  }
}
