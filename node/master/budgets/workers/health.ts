/**
 * Judges workers by their nodes' reports, and ejects the nodes on which they fail. A worker that stays up counts as a
 * loaded handler does for calls. Each process type has ejections of its own, because a node that cannot reach a broker
 * may still serve the function's calls.
 */
import type { BudgetBlock, WorkerReport } from '../../../../protocols/schema/budget.ts';
import {
  CRASH_LOOP_EXITS,
  WORKER_RECOVERED_MS,
  WORKER_STEADY_MS,
} from '../../../../protocols/schema/process-types.ts';
import { tenantOf } from '../../../../protocols/schema/tenant.ts';
import { NO_EXITS } from '../../../calls/host/restart-policy.ts';
import { shortLine } from '../../../calls/host/site-health.ts';
import type { NodeId } from '../../../cluster/consensus/types.ts';
import { NODE_EJECTED, type SickNode } from '../../scheduler/ejections.ts';
import { EJECTION, type EjectionTimes, Outliers, TRUCE } from '../../scheduler/outliers.ts';
import type { FunctionScalerDependencies } from '../function-budget.ts';
import { fingerprintOf } from './fingerprint.ts';
import type { Kind } from './groups.ts';
import type { Condition } from './plan.ts';

/** A readmitted node is tested by moving a healthy worker there, so that is done rarely. */
const EJECTION_TIMES: Omit<EjectionTimes, 'leastTruceMs'> = {
  ejection: { ...EJECTION, 'load-failed': { firstMs: 60_000, longestMs: 3_600_000 } },
  trialMs: 600_000,
};
/** A crash loop is this many exits, or one fewer if each takes a while, as with a connection that times out. */
const CRASH_LOOP = { exits: CRASH_LOOP_EXITS, slowMs: 4000 };
const RUNNING_MS = 1000;
/** A responsive node that has not reported a worker for this long has not started it. */
const UNREPORTED_MS = 15_000;

type Report = Omit<WorkerReport, 'id'>;
const NO_REPORT: Report = { ...NO_EXITS, upMs: null, isStuck: false };
const stuck = (reason: string): Report => ({ ...NO_REPORT, isStuck: true, reason });

export interface Verdict {
  readonly condition: Condition;
  /** Whether it has a process, and is in no crash loop. */
  readonly isUp: boolean;
  /** What the master does about its failures. Null if that is not decided. */
  readonly remedy: 'move' | 'none' | null;
}

interface Heard {
  report: Report;
  atMs: number;
  /** The number of exits at which the worker last became steady. */
  steadyAfter: number | null;
  remedy: Verdict['remedy'];
}

/** What is known of one process type with one fingerprint. */
interface History {
  readonly kind: Kind;
  readonly outliers: Outliers;
  /** The latest failure since a worker last became steady. */
  failure: Report | null;
  /** When a worker was last seen that was not steady. */
  unsteadyAtMs: number;
  longestUpMs: number;
}

/** A worker must clearly outlast those that failed. Otherwise code that always crashes late would blame each node. */
const steadyAfterMs = ({ failure }: History, ownRanMs = 0): number =>
  Math.min(WORKER_RECOVERED_MS, Math.max(WORKER_STEADY_MS, 2 * ownRanMs, 2 * (failure?.ranMs ?? 0)));

function newHistory(kind: Kind): History {
  // Code that has worked may be waiting out an outage on a sick node, so only other code rests for long.
  const leastTruceMs = (): number => (history.longestUpMs >= steadyAfterMs(history) ? 0 : TRUCE.longestMs);
  const outliers = new Outliers({ ...EJECTION_TIMES, leastTruceMs });
  const history: History = { kind, outliers, failure: null, unsteadyAtMs: 0, longestUpMs: 0 };
  return history;
}

export interface WorkerHealthDependencies
  extends Pick<FunctionScalerDependencies, 'nodes' | 'clock' | 'logger'> {
  /** The nodes that could run the worker, whether ejected or not. */
  readonly suitableNodes: (kind: Kind) => readonly NodeId[];
}

export class WorkerHealth {
  readonly #deps: WorkerHealthDependencies;
  /** By block id. */
  readonly #heard = new Map<string, Heard>();
  /** By group key and fingerprint. */
  readonly #histories = new Map<string, Map<string, History>>();

  constructor(dependencies: WorkerHealthDependencies) {
    this.#deps = dependencies;
  }

