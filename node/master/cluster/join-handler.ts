/** Authorizes and commits changes to the member table: joins, invitations, and new names or addresses. */

import { isDeepStrictEqual } from 'node:util';
import { purposeOf } from '../../../protocols/join/index.ts';
import { isProof } from '../../../protocols/proof/signature.ts';
import type { Command } from '../../../protocols/schema/command.ts';
import { advertisedLevel, BASE_LEVEL, upgradeAdvice } from '../../../protocols/schema/features.ts';
import { MAX_MEMBERS } from '../../../protocols/schema/fields.ts';
import type { MachineAddresses, Member, NewMember } from '../../../protocols/schema/member.ts';
import type { ControlRequest, ControlResponse, ShownProof } from '../../../protocols/schema/messages.ts';
import {
  type Answer,
  type ApiFailure,
  fail,
  type Outcome,
  succeed,
} from '../../../protocols/schema/outcome.ts';
import type { TokenId } from '../../../protocols/schema/token.ts';
import type { Clock } from '../../base/lib/ports.ts';
import { isTokenFault, TOKEN_ADVICE } from '../../base/lib/token-advice.ts';
import { isMachineRange } from '../../base/net/address-ranges.ts';
import { isDialable } from '../../base/net/addresses.ts';
import type { NodeId } from '../../cluster/consensus/types.ts';
import { TokenBucket } from '../../cluster/mesh/token-bucket.ts';
import type { Mesh } from '../../cluster/mesh/types.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { type Propose, unavailable } from '../propose.ts';

export interface JoinHandlerDependencies {
  readonly mesh: Pick<Mesh, 'id'>;
  readonly stateStore: Pick<StateStore, 'member' | 'members' | 'tokens' | 'featureLevel'>;
  readonly propose: Propose;
  readonly clock: Clock;
}

type Request = Extract<ControlRequest, { readonly type: 'admit' | 'admit-joiner' }>;
/** The outcome of an admission. `api` is the error for REST clients, if that error is not CONFLICT. */
type AdmitResult = Outcome<
  Member,
  { readonly code: string; readonly message: string; readonly api?: ApiFailure }
>;

const BAD_ADDRESS = {
  code: 'BAD_ADDRESS',
  message: 'a mesh address must be a TCP multiaddr such as /ip4/192.0.2.1/tcp/8300',
};
const BAD_RANGE = {
  code: 'BAD_ADDRESS',
  message: "a machine's addresses must be IP addresses or narrow CIDR ranges",
};
const NOT_YOURSELF = {
  code: 'NOT_YOURSELF',
  message: 'a member can change its own name and addresses only',
};
const FULL = {
  code: 'CONFLICT',
  message: `the cluster has reached the limit of ${MAX_MEMBERS} members; remove one with fsched node remove`,
};
const TOO_OFTEN = {
  code: 'TOO_OFTEN',
  message: 'a member may change its name and addresses only once in 30 s; announce them again later',
};
/** The rate limit for changes to a member's row, because each change adds an entry to every node's log. */
const CHANGE_RATE = { burst: 4, perSecond: 1 / 30 };
const REMOVED_ADVICE =
  'this node was removed from the cluster; to rejoin, create a join token for it with: fsched token create --join';

export class JoinHandler {
  readonly #deps: JoinHandlerDependencies;
  readonly #changeLimiter: TokenBucket;

  constructor(dependencies: JoinHandlerDependencies) {
    this.#deps = dependencies;
    this.#changeLimiter = new TokenBucket(CHANGE_RATE, dependencies);
  }

  /**
   * A member may change only its own row in the member table. A joining node must itself prove that it holds a join
   * token. The word of the member that relays the request is not enough, because any member could then admit any node.
   */
  async handle(from: NodeId, request: Request): Promise<ControlResponse> {
    const { member } = request;
    if (!member.addresses.every(isDialable)) return { type: 'refused', ...BAD_ADDRESS };
    const admitted =
      request.type === 'admit'
        ? await this.#updateMember(from, member, request.machine)
        : await this.#admitJoiner(from, member, request.proof, advertisedLevel(request));
    if (admitted.ok) return { type: 'ok' };
    const { code, message } = admitted.error;
    return { type: 'refused', code, message };
  }

