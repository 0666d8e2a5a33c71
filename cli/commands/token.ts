import { type Command, Option } from 'commander';
import type { NewToken, Token, TokenRequest } from '../../client/index.ts';
import { parseDuration } from '../../node/daemon/config/values.ts';
import { readNumber } from '../../protocols/input/number.ts';
import { parseCallees } from '../../protocols/schema/callers.ts';
import { isWithin } from '../../protocols/schema/tenant.ts';
import { MemberRole, SCOPES } from '../../protocols/schema/token.ts';
import {
  type ApiFlags,
  collect,
  flagOf,
  makeClient,
  refuseTenant,
  warnIfAmbiguous,
  wholeNumber,
  withApiOptions,
} from '../api-command.ts';
import { CliError, EXIT } from '../exit-codes.ts';
import { formatMoment } from '../format.ts';
import { notFound, pickById, type WantedId } from '../ids.ts';
import { note, show } from '../output.ts';
import { withCreatedStage } from '../stages.ts';
import { type Column, formatTable } from '../table.ts';

const MORE = `
API requests need a token, except local requests from root and, if runs are
isolated from it, the node's user. fsched uses the first of --api-token-file,
FSCHED_API_TOKEN, FSCHED_API_TOKEN_FILE, the token of "fsched login" and, for a
local node, the token in its data directory (FSCHED_DATA_DIR).

Examples:
  fsched token create --name ci --scope deploy --of default --ttl 90d
  fsched token create --scope invoke --calls billing --of acme
  fsched token create --join --role worker --uses 3`;

export const roleOption = (): Option =>
  new Option('--role <role>', 'role of joining nodes; "worker" never votes (default: voter)').choices(
    MemberRole.enum,
  );

export function registerToken(program: Command): void {
  const token = withApiOptions(program.command('token'))
    .description('manage API tokens and join tokens')
    .addHelpText('after', MORE)
    .action(list);
  withApiOptions(token.command('create'))
    .description('create a token and print it; it is shown only once')
    .option('--join', 'create a join token (default: an API token)')
    .option('--aws', 'print credentials for AWS Lambda clients')
    .option('--name <name>', 'display name of the token')
    .addOption(new Option('--scope <scope>', 'permissions of the token (default: submit)').choices(SCOPES))
    .addOption(roleOption())
    .option(
      '--of <tenant>',
      'restrict the token to this tenant (default: that of --tenant, or else all tenants)',
    )
    .option(
      '--calls <functions>',
      'with the scope invoke, allow only these, such as billing,mail@live',
      collect,
    )
    .option('--uses <n>', 'number of nodes that can join, or unlimited (default: 1)')
    .option('--ttl <time>', 'token lifetime, such as 24h or 90d, or never')
    .action(create);
  withApiOptions(token.command('list'))
    .description('list tokens, newest first, without their secrets')
    .action(list);
  withApiOptions(token.command('revoke <id>')).description('revoke a token').action(revoke);
  withApiOptions(token.command('rotate <id>'))
    .description('replace a token with a new one that has the same properties')
    .action(rotate);
  withApiOptions(token.command('confirm <id...>'))
    .description('accept tokens again after a restore or recovery')
    .action(confirmTokens);
}

interface CreateFlags extends ApiFlags {
  readonly join?: true;
  readonly aws?: true;
  readonly name?: string;
  readonly scope?: TokenRequest['scope'];
  readonly of?: string;
  readonly calls?: readonly string[];
  readonly role?: TokenRequest['role'];
  readonly uses?: string;
  readonly ttl?: string;
}

async function create(flags: CreateFlags, command: Command): Promise<void> {
  const { join, aws, name, scope, of, calls, role, uses, ttl } = flags;
  const foreign = join
    ? { '--scope': scope, '--of': of, '--calls': calls, '--aws': aws }
    : { '--role': role, '--uses': uses };
  for (const [flag, value] of Object.entries(foreign)) {
    if (value === undefined) continue;
    const advice = join ? 'omit it, or omit --join' : 'add --join';
    throw new CliError(EXIT.USAGE, `${flag} does not apply to this kind of token: ${advice}`);
  }
  if (join) refuseTenant(command);
  const client = makeClient(await withCreatedStage(flags));
  const selected = join ? null : client.tenant;
  if (of !== undefined && selected !== null && !isWithin(of, selected))
    throw new CliError(
      EXIT.USAGE,
      `--of ${of} is outside the tenant ${selected}, which --tenant, FSCHED_TENANT or clusters.json selects: use --tenant ${of}`,
    );
  const callees = calls && parseCallees(calls);
  if (callees?.ok === false) throw new CliError(EXIT.USAGE, `--calls: ${callees.error}`);
  const body: TokenRequest = {
    kind: join ? 'join' : 'api',
    name,
    scope: scope ?? (callees && 'invoke'),
    calls: callees?.value,
    tenant: of ?? selected ?? undefined,
    aws,
    role,
    uses: uses === 'unlimited' ? null : flagOf('--uses', uses, wholeNumber),
    ttl_seconds: ttl === 'never' ? null : ttl === undefined ? undefined : secondsOf(ttl),
  };
  reveal(flags, await client.post('/tokens', { body }));
}

