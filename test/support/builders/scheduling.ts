/** The records from which the master places runs and budgets. */
import type { ReceivedStatus } from '../../../node/cluster/membership/node-status-cache.ts';
import { createRun } from '../../../node/cluster/state/run-lifecycle.ts';
import type { DomainOffer } from '../../../node/master/scheduler/capacity/offers.ts';
import type { BudgetBlock } from '../../../protocols/schema/budget.ts';
import type { CapacityNotice } from '../../../protocols/schema/capacity.ts';
import type { Run } from '../../../protocols/schema/run.ts';
import { assignment } from '../../unit/node/cluster/state/fixtures.ts';
import { specOf } from './entities.ts';

export const statusOf = (notice: CapacityNotice): ReceivedStatus => ({
  notice,
  receivedAtMs: 0,
  aheadMs: null,
});

export const offerOf = (node: string, changes: Partial<DomainOffer> = {}): DomainOffer => ({
  node,
  domain: 0,
  ways: 16,
  freeWays: 16,
  wayBytes: 1 << 20,
  cpus: 2,
  freeCpus: 2,
  ...changes,
});

export const runOf = (changes: Partial<Run> = {}): Run => ({ ...createRun(specOf(), null), ...changes });

export const blockOn = (node: string, changes: Partial<BudgetBlock> = {}): BudgetBlock => ({
  spec: specOf(),
  assignment: assignment({ node }),
  generation: 1,
  state: 'active',
  isAllocated: false,
  ...changes,
});
