/**
 * Plans the next configuration change that brings Raft's configuration in line with the member list. Pure; the caller
 * plans again after each step. An even number of voters is only a transitional state, because it tolerates no more
 * failures than the odd number below it.
 */
import { isMember, isVoter, quorum } from './configuration.ts';
import type { Configuration, ConfigurationChange, ConsensusStatus, NodeId } from './types.ts';

export interface PlannedMember {
  readonly id: NodeId;
  /** Whether the member responds to the leader. */
  readonly alive: boolean;
  /** Whether the member has nearly all committed entries. */
  readonly caughtUp: boolean;
  /** If false, the member never becomes a voter, even when there are too few voters. */
  readonly mayVote: boolean;
  /** Whether the member has been unresponsive for long enough to be replaced as a voter. @default false */
  readonly isGone?: boolean;
}

export interface MembershipView {
  /** The id of the leader, which makes the plan and is never demoted. */
  readonly self: NodeId;
  readonly configuration: Configuration;
  /** The maximum number of voters. An even number is rounded down to an odd number. */
  readonly maxVoters: number;
  /** The desired members in join order. Earlier ones are promoted first. */
  readonly members: readonly PlannedMember[];
  /**
   * Every node in the configuration that responds to the leader, including nodes that are leaving. The planner needs
   * this to order removals: when two voters leave, the wrong order can make the second removal impossible to commit.
   * @default the members that are alive
   */
  readonly responsive?: readonly NodeId[];
}

/**
 * Describes `id` from a leader's `status`. Only responses to this leader count: a node that has never responded is
 * neither alive nor caught up, even if the log is so short that it barely lags. Promoting such a node would raise the
 * quorum size without adding a vote.
 */
export function memberToPlan(
  { id: self, progress }: ConsensusStatus,
  id: NodeId,
  mayVote = true,
): PlannedMember {
  if (id === self) return { id, alive: true, caughtUp: true, mayVote };
  const { active = false, caughtUp = false } = progress.get(id) ?? {};
  return { id, alive: active, caughtUp, mayVote };
}

/** The next change; null if none is needed. */
export function planMembership(view: MembershipView): ConfigurationChange | null {
  if (view.configuration.voters.length === 0) return null;
  return planRemoval(view) ?? planAddition(view) ?? planVoters(view);
}

/** Plans the removal of a node that is no longer a member. The leader itself is removed last. */
function planRemoval(view: MembershipView): ConfigurationChange | null {
  const { voters, learners } = view.configuration;
  const wanted = new Set(view.members.map(({ id }) => id));
  const leaving = [...learners, ...voters].filter((id) => !wanted.has(id));
  // Remove dead nodes first, because committing those removals may need the votes of live nodes that are also leaving.
  leaving.sort(
    (a, b) =>
      Number(a === view.self) - Number(b === view.self) ||
      Number(isAlive(view, a)) - Number(isAlive(view, b)),
  );
  const node = leaving.find((id) => isMember(view.configuration, id) && staysAliveWithout(view, id));
  return node === undefined ? null : { type: 'remove', node };
}

function planAddition(view: MembershipView): ConfigurationChange | null {
  const added = view.members.find(({ id }) => !isMember(view.configuration, id));
  return added === undefined ? null : { type: 'add-learner', node: added.id };
}

/**
 * Plans a promotion or demotion. Departing voters are not counted, so a voter that cannot leave yet gets a replacement
 * first. A long-unresponsive voter is demoted only if there is a replacement, because it may return, and fewer voters
 * would tolerate fewer failures.
 */
function planVoters(view: MembershipView): ConfigurationChange | null {
  const votes = (id: NodeId): boolean => isVoter(view.configuration, id);
  const eligible = view.members.filter(
    ({ id, alive, caughtUp, mayVote }) => alive && caughtUp && mayVote && !votes(id),
  );
  const gone = view.members.filter(({ id, isGone = false }) => votes(id) && isGone).reverse();
  const replaced = gone.slice(0, eligible.length);
  const stays = (member: PlannedMember): boolean => member.mayVote && !replaced.includes(member);
  const staying = view.members.filter((member) => votes(member.id) && stays(member)).length;
  const target = Math.min(largestOdd(view.maxVoters), largestOdd(staying + eligible.length));
  if (staying < target) return eligible[0] === undefined ? null : { type: 'promote', node: eligible[0].id };
  const tooMany = staying > target;
  const demoted = demotionOrder(view).find(
    (member) => (tooMany || !stays(member)) && staysAliveWithout(view, member.id),
  );
  return demoted === undefined ? null : { type: 'demote', node: demoted.id };
}

const largestOdd = (limit: number): number => Math.max(1, limit % 2 === 0 ? limit - 1 : limit);

/** Orders voters for demotion: those that may not vote, then dead ones, then the newest. The leader is excluded. */
function demotionOrder(view: MembershipView): PlannedMember[] {
  const others = view.members
    .filter(({ id }) => id !== view.self && isVoter(view.configuration, id))
    .reverse();
  const rank = ({ mayVote, alive }: PlannedMember): number => (mayVote ? (alive ? 2 : 1) : 0);
  return others.sort((a, b) => rank(a) - rank(b));
}

/**
 * Whether removing this voter can commit. Without a live majority of the remaining voters, the leader would wait
 * forever and could not undo the change.
 */
function staysAliveWithout(view: MembershipView, id: NodeId): boolean {
  if (!isVoter(view.configuration, id)) return true;
  const voters = view.configuration.voters.filter((other) => other !== id);
  const alive = voters.filter((voter) => isAlive(view, voter)).length;
  return voters.length > 0 && alive >= quorum({ voters, learners: [] });
}

const isAlive = (view: MembershipView, id: NodeId): boolean =>
  id === view.self ||
  (view.responsive?.includes(id) ?? view.members.some((member) => member.id === id && member.alive));