/** Parses `--ttl`, which must have a unit. */
export function secondsOf(ttl: string): number {
  const usage = (why: string) => new CliError(EXIT.USAGE, `--ttl: ${why}`);
  if (readNumber(ttl).ok) throw usage(`missing unit: use ${ttl}h or ${ttl}d, or never`);
  const parsed = parseDuration(60_000, 3_650 * 86_400_000)(ttl);
  if (!parsed.ok)
    throw usage(
      `expected a duration from 1m to 3650d such as 24h or 90d, or never, not ${JSON.stringify(ttl)}`,
    );
  warnIfAmbiguous('--ttl', 'TIME', ttl, parsed.value);
  return Math.round(parsed.value / 1000);
}

/** Prints only the token on standard output, so that `$(fsched token create)` works. */
function reveal(flags: ApiFlags, made: NewToken): void {
  show(flags, made, ({ token, aws_access_key_id: id, aws_secret_access_key: secret }) =>
    id === undefined ? [token] : [`AWS_ACCESS_KEY_ID=${id}`, `AWS_SECRET_ACCESS_KEY=${secret}`],
  );
  if (flags.json) return;
  const until = made.expires_at === null ? 'until it is revoked' : `until ${formatMoment(made.expires_at)}`;
  note(`token ${made.id} for ${purposeOf(made)}, valid ${until}; it is shown only once`);
  if (made.aws_access === 'manage')
    note('its access key can invoke and manage functions, and read their variables');
  if (made.aws_access === 'invoke') note('its access key cannot manage functions');
}

const purposeOf = ({ kind, scope, tenant, calls, role, uses }: Token): string => {
  if (kind === 'api')
    return `${calls ? `calls of ${calls.join(', ')}` : `the API with the scope ${scope}`}${tenant === null ? '' : `, restricted to tenant ${tenant}`}`;
  return `${uses === null ? 'any number of nodes' : uses === 1 ? 'one node' : `${uses} nodes`} as ${role}`;
};

const COLUMNS: readonly Column<Token>[] = [
  { title: 'TOKEN', value: (token) => token.id },
  { title: 'KIND', value: (token) => token.kind },
  {
    title: 'FOR',
    value: ({ scope, tenant, calls, role }) =>
      [scope ?? role, calls?.join(','), tenant && `of ${tenant}`].filter(Boolean).join(' '),
  },
  { title: 'NAME', value: (token) => token.name, cut: 'end' },
  {
    title: 'USED',
    value: ({ used, uses }) => (used === null ? '' : `${used}/${uses ?? '∞'}`),
    align: 'right',
  },
  { title: 'STATE', value: (token) => token.state },
  {
    title: 'EXPIRES',
    value: ({ expires_at: at }) => (at === null ? 'never' : formatMoment(at)),
  },
];

const fetchTokens = (flags: ApiFlags) => makeClient(flags).get('/tokens');

async function list(flags: ApiFlags): Promise<void> {
  show(flags, await fetchTokens(flags), ({ tokens }) =>
    tokens.length === 0 ? ['no tokens: "fsched token create" creates one'] : formatTable(tokens, COLUMNS),
  );
}

async function revoke(wanted: string, flags: ApiFlags): Promise<void> {
  const { id } = await find(wanted, flags);
  const token = await makeClient(flags).delete('/tokens/{id}', { path: { id } });
  show(flags, token, ({ name }) => [`token ${id} (${name}) is revoked`]);
}

async function rotate(wanted: string, flags: ApiFlags): Promise<void> {
  const { id } = await find(wanted, flags);
  reveal(flags, await makeClient(flags).post('/tokens/{id}/rotate', { path: { id } }));
}

async function confirmTokens(wanted: readonly string[], flags: ApiFlags): Promise<void> {
  const found = await Array.fromAsync(wanted, (text) => find(text, flags));
  const client = makeClient(flags);
  const tokens = await Array.fromAsync(found, ({ id }) =>
    client.post('/tokens/{id}/confirm', { path: { id } }),
  );
  show(flags, { tokens }, () => tokens.map(({ id, name }) => `token ${id} (${name}) is valid`));
}

async function find(text: string, flags: ApiFlags): Promise<Token> {
  // Reject a token's secret locally, so that it is never sent as an id.
  if (/^fs[aj]_/.test(text))
    throw new CliError(
      EXIT.USAGE,
      'ID: expected the token\'s id, not its secret; "fsched token list" lists them',
    );
  const { tokens } = await fetchTokens(flags);
  const wanted: WantedId = { kind: 'token', text, purpose: 'change' };
  const token = pickById(wanted, tokens, ({ id }) => id);
  if (token === null) throw notFound(wanted, '"fsched token list" lists them');
  return token;
}
