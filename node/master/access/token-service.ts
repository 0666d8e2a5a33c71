/** Creates, rotates, confirms and revokes tokens. A token's text is returned once to the caller, and never stored. */

import { type AccessKey, issueAccessKey } from '../../../protocols/proof/access-keys.ts';
import { apiTokenHash, joinKey, tokenId } from '../../../protocols/proof/token-keys.ts';
import type { Command } from '../../../protocols/schema/command.ts';
import { type Answer, conflict, notFound, succeed } from '../../../protocols/schema/outcome.ts';
import type { ApiToken, JoinToken, TokenId, TokenState } from '../../../protocols/schema/token.ts';
import type { Random } from '../../base/lib/ports.ts';
import { shellQuoted } from '../../base/lib/shell-quote.ts';
import { tokenRecipe } from '../../base/lib/token-advice.ts';
import { newToken } from '../../base/os/new-token.ts';
import { faultOf } from '../../cluster/state/tokens.ts';
import type { TokenFault } from '../../cluster/state/types.ts';
import type { ServiceDependencies } from '../cluster/feature-level.ts';
import { unavailable } from '../propose.ts';
import type { TokenRequest } from '../requests.ts';
import { isTenant, unknownTenant } from './tenants.ts';

/** The maximum number of valid tokens of each kind. Reaching it suggests a program that never revokes its tokens. */
export const MAX_LIVE_TOKENS = 1_000;

/** A stored token and its state, without the token's text. */
export type TokenView = StoredToken & { readonly state: TokenState };
export type IssuedToken = TokenView & {
  /** The secret that a client presents. */
  readonly text: string;
  readonly accessKey?: AccessKey;
};

type StoredToken =
  { readonly kind: 'api'; readonly token: ApiToken } | { readonly kind: 'join'; readonly token: JoinToken };

const STATES: Readonly<Record<TokenFault, TokenState>> = {
  REVOKED: 'revoked',
  EXPIRED: 'expired',
  USED_UP: 'used_up',
  // A stored token is never unknown, so this entry is never used.
  UNKNOWN_TOKEN: 'revoked',
};

const LIVE: readonly TokenState[] = ['active', 'unconfirmed'];

export interface TokenServiceDependencies extends ServiceDependencies {
  readonly random: Random;
}

export class TokenService {
  readonly #deps: TokenServiceDependencies;

  constructor(dependencies: TokenServiceDependencies) {
    this.#deps = dependencies;
  }

