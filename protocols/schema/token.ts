/**
 * Tokens as the cluster stores them. A join token admits nodes, and an API token authorizes REST requests. A token's
 * text is shown once, to its creator. Its id and keys are derived from that text.
 */
import Type from 'typebox';
import { Callees } from './callers.ts';
import { bytes, moment, name, nullable, oneOf, Sha256, type Value, whole } from './fields.ts';
import { TenantName } from './tenant.ts';

const MIN_CHARACTERS = 16;

/**
 * Returns why `text` is not a valid token, as a sentence fragment, or null if it is valid. An API token must be usable
 * in an HTTP header.
 */
export function tokenProblem(kind: 'api' | 'join', text: string): string | null {
  if (text.length < MIN_CHARACTERS)
    return `${text.length} characters: a token needs at least ${MIN_CHARACTERS}`;
  if (kind === 'api' && !/^[\x21-\x7e]+$/.test(text))
    return 'white space or special characters: an API token is one word of printable ASCII characters';
  return null;
}

export const TokenId = Type.String({
  pattern: '^[0-9a-f]{16}$',
  description: 'Token id. It is derived from the token and is not secret.',
  'x-expected': 'a token id: 16 lower-case hexadecimal digits',
  examples: ['3f1c9a52d0e84b6f'],
});
export type TokenId = Value<typeof TokenId>;

/** A `voter` gets a vote when the cluster needs another voter. A `worker` never does. */
export const MemberRole = oneOf(['voter', 'worker'], {
  description: 'voter: can vote and become master. worker: executes runs and never votes.',
});
export type MemberRole = Value<typeof MemberRole>;

/** Each scope includes those before it, except that `read` lacks `invoke`. */
export const SCOPES = ['invoke', 'read', 'submit', 'deploy', 'operate', 'admin'] as const;
export const Scope = oneOf(SCOPES, {
  description:
    'Token permissions: invoke (only call functions); read; submit (upload, benchmark, run, cancel, schedule); deploy (keep secrets in a new version); operate (models, nodes, deleting tasks, webhooks, triggers); admin (members, tenants, tokens, the audit log). From submit on, each scope includes those before it.',
});
export type Scope = Value<typeof Scope>;

const KEY_BYTES = 32;
/** A display name for the caller. */
export const Actor = name(255, { description: 'The caller that performed the action.' });

const common = {
  id: TokenId,
  name: name(64, { description: 'Display name of the token.' }),
  createdAtMs: moment(),
  createdBy: Actor,
  /** Null if the token never expires. */
  expiresAtMs: nullable(moment()),
  revokedAtMs: nullable(moment()),
};

export const JoinToken = Type.Object({
  ...common,
  /**
   * The Ed25519 public key that verifies the holder's signature. The key is derived from the token, and does not
   * reveal the token.
   */
  key: bytes(KEY_BYTES, KEY_BYTES),
  role: MemberRole,
  /** The number of nodes that the token can admit. Null: unlimited. */
  uses: nullable(whole({ minimum: 1 })),
  used: whole(),
});
export type JoinToken = Value<typeof JoinToken>;

/** What the cluster stores of a token's AWS credentials. See proof/access-keys.ts. */
const AccessKeyVerifier = Type.Object({
  sha256: Sha256,
  salt: Sha256,
  /**
   * Whether the access key may use Lambda's management API. If absent, the key can only invoke functions, whatever the
   * token's scope, because earlier releases issued keys as invoke-only.
   */
  manages: Type.Optional(Type.Literal(true)),
});
export type AccessKeyVerifier = Value<typeof AccessKeyVerifier>;

export const ApiToken = Type.Object({
  ...common,
  sha256: Sha256,
  scope: Scope,
  /** The tenant that the token is bound to. If absent, the token is valid for all tenants. */
  tenant: Type.Optional(TenantName),
  /** With the scope `invoke`: the only functions that the token may call. */
  calls: Type.Optional(Callees),
  accessKey: Type.Optional(AccessKeyVerifier),
  /** The cluster was restored or recovered, and may have lost its revocation. Needs the feature `unconfirmedTokens`. */
  isUnconfirmed: Type.Optional(Type.Literal(true)),
});
export type ApiToken = Value<typeof ApiToken>;

/** Only an `active` token is accepted. */
export const TOKEN_STATES = ['active', 'used_up', 'expired', 'revoked', 'unconfirmed'] as const;
export type TokenState = (typeof TOKEN_STATES)[number];

/** The length limit of an audit subject, in characters. */
export const MAX_SUBJECT = 512;

/** An action with the scope `operate` or `admin`. The entry is committed before the action is executed. */
export const AuditEntry = Type.Object({
  atMs: moment(),
  who: Actor,
  /** Null if the caller had no token: a trusted local user, or the node itself. */
  tokenId: nullable(TokenId),
  node: name(128, { description: 'Peer id of the node that received the request.' }),
  clientAddress: Type.Optional(
    name(45, {
      description: "The client's IP address. Older releases record it only behind a trusted proxy.",
    }),
  ),
  action: name(128, { description: 'The action, such as `DELETE /cluster/workers/:id`.' }),
  subject: name(MAX_SUBJECT, { description: 'The target of the action.' }),
  tenant: Type.Optional({ ...TenantName, description: "The tenant that the caller's token is bound to." }),
});
export type AuditEntry = Value<typeof AuditEntry>;
