/** Tokens and the audit trail as JSON. */
import Type, { type Static } from 'typebox';
import { Callees } from '../../../../protocols/schema/callers.ts';
import { name, nullable } from '../../../../protocols/schema/fields.ts';
import { TenantName } from '../../../../protocols/schema/tenant.ts';
import {
  ApiToken,
  AuditEntry,
  JoinToken,
  MemberRole,
  Scope,
  TOKEN_STATES,
  TokenId,
} from '../../../../protocols/schema/token.ts';
import type { IssuedToken, TokenView } from '../../../master/access/token-service.ts';
import { jsonOf, jsonProperties, toJson } from '../json.ts';
import { documented, flag, named, TIMESTAMP_PATTERN, text } from './fields.ts';
import { PageQuery, pageOf, pageProperties } from './pages.ts';

const MINUTE = 60;
const DAY = 86_400;
const TEN_YEARS = 3_650 * DAY;

/** The default lifetime of a token, in seconds. */
export const DEFAULT_TTL = { api: 90 * DAY, join: DAY } as const;

const { id, scope, createdAtMs, createdBy, expiresAtMs, revokedAtMs } = ApiToken.properties;
const { role, uses, used } = JoinToken.properties;
const Kind = Type.Enum(['api', 'join'], {
  description: 'Token kind. api: authenticates API requests. join: admits nodes to the cluster.',
});

export const TokenBody = documented('TokenRequest', {
  properties: {
    kind: Kind,
    name: Type.Optional(name(64, { description: 'Display name of the token.' })),
    scope: Type.Optional({ ...Scope, description: 'Permissions of an API token. Default: submit.' }),
    tenant: Type.Optional({
      ...TenantName,
      description: 'The tenant that an API token is restricted to. Default: all tenants.',
    }),
    calls: Type.Optional({
      ...Callees,
      minItems: 1,
      description: 'With the scope invoke: the only functions that the token may call. Default: all.',
    }),
    aws: Type.Optional(
      flag(
        'For an API token: also issue an access key for AWS Lambda clients. With the scope operate or admin, the key can also manage functions.',
      ),
    ),
    role: Type.Optional({
      ...MemberRole,
      description: 'Role of nodes that use a join token. Default: voter.',
    }),
    uses: Type.Optional(
      nullable(
        Type.Integer({
          minimum: 1,
          maximum: 1_000_000,
          description: 'Number of nodes that a join token admits; null for unlimited. Default: 1.',
        }),
      ),
    ),
    ttl_seconds: Type.Optional(
      nullable(
        Type.Integer({
          minimum: MINUTE,
          maximum: TEN_YEARS,
          description: `Token lifetime; null for no expiry. Default: ${DEFAULT_TTL.api} (90 days) for API tokens, ${DEFAULT_TTL.join} (one day) for join tokens.`,
        }),
      ),
    ),
  },
  examples: [{ kind: 'api', name: 'ci', scope: 'submit', ttl_seconds: 2_592_000 }],
});

export const TokenParams = Type.Object({ id: TokenId });

const Token = named('Token', {
  ...jsonProperties({ id }),
  kind: Kind,
  name: Type.String(),
  state: Type.Enum([...TOKEN_STATES]),
  scope: nullable(jsonOf(scope)),
  tenant: nullable(TenantName),
  calls: Type.Optional(Callees),
  role: nullable(jsonOf(role)),
  uses: jsonOf(uses),
  used: nullable(jsonOf(used)),
  aws_access: Type.Optional(
    Type.Enum(['invoke', 'manage'], {
      description: "Whether the token's access key is limited to invoking. Absent if it has no access key.",
    }),
  ),
  ...jsonProperties({ createdAtMs, createdBy, expiresAtMs, revokedAtMs }),
});
export type TokenJson = Static<typeof Token>;

const Made = named('NewToken', {
  ...Token.properties,
  token: text("The token's secret value. It is returned only once and cannot be recovered."),
  aws_access_key_id: Type.Optional(text('Present if the token was created with `aws`.')),
  aws_secret_access_key: Type.Optional(text('The secret of the access key. Shown only once.')),
});
export type MadeTokenJson = Static<typeof Made>;

