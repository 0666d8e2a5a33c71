/** The table of join tokens and API tokens, and of removed members, which need a new token to rejoin. */

import type { Command } from '../../../protocols/schema/command.ts';
import type { Member } from '../../../protocols/schema/member.ts';
import type { ApiToken, JoinToken, TokenId } from '../../../protocols/schema/token.ts';
import type { NodeId } from '../consensus/types.ts';
import type { Row, RowOf } from './snapshot.ts';
import type { Table } from './table.ts';
import type { TokenFault } from './types.ts';

/** Beyond this many tokens of one kind, the oldest invalid tokens are deleted. Until then they stay for inspection. */
const KEPT_TOKENS = 1_000;
const KEPT_REMOVED = 10_000;

interface Removal {
  readonly atMs: number;
  /**
   * The number of join tokens created before the removal. This count shows whether a token is newer than the removal.
   * Timestamps could not, because the clocks of two masters may differ.
   */
  readonly tokens: number;
}

export class TokenTable implements Table {
  readonly rowTypes = ['tokens', 'join-token', 'api-token', 'removal'] as const;
  readonly #join = new Map<TokenId, JoinToken>();
  readonly #api = new Map<TokenId, ApiToken>();
  /** The sequence number of each join token, starting at 1. */
  readonly #numbers = new Map<TokenId, number>();
  #createdCount = 0;
  /** The first join token, held by the node that created the cluster. */
  #founding: TokenId | null = null;
  /** Oldest first. */
  readonly #removed = new Map<NodeId, Removal>();

