/** Sends a join request to one candidate after another until this node is admitted. */
import { SUPPORTED_LEVEL } from '../../../protocols/schema/features.ts';
import type { KnownPeer, NewMember } from '../../../protocols/schema/member.ts';
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { type BackOffRange, backOff, withJitter } from '../../base/lib/back-off.ts';
import type { Cancel, Clock, Logger, Random } from '../../base/lib/ports.ts';
import { isTokenFault } from '../../base/lib/token-advice.ts';
import type { NodeId } from '../consensus/types.ts';
import type { Mesh } from '../mesh/types.ts';
import type { Candidate } from './discovery.ts';

const RETRY: BackOffRange = { firstMs: 250, longestMs: 5_000 };

/** A permanent reason why this node cannot be a member. This node must not retry the join. */
export interface MembershipFailure {
  readonly code: 'TOKEN' | 'OTHER_CLUSTER' | 'REMOVED' | 'OUTDATED';
  readonly message: string;
}

export interface JoinLoopDependencies {
  readonly mesh: Pick<Mesh, 'join'>;
  /** This node's row for the members table. */
  readonly self: () => NewMember;
  /** The nodes to try, in order. */
  readonly candidates: () => Promise<readonly Candidate[]>;
  /** Whether this node still needs to join. */
  readonly isNeeded: () => boolean;
  /** Called when this node is admitted. `by` is the member that responded. */
  readonly onAdmitted: (clusterId: string, members: readonly KnownPeer[], by: NodeId) => Promise<void>;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

/**
 * Whether a retry with the same token would fail too. WRONG_TOKEN is not final if the candidate may belong to another
 * cluster.
 */
const isFinal = (code: string, { mayBeForeign }: Candidate): boolean =>
  isTokenFault(code) ||
  (code === 'WRONG_TOKEN' && !mayBeForeign) ||
  code === 'NO_TOKEN' ||
  code === 'REMOVED';

export class JoinLoop {
  readonly #deps: JoinLoopDependencies;
  #retry: Cancel | null = null;
  #stopped = false;

  constructor(dependencies: JoinLoopDependencies) {
    this.#deps = dependencies;
  }

  /** Tries each candidate once. If none admits this node, schedules a retry, or fails if the refusal is permanent. */
  async once(failures = 0): Promise<Outcome<void, MembershipFailure>> {
    const { mesh, self, candidates, logger, random, onAdmitted } = this.#deps;
    const delayMs = withJitter(backOff(RETRY, failures), random);
    let lastFailure: MembershipFailure | null = null;
    const found = await candidates();
    if (found.length === 0) logger.warn({ retryInMs: delayMs }, 'no member to join through was found');
    for (const candidate of found) {
      if (this.#stopped) return succeed(undefined);
      const { target } = candidate;
      const outcome = await mesh.join(target, {
        type: 'join',
        member: self(),
        featureLevel: SUPPORTED_LEVEL,
      });
      if (this.#stopped) return succeed(undefined);
      if (outcome.ok && outcome.value.response.type === 'admitted') {
        const { clusterId, members } = outcome.value.response;
        logger.info({ clusterId, through: target }, 'joined');
        await onAdmitted(clusterId, members, outcome.value.peer);
        return succeed(undefined);
      }
      const refusal = outcome.ok ? outcome.value.response : outcome.error;
      const reason = 'message' in refusal ? refusal.message : 'unexpected response';
      if (candidate.isDiscovered && 'code' in refusal && refusal.code === 'SELF') continue;
      if ('code' in refusal && refusal.code === 'OUTDATED')
        lastFailure = { code: 'OUTDATED', message: reason };
      if ('code' in refusal && isFinal(refusal.code, candidate))
        lastFailure = { code: 'TOKEN', message: reason };
      logger.warn({ target, reason, retryInMs: delayMs }, 'join failed');
    }
    if (lastFailure !== null) return fail(lastFailure);
    this.schedule(delayMs, failures + 1);
    return succeed(undefined);
  }

  /** Schedules an attempt, which runs only if this node still needs to join by then. */
  schedule(afterMs: number, failures = 0): void {
    this.#retry?.();
    this.#retry = this.#deps.clock.after(afterMs, () => void this.#retryIfNeeded(failures));
  }

  stop(): void {
    this.#stopped = true;
    this.#retry?.();
  }

  async #retryIfNeeded(failures: number): Promise<void> {
    if (this.#stopped || !this.#deps.isNeeded()) return;
    try {
      const outcome = await this.once(failures);
      if (!outcome.ok) this.#deps.logger.error({ reason: outcome.error.message }, 'join refused');
    } catch (error) {
      this.#deps.logger.error({ err: error }, 'the cluster identity could not be stored');
      this.schedule(RETRY.longestMs, failures);
    }
  }
}
