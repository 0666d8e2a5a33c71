/** The loss of a majority of the voters under direct calls, and what the remaining nodes must do meanwhile. */
import { EXCLUSIVE_MS } from '../../../../node/calls/routing/lease.ts';
import { DEFAULT_TENANT } from '../../../../protocols/schema/tenant.ts';
import type { SimulatedNode } from '../node.ts';
import { type Callers, type EndedCall, isLimited } from './callers.ts';
import { check, type Stage } from './stage.ts';

/** Long enough for a leader to step down, and for the calls that are in progress to end. */
const SETTLE_MS = 5_000;
const WATCHED_MS = 3_000;
/** Long enough for an election, the handover and a commit of the usage. */
const RETURN_MS = 15_000;

const hasStarted = ({ end }: EndedCall): boolean => end === 'returned' || end === 'failed';
const trustsTokens = ({ parts }: SimulatedNode): boolean => parts.invocations.lease.holds('tokens');

/**
 * The nodes that remain must start every call of a function without a limit, also while a master returns. After their
 * leases they must refuse tokens and functions with a limit. One of them may restart during the outage.
 */
export async function playOutage(stage: Stage, { ended }: Callers): Promise<void> {
  const { random } = stage;
  await stage.pass(random.between(1_000, 6_000));
  const { voters } = stage.first.parts.consensus.status().configuration;
  for (let lost = 0; lost <= Math.floor(voters.length / 2); lost++) {
    const voter = random.pick(stage.up.filter(({ id }) => voters.includes(id)));
    stage.crash(voter, SETTLE_MS + EXCLUSIVE_MS + WATCHED_MS);
  }
  const survivors = stage.up;
  const beginning = ended.length;

  await stage.pass(SETTLE_MS);
  const restarted = random.chance(0.5) ? random.pick(survivors) : null;
  const expiry = stage.pass(EXCLUSIVE_MS);
  if (restarted !== null) {
    stage.crash(restarted, 100);
    await stage.until('restart', () => restarted.isUp);
    check(!trustsTokens(restarted), 'a restart renews no lease', restarted.name);
  }
  await expiry;

  const isSteady = ({ node }: EndedCall): boolean => survivors.includes(node) && node !== restarted;
  const earlier = ended.slice(beginning);
  const late = (): EndedCall[] => ended.slice(beginning + earlier.length);
  const usage = (): number => survivors[0]?.parts.stateStore.tenants.account(DEFAULT_TENANT)?.calls ?? 0;
  const committed = usage();
  await stage.pass(WATCHED_MS - 1);
  for (const node of survivors) check(!trustsTokens(node), 'tokens expire without a master', node.name);
  check(late().some(hasStarted), 'calls go on without a master', 'none started');
  for (const { handler } of late().filter(hasStarted))
    check(!isLimited(handler), 'limited functions stop without a master', handler.name);
  const owed = ended
    .slice(beginning)
    .filter((call) => isSteady(call) && hasStarted(call) && !call.handler.tenant);

  await stage.pass(RETURN_MS);
  const later = late().filter(({ node }) => survivors.includes(node));
  for (const { node, handler, end, text } of [...earlier.filter(isSteady), ...later])
    if (end === 'refused' || end === 'broken')
      check(isLimited(handler), 'calls go on without a master', `${handler.name} on ${node.name}: ${text}`);
  check(usage() >= committed + owed.length, 'usage catches up', `${usage() - committed} of ${owed.length}`);
}