  /** Lists the tokens, newest first. */
  list(): readonly TokenView[] {
    const { tokens } = this.#deps.stateStore;
    const api = tokens.apiTokens().map((token) => this.#view({ kind: 'api', token }));
    const join = tokens.joinTokens().map((token) => this.#view({ kind: 'join', token }));
    return [...api, ...join].sort((a, b) => b.token.createdAtMs - a.token.createdAtMs);
  }

  /** @param createdBy the display name of the caller */
  async create(request: TokenRequest, createdBy: string): Promise<Answer<IssuedToken>> {
    const live = this.list().filter(({ kind, state }) => kind === request.kind && LIVE.includes(state));
    if (live.length >= MAX_LIVE_TOKENS) {
      const message = `the limit of ${MAX_LIVE_TOKENS} such tokens is reached; revoke unused ones (fsched token list)`;
      return conflict(message);
    }
    if (
      request.kind === 'api' &&
      request.tenant !== undefined &&
      !isTenant(this.#deps.stateStore, request.tenant)
    )
      return unknownTenant(request.tenant);
    const manages = request.kind === 'api' && (request.scope === 'operate' || request.scope === 'admin');
    return this.#put(request, createdBy, { replaces: null, manages });
  }

  /** Atomically revokes a token and creates one with the same rights and lifetime, starting now. */
  async rotate(id: TokenId, createdBy: string): Promise<Answer<IssuedToken>> {
    const known = this.#find(id);
    if (known === null) return unknown(id);
    const { name, createdAtMs, expiresAtMs, revokedAtMs } = known.token;
    if (revokedAtMs !== null) {
      const recipe =
        known.kind === 'join'
          ? 'fsched token create --join'
          : tokenRecipe(flagsOf(known.token), known.token.tenant ?? null);
      return conflict(`the token ${id} was revoked: create a new one instead (${recipe})`);
    }
    const common = { name, ttlMs: expiresAtMs === null ? null : expiresAtMs - createdAtMs };
    const request: TokenRequest =
      known.kind === 'api'
        ? { ...common, kind: 'api', ...rightsOf(known.token), ...(known.token.accessKey && { aws: true }) }
        : { ...common, kind: 'join', role: known.token.role, uses: known.token.uses };
    const manages = known.kind === 'api' && known.token.accessKey?.manages === true;
    return this.#put(request, createdBy, { replaces: id, manages });
  }

  revoke(id: TokenId): Promise<Answer<TokenView>> {
    return this.#change({ type: 'token-revoke', id, atMs: this.#deps.clock.nowMs() });
  }

  /** Makes a token valid again after a restore or a recovery. Idempotent. */
  async confirm(id: TokenId): Promise<Answer<TokenView>> {
    const known = this.#find(id);
    if (known === null) return unknown(id);
    if (!LIVE.includes(known.state))
      return conflict(`the token ${id} is ${known.state.replace('_', ' ')}: create a new one instead`);
    return known.state === 'active' ? succeed(known) : this.#change({ type: 'token-confirm', id });
  }

  async #change(command: Extract<Command, { type: `token-${string}` }>): Promise<Answer<TokenView>> {
    const { id } = command;
    if (this.#find(id) === null) return unknown(id);
    const outcome = await this.#deps.propose(command);
    if (!outcome.ok) return unavailable(outcome.error);
    const known = this.#find(id);
    return known === null ? unknown(id) : succeed(known);
  }

  async #put(
    request: TokenRequest,
    createdBy: string,
    { replaces, manages }: { readonly replaces: TokenId | null; readonly manages: boolean },
  ): Promise<Answer<IssuedToken>> {
    const { random, clock, propose } = this.#deps;
    const text = newToken(request.kind, random);
    const now = clock.nowMs();
    const common = {
      id: tokenId(text),
      name: request.name,
      createdAtMs: now,
      createdBy,
      expiresAtMs: request.ttlMs === null ? null : now + request.ttlMs,
      revokedAtMs: null,
    };
    const aws = request.kind === 'api' && request.aws ? issueAccessKey(text) : null;
    const created: StoredToken =
      request.kind === 'api'
        ? {
            kind: 'api',
            token: {
              ...common,
              sha256: apiTokenHash(text),
              ...rightsOf(request),
              ...(aws && { accessKey: { ...aws.verifier, ...(manages && { manages }) } }),
            },
          }
        : {
            kind: 'join',
            token: { ...common, key: joinKey(text), role: request.role, uses: request.uses, used: 0 },
          };
    const command: Command =
      created.kind === 'api'
        ? { type: 'api-token-put', token: created.token, replaces }
        : { type: 'join-token-put', token: created.token, replaces };
    const outcome = await propose(command);
    if (!outcome.ok) return unavailable(outcome.error);
    if (!outcome.value.ok) return conflict('that token already exists; try again');
    return succeed({ ...this.#view(created), text, ...(aws && { accessKey: aws.key }) });
  }

  #find(id: TokenId): TokenView | null {
    const { tokens } = this.#deps.stateStore;
    const api = tokens.api(id);
    const join = tokens.join(id);
    if (api) return this.#view({ kind: 'api', token: api });
    return join ? this.#view({ kind: 'join', token: join }) : null;
  }

  #view(stored: StoredToken): TokenView {
    const fault = faultOf(stored.token, this.#deps.clock.nowMs());
    if (fault !== null) return { ...stored, state: STATES[fault] };
    return {
      ...stored,
      state: stored.kind === 'api' && stored.token.isUnconfirmed ? 'unconfirmed' : 'active',
    };
  }
}

type Rights = Pick<ApiToken, 'scope' | 'tenant' | 'calls'>;

const rightsOf = ({ scope, tenant, calls }: Rights): Rights => ({
  scope,
  ...(tenant !== undefined && { tenant }),
  ...(calls !== undefined && { calls }),
});

const flagsOf = ({ scope, calls }: Rights): string[] => [
  '--scope',
  scope,
  ...(calls === undefined ? [] : ['--calls', shellQuoted(calls.join())]),
];

const unknown = (id: TokenId): Answer<never> => notFound(`there is no token ${id}; GET /tokens lists them`);