  /** Commits an invited node, which has proved that it holds this join token. */
  async admitInvited(
    tokenId: TokenId,
    member: NewMember,
    featureLevel = BASE_LEVEL,
  ): Promise<Answer<Member>> {
    if (!member.addresses.every(isDialable)) return fail({ code: 'CONFLICT', message: BAD_ADDRESS.message });
    const admitted = await this.#admit(tokenId, member, featureLevel);
    if (admitted.ok) return admitted;
    const { message, api = { code: 'CONFLICT', message } } = admitted.error;
    return fail(api);
  }

  /** Commits a member's new name or addresses, or the founding node's first row. */
  async #updateMember(from: NodeId, member: NewMember, reported?: MachineAddresses): Promise<AdmitResult> {
    const { mesh, stateStore, clock } = this.#deps;
    const known = stateStore.member(from);
    // The founding node is master before it has a row in the member table.
    if (member.id !== from || (!known && from !== mesh.id)) return fail(NOT_YOURSELF);
    const { mayVote, joinedBy, joinedAtMs } = known ?? {
      mayVote: true,
      joinedBy: null,
      joinedAtMs: clock.nowMs(),
    };
    if (reported?.ranges.every(isMachineRange) === false) return fail(BAD_RANGE);
    const machine = reported ?? known?.machine;
    const row = { ...member, mayVote, joinedBy, joinedAtMs, ...(machine && { machine }) };
    if (isDeepStrictEqual(known, row)) return succeed(row);
    // A machine whose other addresses keep changing must still be able to move its mesh address.
    if (!this.#changeLimiter.take(reported ? `${from} machine` : from)) return fail(TOO_OFTEN);
    return this.#commit(row, { type: 'member-put', member: row });
  }

  async #admitJoiner(
    from: NodeId,
    member: NewMember,
    proof: ShownProof,
    featureLevel: number,
  ): Promise<AdmitResult> {
    const { bearer } = proof;
    const token = bearer.type === 'token' ? this.#deps.stateStore.tokens.join(bearer.id) : undefined;
    const parties = { dialler: member.id, responder: from, ...purposeOf({ type: 'join', member }) };
    if (token && isProof(token.key, parties, proof)) return this.#admit(token.id, member, featureLevel);
    const message = `node ${member.id} has not proved to ${from} that it holds a join token for this request`;
    return fail({ code: 'NOT_PROVED', message });
  }

  /**
   * Admits a node, consuming one use of the token. A member that missed the response to its join is accepted again.
   * Its row stays unchanged, because any member could replay an old token proof. The member announces a new name or
   * address separately.
   */
  async #admit(tokenId: TokenId, member: NewMember, featureLevel: number): Promise<AdmitResult> {
    const { stateStore, clock } = this.#deps;
    if (featureLevel < stateStore.featureLevel) return this.#outdated(featureLevel);
    const atMs = clock.nowMs();
    const token = stateStore.tokens.join(tokenId);
    const known = stateStore.member(member.id);
    if (known && token?.revokedAtMs === null) return succeed(known);
    const mayVote = token?.role !== 'worker';
    const row = { ...member, mayVote, joinedBy: tokenId, joinedAtMs: atMs };
    return this.#commit(row, { type: 'member-admit', member: row, tokenId, atMs, featureLevel });
  }

  #outdated(featureLevel: number): AdmitResult {
    return fail({
      code: 'OUTDATED',
      message: upgradeAdvice(featureLevel, this.#deps.stateStore.featureLevel),
    });
  }

  async #commit(row: Member, command: Command): Promise<AdmitResult> {
    const { stateStore, propose } = this.#deps;
    if (!stateStore.member(row.id) && stateStore.members().length >= MAX_MEMBERS) return fail(FULL);
    const outcome = await propose(command);
    if (!outcome.ok) {
      const { error: api } = unavailable(outcome.error);
      return fail({ code: api.code, message: api.message, api });
    }
    if (outcome.value.ok) return succeed(stateStore.member(row.id) ?? row);
    const { code } = outcome.value;
    if (isTokenFault(code)) return fail({ code, message: TOKEN_ADVICE[code] });
    if (code === 'OUTDATED' && command.type === 'member-admit')
      return this.#outdated(advertisedLevel(command));
    if (code === 'FULL') return fail(FULL);
    if (code === 'REMOVED') return fail({ code, message: REMOVED_ADVICE });
    return fail({ code: 'NOT_PROVED', message: `the cluster doesn't know that join token (${code})` });
  }
}
