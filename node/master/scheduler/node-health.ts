/** What gossip and finished runs reveal about nodes: missing runtimes, failures and slowness. */

import type { CapacityNotice } from '../../../protocols/schema/capacity.ts';
import type { Command } from '../../../protocols/schema/command.ts';
import type { Run } from '../../../protocols/schema/run.ts';
import type { Clock, Logger } from '../../base/lib/ports.ts';
import type { NodeId } from '../../cluster/consensus/types.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { Ejections } from './ejections.ts';
import { ContentionTracker } from './filters/contention.ts';
import { FailingRuns, type FailingRunsDependencies } from './filters/failing-runs.ts';
import { NodeFitness } from './filters/platform.ts';
import { RuntimeFilter } from './filters/runtime.ts';
import { TrustedOnlyNodes } from './filters/trusted-code.ts';
import { SlowNodes } from './scores/slow-nodes.ts';

export interface NodeHealthDependencies extends Pick<FailingRunsDependencies, 'suitableNodes'> {
  readonly stateStore: Pick<StateStore, 'task' | 'runTimes' | 'tenants'>;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly logger: Logger;
}

export class NodeHealth {
  readonly platforms: NodeFitness;
  readonly trustedOnly: TrustedOnlyNodes;
  readonly runtimes: RuntimeFilter;
  readonly ejections: Ejections;
  readonly runs: FailingRuns;
  readonly slow: SlowNodes;
  readonly contention: ContentionTracker;
  readonly #logger: Logger;

  /** @param interpreters the programs that nodes report as missing */
  constructor(interpreters: readonly string[], dependencies: NodeHealthDependencies) {
    this.platforms = new NodeFitness(dependencies);
    this.trustedOnly = new TrustedOnlyNodes(dependencies);
    this.runtimes = new RuntimeFilter(interpreters, dependencies.clock);
    this.ejections = new Ejections(dependencies);
    this.runs = new FailingRuns({ ...dependencies, ejections: this.ejections });
    this.slow = new SlowNodes(dependencies);
    this.contention = new ContentionTracker(dependencies.clock);
    this.#logger = dependencies.logger;
  }

  heard(notice: CapacityNotice): void {
    this.platforms.update(notice);
    this.trustedOnly.heard(notice);
    this.runtimes.heard(notice);
  }

  remove(node: NodeId): void {
    this.platforms.remove(node);
    this.trustedOnly.heard({ node });
    this.runtimes.heard({ node });
  }

  /** Learns from a command that has been applied to `run`. */
  observe(command: Command, run: Run): void {
    const node = run.assignment?.node;
    if (node === undefined) return;
    if (command.type === 'run-requeue' && command.unfit === true) {
      this.#logger.warn({ run: run.spec.id, node, reason: command.reason }, 'node cannot start a run');
      this.runtimes.add(run, node);
    }
    if (command.type === 'run-finish') this.runs.finished(run, node, command);
    if (command.type === 'run-finish' && command.state === 'succeeded') {
      this.runtimes.ran(run, node);
      this.slow.ran(run, node);
      this.contention.ran(run, node);
    }
  }
}
