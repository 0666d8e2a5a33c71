/** Tells which commands matter to direct calls, and whether a restarted node has applied all of those in its log. */
import type { Command } from '../../protocols/schema/command.ts';
import type { ConsensusDriver } from '../cluster/consensus/driver.ts';
import { decodeCommand } from '../cluster/state/commands.ts';
import type { StateStore } from '../cluster/state/state-store.ts';
import type { ApplyResult } from '../cluster/state/types.ts';

/**
 * Frequent commands that change neither what a request reaches nor who may send it. Every other command counts as such
 * a change, so that a new kind of state cannot go stale.
 */
const UNRELATED = /^(runs?|array|instance|call|files?|schedule|webhook|model|profile|backup)-|^audit$/;

export const changesCalls = ({ type }: Pick<Command, 'type'>): boolean => !UNRELATED.test(type);

/**
 * The commit index on disk lags, so a restart without a master can undo the last changes, such as one that closed a
 * URL. Those changes are then among the log's unapplied entries, unless the log was damaged.
 */
export function isStoredStateWhole(
  consensus: Pick<ConsensusDriver<ApplyResult>, 'unapplied' | 'healthWarning'>,
  stateStore: Pick<StateStore, 'member'>,
  self: string,
): boolean {
  if (stateStore.member(self) === undefined || consensus.healthWarning !== null) return false;
  return consensus.unapplied().every((entry) => {
    if (entry.kind !== 'command') return true;
    const command = decodeCommand(entry.data);
    return command !== null && !changesCalls(command);
  });
}
