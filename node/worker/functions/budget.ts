/** What the records of a function on one LLC domain allow there, and which of them the node can give back. Pure. */
import { type Instance, isGuarantee, processesOf } from '../../../protocols/schema/instance.ts';
import type { Budget, Excess } from './types.ts';

export interface BudgetRules {
  readonly concurrency: number;
  /** Whether a quota or concurrency limit applies. These count active blocks, so no other block takes calls. */
  readonly isLimited: boolean;
  /** Whether each active process has CPU reserved. */
  readonly isReserved: boolean;
}

export const sumProcesses = (records: readonly Instance[]): number =>
  records.reduce((sum, record) => sum + processesOf(record), 0);

/** Whether all processes of the block may have calls. */
export const takesCalls = ({ state }: Instance, { isLimited, isReserved }: BudgetRules): boolean =>
  state === 'active' || (state !== 'draining' && !isLimited && !isReserved);

/** @param hasCalls whether calls are in progress. They keep their guarantee while the function leaves the domain. */
export function budgetOf(records: readonly Instance[], rules: BudgetRules, hasCalls = false): Budget {
  const blocks = records.filter((each) => !isGuarantee(each) && each.state !== 'draining');
  const processes = sumProcesses(blocks);
  const active = sumProcesses(blocks.filter((each) => takesCalls(each, rules)));
  const guarantee = records.findLast(
    (each) => isGuarantee(each) && (each.state === 'active' || (hasCalls && processes === 0)),
  );
  return {
    processes,
    // A full cluster still serves a function that reserves CPU, from one process without a reservation.
    busy: active === 0 && !rules.isLimited ? Math.min(1, processes) : active,
    loaded: blocks.filter((each) => each.processes === undefined).length,
    concurrency: rules.concurrency,
    guarantee: guarantee ? { id: guarantee.spec.id, ways: guarantee.assignment.ways } : null,
  };
}

/**
 * Of the records that the master wants back, those that nothing uses any more. The others cover what the site still
 * has beyond its budget, so the master never counts less than the node runs.
 */
export function returnable(wantedBack: readonly Instance[], budget: Budget, excess: Excess): Instance[] {
  let { processes, busy } = excess;
  return wantedBack.filter((record) => {
    if (isGuarantee(record)) return !excess.hasOldWays && budget.guarantee?.id !== record.spec.id;
    const isDraining = record.state === 'draining';
    if (busy <= 0 && (!isDraining || processes <= 0)) return true;
    busy -= processesOf(record);
    if (isDraining) processes -= processesOf(record);
    return false;
  });
}