  join(id: TokenId): JoinToken | undefined {
    return this.#join.get(id);
  }
  api(id: TokenId): ApiToken | undefined {
    return this.#api.get(id);
  }
  /** Oldest first. */
  joinTokens(): readonly JoinToken[] {
    return [...this.#join.values()];
  }
  /** Oldest first. */
  apiTokens(): readonly ApiToken[] {
    return [...this.#api.values()];
  }
  /** Whether no token exists except the cluster's first join token. */
  get hasOnlyFounding(): boolean {
    return this.#createdCount <= 1 && this.#api.size === 0;
  }
  /** Returns when the node was removed. Null if it was never removed, or has rejoined. */
  removedAt(id: NodeId): number | null {
    return this.#removed.get(id)?.atMs ?? null;
  }

  /** Returns false if the id is taken. */
  putJoin({ token, replaces }: Extract<Command, { type: 'join-token-put' }>): boolean {
    if (this.#join.has(token.id)) return false;
    this.#join.set(token.id, token);
    this.#createdCount += 1;
    this.#numbers.set(token.id, this.#createdCount);
    this.#founding ??= token.id;
    if (replaces !== null) this.revoke(replaces, token.createdAtMs);
    evictInvalid(this.#join, token.createdAtMs);
    for (const id of this.#numbers.keys()) if (!this.#join.has(id)) this.#numbers.delete(id);
    return true;
  }

  /** Returns false if the id is taken. */
  putApi({ token, replaces }: Extract<Command, { type: 'api-token-put' }>): boolean {
    if (this.#api.has(token.id)) return false;
    this.#api.set(token.id, token);
    if (replaces !== null) this.revoke(replaces, token.createdAtMs);
    evictInvalid(this.#api, token.createdAtMs);
    return true;
  }

  narrow(token: ApiToken, calls: readonly string[]): void {
    this.#api.set(token.id, { ...token, calls });
  }

  /** Expiry does not count, because the clock of a machine that has just been set up may be wrong. */
  suspend(atMs: number): void {
    for (const token of this.#join.values()) if (faultOf(token, 0) === null) this.revoke(token.id, atMs);
    for (const token of this.#api.values())
      if (token.revokedAtMs === null) this.#api.set(token.id, { ...token, isUnconfirmed: true });
  }

  /** Returns false for an unknown id. */
  confirm(id: TokenId): boolean {
    const known = this.#api.get(id);
    if (known === undefined) return false;
    const { isUnconfirmed: _, ...token } = known;
    this.#api.set(id, token);
    return true;
  }

  /** Returns false for an unknown id. */
  revoke(id: TokenId, atMs: number): boolean {
    const join = this.#join.get(id);
    if (join) this.#join.set(id, { ...join, revokedAtMs: join.revokedAtMs ?? atMs });
    const api = this.#api.get(id);
    if (api) this.#api.set(id, { ...api, revokedAtMs: api.revokedAtMs ?? atMs });
    return join !== undefined || api !== undefined;
  }

  /**
   * Consumes one use of a join token, or returns why it does not admit the node. A removed member needs a token that
   * was created after its removal. An existing member consumes no use, and is refused only if the token was revoked.
   */
  use(node: NodeId, isMember: boolean, id: TokenId, atMs: number): TokenFault | 'REMOVED' | null {
    const token = this.#join.get(id);
    if (!token) return 'UNKNOWN_TOKEN';
    const fault = faultOf(token, atMs);
    if (isMember) return fault === 'REVOKED' ? fault : null;
    if (fault !== null) return fault;
    const removal = this.#removed.get(node);
    if (removal !== undefined && (this.#numbers.get(id) ?? 0) <= removal.tokens) return 'REMOVED';
    this.#removed.delete(node);
    this.#join.set(id, { ...token, used: token.used + 1 });
    return null;
  }

  /**
   * Bars a removed member from rejoining, and revokes the token that admitted it. The cluster's first node and members
   * from older releases joined without a token. Such a member knows the cluster's first join token, so that token is
   * revoked instead.
   */
  remove(member: Member, atMs: number): void {
    this.#removed.delete(member.id);
    // A removal in a format 1 log did not bar the node, so later entries of that log may readmit the node without a
    // token.
    if (atMs === 0) return;
    this.#removed.set(member.id, { atMs, tokens: this.#createdCount });
    for (const id of this.#removed.keys()) {
      if (this.#removed.size <= KEPT_REMOVED) break;
      this.#removed.delete(id);
    }
    const tokenId = member.joinedBy ?? this.#founding;
    if (tokenId !== null) this.revoke(tokenId, atMs);
  }

  rows(): Row[] {
    const numberOf = (id: TokenId): number => this.#numbers.get(id) ?? 0;
    return [
      { type: 'tokens', made: this.#createdCount, founding: this.#founding },
      ...this.joinTokens().map((token): Row => ({ type: 'join-token', token, number: numberOf(token.id) })),
      ...this.apiTokens().map((token): Row => ({ type: 'api-token', token })),
      ...[...this.#removed].map(([id, removal]): Row => ({ type: 'removal', id, ...removal })),
    ];
  }

  restore(row: RowOf<'tokens' | 'join-token' | 'api-token' | 'removal'>): void {
    switch (row.type) {
      case 'tokens':
        this.#createdCount = row.made;
        this.#founding = row.founding;
        break;
      case 'join-token':
        this.#join.set(row.token.id, row.token);
        this.#numbers.set(row.token.id, row.number);
        break;
      case 'api-token':
        this.#api.set(row.token.id, row.token);
        break;
      case 'removal':
        this.#removed.set(row.id, { atMs: row.atMs, tokens: row.tokens });
        break;
    }
  }

  clear(): void {
    this.#join.clear();
    this.#api.clear();
    this.#numbers.clear();
    this.#createdCount = 0;
    this.#founding = null;
    this.#removed.clear();
  }

  toJSON(): unknown {
    const join = [...this.#join.values()].map(({ key, ...token }) => [
      token,
      Buffer.from(key).toString('hex'),
    ]);
    return [
      join,
      [...this.#api.values()],
      [...this.#removed],
      [...this.#numbers],
      this.#createdCount,
      this.#founding,
    ];
  }
}

/** Why the token is invalid at that time; null if it is valid. */
export function faultOf(token: JoinToken | ApiToken, atMs: number): TokenFault | null {
  if (token.revokedAtMs !== null) return 'REVOKED';
  if (token.expiresAtMs !== null && token.expiresAtMs <= atMs) return 'EXPIRED';
  if ('uses' in token && token.uses !== null && token.used >= token.uses) return 'USED_UP';
  return null;
}

function evictInvalid(tokens: Map<TokenId, JoinToken | ApiToken>, atMs: number): void {
  if (tokens.size <= KEPT_TOKENS) return;
  for (const [id, token] of tokens) {
    if (faultOf(token, atMs) === null) continue;
    tokens.delete(id);
    if (tokens.size <= KEPT_TOKENS) return;
  }
}
