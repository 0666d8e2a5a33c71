/** The loss of a majority of the voters under direct calls, and what the remaining nodes must do meanwhile. */
import type { Cancel } from '../../../../node/base/lib/ports.ts';
import { EXCLUSIVE_MS } from '../../../../node/calls/routing/lease.ts';
import { tenantOf } from '../../../../protocols/schema/tenant.ts';
import type { FakeClock } from '../../../support/fake-clock.ts';
import { Violation } from '../checker.ts';
import type { Prng } from '../prng.ts';
import { type Callers, type EndedCall, isLimited } from './instances.ts';
import type { WholeNode } from './node.ts';

/** Long enough for a leader to step down, and for the calls that are in progress to end. */
const SETTLE_MS = 5_000;
const WATCHED_MS = 3_000;
/** Long enough for an election, the handover and a commit of the usage. */
const RETURN_MS = 15_000;

interface Stage {
  readonly clock: FakeClock;
  readonly random: Prng;
  readonly callers: Callers;
  readonly nodes: () => readonly WholeNode[];
  readonly crash: (node: WholeNode, awayMs: number) => void;
  readonly stopCalls: Cancel;
}

/**
 * The nodes that remain must start every call of a function without a limit, also while a master returns. After their
 * leases they must refuse tokens and functions with a limit. One of them may restart during the outage.
 * @throws Violation
 */
export async function playOutage({ clock, random, callers, nodes, crash, stopCalls }: Stage): Promise<void> {
  await clock.pass(random.between(1_000, 6_000));
  const voters = nodes()[0]?.consensus.status().configuration.voters ?? [];
  const awayMs = EXCLUSIVE_MS + SETTLE_MS + WATCHED_MS;
  for (let lost = 0; lost <= Math.floor(voters.length / 2); lost++)
    crash(random.pick(nodes().filter(({ id }) => voters.includes(id))), awayMs);
  const ended: EndedCall[] = [];
  const steady = new Set(nodes());
  callers.onEnd = (call) => ended.push(call);

  await clock.pass(SETTLE_MS);
  if (random.chance(0.5)) {
    const node = random.pick(nodes());
    steady.delete(node);
    crash(node, 100);
    await clock.pass(200);
    if (nodes().some((each) => !steady.has(each) && each.invocations.lease.holds('tokens')))
      throw new Violation('a restart renews no lease', node.id);
    await clock.pass(EXCLUSIVE_MS - 200);
  } else await clock.pass(EXCLUSIVE_MS);

  const survivors = new Set(nodes());
  const earlier = ended.length;
  const usage = (): number => nodes()[0]?.stateStore.tenants.account('default')?.calls ?? 0;
  const committed = usage();
  await clock.pass(WATCHED_MS - 1);
  for (const { id, invocations } of survivors)
    if (invocations.lease.holds('tokens')) throw new Violation('tokens expire without a master', id);
  const late = ended.slice(earlier);
  const overdue = late.find(({ task, refusal }) => isLimited(task) && refusal === null);
  if (overdue !== undefined)
    throw new Violation('limited functions stop without a master', overdue.task.name);
  if (!late.some(({ refusal }) => refusal === null))
    throw new Violation('calls go on without a master', 'none started');
  const owed = ended.filter(
    ({ node, task, refusal }) => steady.has(node) && refusal === null && tenantOf(task) === 'default',
  ).length;

  await clock.pass(RETURN_MS);
  stopCalls();
  const refused = ended.find(
    ({ node, task, refusal }, index) =>
      refusal !== null && !isLimited(task) && (index < earlier ? steady : survivors).has(node),
  );
  if (refused !== undefined)
    throw new Violation(
      'calls go on without a master',
      `${refused.task.name} on ${refused.node.id}: ${refused.refusal}`,
    );
  if (usage() < committed + owed)
    throw new Violation('usage catches up', `${usage() - committed} of ${owed} calls`);
}
