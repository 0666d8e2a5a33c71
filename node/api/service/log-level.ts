import type { LogLevel } from '../../../protocols/schema/fields.ts';
import { type Answer, fail, succeed } from '../../../protocols/schema/outcome.ts';
import type { Consensus, NodeId } from '../../cluster/consensus/types.ts';
import type { Mesh } from '../../cluster/mesh/types.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { ApplyResult } from '../../cluster/state/types.ts';

export interface LogLevelDependencies {
  readonly stateStore: Pick<StateStore, 'member'>;
  readonly consensus: Pick<Consensus<ApplyResult>, 'status'>;
  readonly mesh: Pick<Mesh, 'call'>;
}

/** Called on the master to change a member's log level until that member restarts. */
export async function setLogLevel(
  id: NodeId,
  level: LogLevel,
  { stateStore, consensus, mesh }: LogLevelDependencies,
): Promise<Answer<void>> {
  const member = stateStore.member(id);
  if (member === undefined)
    return fail({ code: 'NOT_FOUND', message: `${id} is not a member; see /cluster/workers` });
  const masterTerm = consensus.status().term;
  const answer = await mesh.call(id, { type: 'log-level', level, masterTerm });
  if (answer.ok && answer.value.type === 'ok') return succeed(undefined);
  const why = !answer.ok
    ? answer.error.message
    : answer.value.type === 'refused'
      ? answer.value.message
      : 'it sent an unexpected response';
  const advice = 'check that it is running and has this version';
  return fail({
    code: 'UNAVAILABLE',
    message: `${member.name} did not change its log level: ${why}; ${advice}`,
  });
}
