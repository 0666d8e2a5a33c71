/**
 * Keeps runs and events away from the nodes on which their function fails. A streak of failures ejects the node, as it
 * does for direct calls. It also makes the node the function's last choice until a run succeeds there, because an
 * ejection ends long before the next run of an hourly schedule.
 */
import type { Command } from '../../../../protocols/schema/command.ts';
import type { Run } from '../../../../protocols/schema/run.ts';
import { tenantOf } from '../../../../protocols/schema/tenant.ts';
import { FailureStreak } from '../../../base/lib/failure-streak.ts';
import type { Logger } from '../../../base/lib/ports.ts';
import type { NodeId } from '../../../cluster/consensus/types.ts';
import { keyOfFunction } from '../../../cluster/state/task-versions.ts';
import { type Demand, demandOf } from '../demand.ts';
import { type Ejections, type EjectionsDependencies, NODE_EJECTED } from '../ejections.ts';
import { MAX_TRIALS } from '../outliers.ts';
import type { Filter, Score } from '../types.ts';
import { excluding } from './basic.ts';

/** A function's streaks are forgotten this long after its last failure, which covers a daily schedule. */
export const REMEMBERED_MS = 2 * 86_400_000;

export interface FailingRunsDependencies extends EjectionsDependencies {
  readonly ejections: Ejections;
  /** The nodes that could run the demand, whether ejected or not. */
  readonly suitableNodes: (demand: Demand) => readonly NodeId[];
  readonly logger: Logger;
}

interface Streaks {
  readonly byNode: Map<NodeId, FailureStreak>;
  readonly untilMs: number;
}

export class FailingRuns {
  readonly #deps: FailingRunsDependencies;
  /** In the order of their expiry. */
  readonly #functions = new Map<string, Streaks>();

  constructor(dependencies: FailingRunsDependencies) {
    this.#deps = dependencies;
  }

  /** Records the end of an attempt on `node`. */
  finished(run: Run, node: NodeId, { state, result }: Extract<Command, { type: 'run-finish' }>): void {
    const { ejections, clock } = this.#deps;
    const { spec } = run;
    for (const [key, { untilMs }] of this.#functions) {
      if (untilMs > clock.monotonicMs()) break;
      this.#functions.delete(key);
    }
    if (state === 'failed' || state === 'timed_out') this.#fail(spec, node);
    if (state !== 'succeeded') return;
    this.#streaksOf(spec)
      ?.get(node)
      ?.end(1, 0, (result?.executionTimeNs ?? 0) / 1e6);
    if (spec.purpose === 'run')
      ejections.of(spec.taskId).noteSuccess(node, demandOf(run).failedOn ?? [], clock.monotonicMs());
  }

  /** Lists a node once for each reason why the demand may fail there. */
  suspects(demand: Demand): readonly NodeId[] {
    const { failedOn = [], purpose, asyncEvent } = demand;
    const streaks = this.#streaksOf(demand);
    if (streaks === undefined) return failedOn;
    // A person repeats these after one failure, and is waiting for the result.
    const isRepeated = purpose !== 'run' || asyncEvent?.isReplay === true;
    const failing = [...streaks].filter(([, each]) => (isRepeated ? each.length > 0 : each.isUnlikely));
    return failing.length > MAX_TRIALS ? failedOn : [...failedOn, ...failing.map(([node]) => node)];
  }

  #fail(spec: Run['spec'], node: NodeId): void {
    const { ejections, suitableNodes, clock, logger } = this.#deps;
    const key = this.#keyOf(spec);
    if (key === null) return;
    const nowMs = clock.monotonicMs();
    const byNode = this.#functions.get(key)?.byNode ?? new Map<NodeId, FailureStreak>();
    const streak = byNode.get(node) ?? new FailureStreak();
    this.#functions.delete(key);
    this.#functions.set(key, { byNode: byNode.set(node, streak), untilMs: nowMs + REMEMBERED_MS });
    if (!streak.extend(1, nowMs) || spec.purpose !== 'run' || ejections.ejected(spec.taskId)?.has(node))
      return;
    const reason = `${streak.length} runs in a row failed`;
    const others = suitableNodes(spec).filter((each) => each !== node);
    if (ejections.of(spec.taskId).judge(node, 'calls-failed', reason, others, nowMs))
      logger.warn({ function: spec.functionName, tenant: tenantOf(spec), peer: node, reason }, NODE_EJECTED);
  }

  #streaksOf(demand: Demand): Streaks['byNode'] | undefined {
    return this.#functions.size === 0 ? undefined : this.#functions.get(this.#keyOf(demand) ?? '')?.byNode;
  }

  /** All versions share a key, because a deploy does not repair a node. */
  #keyOf({ taskId, purpose }: Demand): string | null {
    const task = this.#deps.stateStore.task(taskId);
    return task === undefined ? null : `${purpose} ${keyOfFunction(task)}`;
  }
}

export const ejected: Filter = {
  kind: 'soft',
  code: 'ejected',
  text: 'was ejected, because the function kept failing there',
  key: ({ taskId }) => taskId,
  create: ({ health }) =>
    health
      ? {
          prepare({ taskId, ignoresEjections }) {
            const nodes = ignoresEjections ? null : health.ejections.ejected(taskId);
            return nodes && excluding(nodes);
          },
        }
      : null,
};

export const earlierFailures: Score = {
  kind: 'exact',
  code: 'earlier-failure',
  text: 'had failed the function before',
  create: ({ health }) =>
    health
      ? {
          prepare(demand) {
            const nodes = health.runs.suspects(demand);
            return nodes.length === 0 ? null : ({ node }) => nodes.filter((each) => each === node).length;
          },
        }
      : null,
};
