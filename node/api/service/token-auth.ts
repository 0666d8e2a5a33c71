/**
 * Maps API tokens to principals, using this node's copy of the replicated state. Besides the tokens that users create,
 * each node's own token is valid on every node, for anyone who can read that token.
 */

import { timingSafeEqual } from 'node:crypto';
import { LRUCache } from 'lru-cache';
import { secretOfAccessKey, tokenIdOfAccessKey } from '../../../protocols/proof/access-keys.ts';
import { apiTokenHash, tokenId } from '../../../protocols/proof/token-keys.ts';
import type { NodeId } from '../../../protocols/schema/fields.ts';
import type { Member } from '../../../protocols/schema/member.ts';
import { fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import type { ApiToken } from '../../../protocols/schema/token.ts';
import { pause } from '../../base/lib/pause.ts';
import type { Clock } from '../../base/lib/ports.ts';
import type { Principals } from '../../calls/http/principal.ts';
import { includes, type Principal, type TokenRejection } from '../../calls/http/principal.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { faultOf } from '../../cluster/state/tokens.ts';

/**
 * How long to wait for an unknown token to replicate. A token created on another node arrives within a few heartbeats.
 */
const REPLICATION_WAIT_MS = 500;
/** The most requests that may wait for a token. The rate limit prevents a single address from reaching this number. */
const MAX_WAITING = 256;

export interface TokenAuthenticatorOptions {
  readonly self: NodeId;
  readonly name: string;
  /** `apiTokenHash` of this node's own token, which is valid even before the replicated state contains it. */
  readonly apiToken: string;
}

export interface TokenAuthenticatorDependencies {
  readonly stateStore: StateStore;
  /** Whether this node's state may lack committed entries. */
  readonly mayLag: () => boolean;
  readonly clock: Clock;
}

/** Looks up a credential. Returns null if this node does not know the credential yet. */
type LookUp<T> = () => Outcome<T, TokenRejection> | null;

interface PresentedToken {
  readonly id: string;
  /** The token's hash. It is safe to use as a lookup key: timing that leaks a hash does not reveal the token. */
  readonly sha256: string;
}

export class TokenAuthenticator {
  readonly #options: TokenAuthenticatorOptions;
  readonly #deps: TokenAuthenticatorDependencies;
  /** Caches token ids by token hash, which avoids computing another hash for each request. */
  readonly #ids = new LRUCache<string, string, string>({
    max: 1024,
    memoMethod: (_digest, _old, { context }) => tokenId(context),
  });
  /** Members by the hash of their API token. An operator may have given several nodes the same token. */
  #owners: Map<string, readonly Member[]> | null = null;
  /** Requests whose token is not known yet. Each callback repeats its lookup when a token may have been added. */
  readonly #waiting = new Set<() => void>();

  constructor(options: TokenAuthenticatorOptions, dependencies: TokenAuthenticatorDependencies) {
    this.#options = options;
    this.#deps = dependencies;
    dependencies.stateStore.onApplied(({ type }) => {
      const isOfMember = type.startsWith('member-');
      if (isOfMember) this.#owners = null;
      if (isOfMember || type === 'api-token-put') for (const look of this.#waiting) look();
    });
    dependencies.stateStore.onReplaced(() => {
      this.#owners = null;
      for (const look of this.#waiting) look();
    });
  }

  bearer: Principals['bearer'] = async (token, mayWait) => {
    const sha256 = apiTokenHash(token);
    const presented = { id: this.#ids.memo(sha256, { context: token }), sha256 };
    return this.#decide(() => this.#lookUp(presented), mayWait);
  };

  accessKey: Principals['accessKey'] = async (accessKeyId, mayWait) => {
    const id = tokenIdOfAccessKey(accessKeyId);
    if (id === null) return fail('UNKNOWN_TOKEN');
    return this.#decide(() => {
      const token = this.#deps.stateStore.tokens.api(id);
      if (token === undefined) return null;
      const secret = token.accessKey && secretOfAccessKey(accessKeyId, token.accessKey);
      if (!secret) return fail('UNKNOWN_TOKEN');
      const principal = this.#principalOf(token);
      if (!principal.ok) return principal;
      const scope = token.accessKey?.manages || !includes(token.scope, 'submit') ? token.scope : 'submit';
      return succeed({ principal: { ...principal.value, scope }, secret });
    }, mayWait);
  };

  async #decide<T>(lookUp: LookUp<T>, mayWait: () => Promise<void>): Promise<Outcome<T, TokenRejection>> {
    const known = lookUp();
    if (known !== null) return known;
    if (!this.#deps.mayLag()) return fail('UNKNOWN_TOKEN');
    await mayWait();
    // Return UNDECIDED, because UNKNOWN_TOKEN would make a client conclude that its valid token is invalid.
    if (this.#waiting.size >= MAX_WAITING) return fail('UNDECIDED');
    return (await this.#awaitReplication(lookUp)) ?? fail('UNKNOWN_TOKEN');
  }

  /**
   * Returns the principal for tokenless requests that node `id` makes on behalf of callers that it trusts. Returns
   * null if the node is not a member.
   */
  nodePrincipal(id: NodeId | null): Principal | null {
    const { self, name } = this.#options;
    const member = this.#deps.stateStore.member(id ?? self);
    const isSelf = id === null || id === self;
    const known = { tokenId: null, trusted: isSelf, tenant: null };
    if (member) return { ...known, scope: scopeOf(member), who: `node ${member.name}` };
    // A node that is not in the members table can still serve requests that concern only itself.
    return isSelf ? { ...known, scope: 'admin', who: `node ${name}` } : null;
  }

  #principalOf(token: ApiToken): Outcome<Principal, TokenRejection> {
    const fault = faultOf(token, this.#deps.clock.nowMs());
    if (fault === 'REVOKED' || fault === 'EXPIRED') return fail(fault);
    if (token.isUnconfirmed) return fail('UNCONFIRMED');
    const { id, name, scope, tenant = null, calls } = token;
    return succeed({ scope, tokenId: id, who: name, trusted: false, tenant, ...(calls && { calls }) });
  }

  #lookUp(presented: PresentedToken): Outcome<Principal, TokenRejection> | null {
    const token = this.#deps.stateStore.tokens.api(presented.id);
    if (token?.sha256 === presented.sha256) return this.#principalOf(token);
    if (timingSafeEqual(Buffer.from(presented.sha256), Buffer.from(this.#options.apiToken))) {
      const own = this.nodePrincipal(null);
      if (own !== null) return succeed({ ...own, tokenId: presented.id });
    }
    const owners = this.#ownersOf(presented.sha256);
    const owner = owners.find(({ mayVote }) => mayVote) ?? owners[0];
    if (owner === undefined) return null;
    return succeed({
      scope: scopeOf(owner),
      tokenId: presented.id,
      who: `node ${owner.name}`,
      trusted: false,
      tenant: null,
    });
  }

  #ownersOf(sha256: string): readonly Member[] {
    this.#owners ??= Map.groupBy(this.#deps.stateStore.members(), ({ apiToken }) => apiToken ?? '');
    return this.#owners.get(sha256) ?? [];
  }

  async #awaitReplication<T>(lookUp: LookUp<T>): Promise<Outcome<T, TokenRejection> | null> {
    const arrived = new AbortController();
    const look = (): void => {
      if (lookUp() !== null) arrived.abort();
    };
    this.#waiting.add(look);
    await pause(this.#deps.clock, REPLICATION_WAIT_MS, arrived.signal);
    this.#waiting.delete(look);
    return lookUp();
  }
}

/** A worker-only node cannot manage members or tokens, which limits the damage if it is compromised. */
const scopeOf = ({ mayVote }: Member): Principal['scope'] => (mayVote ? 'admin' : 'submit');