const example: TokenJson = {
  id: '3f1c9a52d0e84b6f',
  kind: 'api',
  name: 'ci',
  state: 'active',
  scope: 'submit',
  tenant: null,
  role: null,
  uses: null,
  used: null,
  created_at: '2025-01-31T12:00:00.000Z',
  created_by: 'root',
  expires_at: '2025-05-01T12:00:00.000Z',
  revoked_at: null,
};

export const TokenAnswer = {
  ...Token,
  description: 'The token, without its secret value.',
  examples: [example],
};
export const MadeAnswer = {
  ...Made,
  description: 'The new token. Its secret value is returned only once.',
  examples: [{ ...example, token: `fsa_${'0'.repeat(64)}` }],
};
export const TokenList = documented('TokenList', {
  description: 'Tokens, newest first, without their secret values.',
  properties: { tokens: Type.Array(Token) },
  examples: [{ tokens: [example] }],
});

export function presentToken(known: TokenView): TokenJson {
  const { id, name, createdAtMs, createdBy, expiresAtMs, revokedAtMs } = known.token;
  const { role, uses, used } = known.kind === 'join' ? known.token : { role: null, uses: null, used: null };
  const accessKey = known.kind === 'api' ? known.token.accessKey : undefined;
  return {
    id,
    kind: known.kind,
    name,
    state: known.state,
    scope: known.kind === 'api' ? known.token.scope : null,
    tenant: (known.kind === 'api' && known.token.tenant) || null,
    ...(known.kind === 'api' && known.token.calls && { calls: [...known.token.calls] }),
    role,
    uses,
    used,
    ...(accessKey && { aws_access: accessKey.manages ? 'manage' : 'invoke' }),
    ...toJson({ createdAtMs, createdBy, expiresAtMs, revokedAtMs }),
  };
}

export const presentMade = (made: IssuedToken): MadeTokenJson => ({
  ...presentToken(made),
  token: made.text,
  ...(made.accessKey && {
    aws_access_key_id: made.accessKey.id,
    aws_secret_access_key: made.accessKey.secret,
  }),
});

export const AuditQuery = Type.Object({
  ...PageQuery,
  since: Type.Optional(
    Type.String({
      pattern: TIMESTAMP_PATTERN,
      format: 'date-time',
      'x-expected': 'a time such as 2025-01-31T12:00:00Z',
    }),
  ),
});

export const AuditTrail = documented('AuditTrail', {
  description: 'Audit log entries, newest first.',
  properties: { entries: Type.Array(jsonOf(AuditEntry)), ...pageProperties },
  examples: [
    {
      entries: [
        {
          at: '2025-01-31T12:00:00.000Z',
          who: 'root',
          token_id: null,
          node: '12D3KooWExample',
          action: 'DELETE /cluster/workers/:id',
          subject: '12D3KooWOther',
        },
      ],
      total: 1,
      next: null,
    },
  ],
});
export type AuditJson = Static<typeof AuditTrail>;

/** @param entries newest first */
export function presentAudit(entries: readonly AuditEntry[], query: Static<typeof AuditQuery>): AuditJson {
  const { items, ...page } = pageOf(numbered(entries), query, ({ cursor }) => cursor);
  return { entries: items.map(({ entry }) => toJson(entry)), ...page };
}

/**
 * Adds a cursor to each audit entry. Entries have no id, so entries with the same timestamp are numbered from the
 * oldest, which keeps the numbers stable.
 */
function numbered(entries: readonly AuditEntry[]) {
  const counts = new Map<number, number>();
  return entries
    .toReversed()
    .map((entry) => {
      const count = (counts.get(entry.atMs) ?? 0) + 1;
      counts.set(entry.atMs, count);
      return { entry, cursor: { id: String(count), createdAtMs: entry.atMs } };
    })
    .reverse();
}
