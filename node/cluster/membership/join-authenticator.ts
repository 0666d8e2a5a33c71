/**
 * Decides which join tokens this node accepts: those in the replicated state or, while that state has no join tokens,
 * the node's own token.
 */
import type { KnownCredential, TokenCredential } from '../../../protocols/proof/index.ts';
import { joinCredential, joinKey } from '../../../protocols/proof/token-keys.ts';
import type { TokenId } from '../../../protocols/schema/token.ts';
import type { Clock } from '../../base/lib/ports.ts';
import type { NodeId } from '../consensus/types.ts';
import type { StateStore } from '../state/state-store.ts';
import { faultOf } from '../state/tokens.ts';

export interface JoinAuthenticatorOptions {
  /** The join token that this node was given or generated, or null. */
  readonly token: string | null;
}

export interface JoinAuthenticatorDependencies {
  readonly stateStore: Pick<StateStore, 'member' | 'tokens'>;
  /** Whether this node has applied all committed entries. Until then, an unknown token may simply be new. */
  readonly caughtUp: () => boolean;
  readonly clock: Clock;
}

export class JoinAuthenticator {
  readonly #credential: TokenCredential | null;
  readonly #own: KnownCredential | null;
  readonly #deps: JoinAuthenticatorDependencies;

  constructor({ token }: JoinAuthenticatorOptions, dependencies: JoinAuthenticatorDependencies) {
    this.#credential = token === null ? null : joinCredential(token);
    this.#own = token === null ? null : { key: joinKey(token), refusal: null };
    this.#deps = dependencies;
  }

  /**
   * The credential with which this node joins or accepts an invitation. Null if the node has no token, or if the
   * replicated state shows the token as revoked. Anyone who found a revoked token could otherwise invite the node into
   * another cluster. An expired token still works, because a node may wait a long time for its invitation.
   */
  get credential(): TokenCredential | null {
    const own = this.#credential;
    const token = own === null ? undefined : this.#deps.stateStore.tokens.join(own.bearer.id);
    return token && token.revokedAtMs !== null ? null : own;
  }

  /**
   * Looks up a join token. For an unknown token, returns null, or `not-ready` while this node is still catching up.
   * @param bearer the peer that presents the token
   */
  known(id: TokenId, bearer: NodeId): KnownCredential | null | 'not-ready' {
    const { stateStore, caughtUp, clock } = this.#deps;
    const token = stateStore.tokens.join(id);
    if (!token) {
      // Accept the founding node's own token before it has been committed.
      if (stateStore.tokens.joinTokens().length === 0 && id === this.#credential?.bearer.id) return this.#own;
      return caughtUp() ? null : 'not-ready';
    }
    const fault = faultOf(token, clock.nowMs());
    // An existing member may have missed the response to its join. That member's repeated join adds no node, so only a
    // revoked token is refused.
    const isExempt = fault !== 'REVOKED' && stateStore.member(bearer) !== undefined;
    return { key: token.key, refusal: isExempt || fault === 'UNKNOWN_TOKEN' ? null : fault };
  }
}