  note(id: string, report: Report): void {
    Object.assign(this.#heardOf(id), { report, atMs: this.#deps.clock.monotonicMs() });
  }

  noteUnfit(id: string, reason: string): void {
    this.note(id, stuck(shortLine(reason)));
  }

  judge(block: BudgetBlock, kind: Kind): Verdict {
    const { node } = block.assignment;
    const nowMs = this.#deps.clock.monotonicMs();
    const heard = this.#heardOf(block.spec.id);
    const history = this.#historyOf(kind);
    const report = this.#reportOf(heard, node);
    const { upMs, exits, ranMs, isStuck } = report;
    history.longestUpMs = Math.max(history.longestUpMs, upMs ?? 0);
    if (upMs !== null && upMs >= steadyAfterMs(history, exits > 1 ? ranMs : 0)) {
      // Only a new process is evidence. An old one may live on a connection that no node could open now.
      if (heard.steadyAfter !== exits) {
        history.outliers.noteLoaded(node, nowMs);
        history.failure = null;
      }
      heard.steadyAfter = exits;
      heard.remedy = null;
      return { condition: 'steady', isUp: true, remedy: null };
    }
    history.unsteadyAtMs = nowMs;
    if (!isStuck && exits + Number(exits > 1 && ranMs >= CRASH_LOOP.slowMs) < CRASH_LOOP.exits) {
      const condition = exits === 0 && (upMs ?? 0) >= RUNNING_MS ? 'running' : 'starting';
      return { condition, isUp: upMs !== null, remedy: null };
    }
    history.failure = report;
    // A process that is up may be the one that recovers.
    if (upMs === null) heard.remedy = this.#eject(node, kind, report) ? 'move' : 'none';
    return { condition: 'failing', isUp: false, remedy: heard.remedy };
  }

  /** Why the last worker of this kind failed, unless one has become steady since. */
  failureOf(kind: Kind): string | null {
    return this.#historyOf(kind).failure?.reason ?? null;
  }

  /** The nodes that are ejected for this kind, or are known to be sick from other versions of it. */
  avoided(kind: Kind): NodeId[] {
    const own = this.#historyOf(kind);
    return [...(this.#histories.get(kind.key)?.values() ?? [])].flatMap((history) =>
      history.outliers
        .ejected(this.#deps.clock.monotonicMs())
        .flatMap(([node, { isSick }]) => (isSick || history === own ? node : [])),
    );
  }

  sick(): SickNode[] {
    return [...this.#histories.values()]
      .flatMap((each) => [...each.values()])
      .flatMap(({ kind: { task, type }, outliers }) =>
        outliers.sick().map(([node, { reason }]) => ({ node, task, reason: `${type}: ${reason}` })),
      );
  }

  /** Forgets all but these blocks and kinds, and the sick nodes of their groups. */
  retain(blockIds: ReadonlySet<string>, kinds: readonly Kind[]): void {
    const nowMs = this.#deps.clock.monotonicMs();
    const keys = new Set(kinds.map(({ key }) => key));
    const used = new Set(kinds.map((kind) => this.#historyOf(kind)));
    for (const id of this.#heard.keys()) if (!blockIds.has(id)) this.#heard.delete(id);
    for (const [key, histories] of this.#histories) {
      if (!keys.has(key)) this.#histories.delete(key);
      for (const [fingerprint, history] of histories) {
        // The outcome of a pending start decides whether an ejection or a truce is repeated.
        if (nowMs - history.unsteadyAtMs >= RUNNING_MS) history.outliers.expire(nowMs);
        if (!used.has(history) && history.outliers.sick().length === 0) histories.delete(fingerprint);
      }
    }
  }

  #reportOf(heard: Heard, node: NodeId): Report {
    const { nodes, clock } = this.#deps;
    const nowMs = clock.monotonicMs();
    // The workers of a silent node are replaced when it counts as lost.
    if (nodes.of(node).silentMs > 0) Object.assign(heard, { report: NO_REPORT, atMs: nowMs });
    return nowMs - heard.atMs < UNREPORTED_MS ? heard.report : stuck('its node does not report it');
  }

  #eject(node: NodeId, kind: Kind, { reason }: Report): boolean {
    const { suitableNodes, clock, logger } = this.#deps;
    const { outliers } = this.#historyOf(kind);
    const nowMs = clock.monotonicMs();
    const others = suitableNodes(kind).filter((each) => each !== node);
    const ejected = new Map(outliers.ejected(nowMs));
    // No worker probes a sick node during its ejection, so it may have been repaired long ago.
    if (others.length > 0 && others.every((each) => ejected.get(each)?.isSick)) outliers.readmitAll();
    if (ejected.has(node) && others.every((each) => ejected.has(each))) return false;
    if (!outliers.judge(node, 'load-failed', reason, others, nowMs)) return false;
    const { task, type } = kind;
    logger.warn({ function: task.name, tenant: tenantOf(task), type, peer: node, reason }, NODE_EJECTED);
    return true;
  }

  #heardOf(id: string): Heard {
    const heard = this.#heard.get(id) ?? {
      report: NO_REPORT,
      atMs: this.#deps.clock.monotonicMs(),
      steadyAfter: null,
      remedy: null,
    };
    this.#heard.set(id, heard);
    return heard;
  }

  #historyOf(kind: Kind): History {
    const fingerprint = fingerprintOf(kind.task, kind.type);
    const histories = this.#histories.get(kind.key) ?? new Map<string, History>();
    const history = histories.get(fingerprint) ?? newHistory(kind);
    this.#histories.set(kind.key, histories.set(fingerprint, history));
    return history;
  }
}
