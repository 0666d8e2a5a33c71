/** A cluster's first join token, which is stored in a file on the founding node. */
import type { JoinToken } from '../../../protocols/schema/token.ts';
import type { Clock, Logger } from '../../base/lib/ports.ts';
import type { NodeId } from '../../cluster/consensus/types.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import type { Propose } from '../propose.ts';

export interface FoundingTokenOptions {
  /** How long the cluster's first join token admits nodes, in milliseconds; null means until it is revoked. */
  readonly foundingTokenTtl: number | null;
}

export interface FoundingTokenDependencies {
  readonly self: NodeId;
  readonly stateStore: Pick<StateStore, 'tokens'>;
  /** The id and key of the join token that this node was given or created; null if it has none. */
  readonly ownToken: Pick<JoinToken, 'id' | 'key'> | null;
  readonly propose: Propose;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Commits this node's own join token if the log has no join token yet. That is the case in a new cluster, and in a
 * cluster that predates replicated tokens. If the commit fails, the next master tries again.
 */
export async function putFoundingToken(
  { foundingTokenTtl: ttlMs }: FoundingTokenOptions,
  { self, stateStore, ownToken, propose, clock, logger }: FoundingTokenDependencies,
): Promise<void> {
  if (ownToken === null || stateStore.tokens.joinTokens().length > 0) return;
  const createdAtMs = clock.nowMs();
  const token: JoinToken = {
    ...ownToken,
    name: 'founding',
    createdAtMs,
    createdBy: `node ${self}`,
    expiresAtMs: ttlMs === null ? null : createdAtMs + ttlMs,
    revokedAtMs: null,
    role: 'voter',
    uses: null,
    used: 0,
  };
  const outcome = await propose({ type: 'join-token-put', token, replaces: null });
  if (outcome.ok && outcome.value.ok)
    logger.info({ token: token.id, ttlMs, event: 'founding-token' }, 'founding join token created');
}
