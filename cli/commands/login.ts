import { resolve } from 'node:path';
import type { Command } from 'commander';
import { ApiClient } from '../api-client.ts';
import { caFileOption, durationMs, QUERY_TIMEOUT } from '../api-command.ts';
import { checkToken, readToken, requireSafeLink } from '../api-token.ts';
import { askHidden } from '../confirm.ts';
import { CliError, EXIT } from '../exit-codes.ts';
import { note, show } from '../output.ts';
import { readStandardInput } from '../secrets.ts';
import { deleteLogin, loginFile, storeLogin } from '../stored-login.ts';
import { wrap } from '../table.ts';

const MORE = `
The token is read from a hidden prompt, standard input or --api-token-file.
If the cluster accepts it, both are stored in fsched/login.json under
$XDG_CONFIG_HOME or ~/.config. Commands use the login unless --api or
FSCHED_API is set.

Example:
  echo "$TOKEN" | fsched login https://api.example.com`;

/** These variables take precedence over the stored login. */
const OVERRIDES = ['FSCHED_API', 'FSCHED_API_TOKEN', 'FSCHED_API_TOKEN_FILE'];

interface LoginFlags {
  readonly apiTokenFile?: string;
  readonly caFile?: string;
  readonly json?: boolean;
}

export function registerLogin(program: Command): void {
  program
    .command('login <url>')
    .description("store a cluster's URL and an API token for later commands")
    .option('--api-token-file <file>', 'file with the API token (default: standard input)')
    .addOption(caFileOption())
    .option('--json', 'print the API response as JSON')
    .addHelpText('after', MORE)
    .action(login);
}

export function registerLogout(program: Command): void {
  program
    .command('logout')
    .description('delete the stored login; its token remains valid')
    .option('--json', 'print the result as JSON')
    .action(async (flags: Pick<LoginFlags, 'json'>) => {
      const deleted = await deleteLogin(process.env);
      show(flags, { deleted }, () => [deleted ? 'logged out' : 'no login is stored']);
    });
}

async function login(url: string, flags: LoginFlags): Promise<void> {
  checkUrl(url);
  const caFile = flags.caFile ? resolve(flags.caFile) : null;
  // The client is created first, so that an invalid CA file is reported before the prompt.
  const client = new ApiClient({
    api: url,
    token: async (): Promise<string> => token,
    caFile,
    tenant: null,
    traceparent: null,
    timeoutMs: durationMs('--timeout', QUERY_TIMEOUT),
  });
  const token = await readGivenToken(flags);
  const caller = await client.get('/whoami');
  if (typeof caller?.scope !== 'string')
    throw new CliError(EXIT.UNREACHABLE, `the server at ${client.url} is not an fsched node; check the URL`);
  await storeLogin({ api: client.url, token, ...(caFile !== null && { caFile }) }, process.env);
  const tenant = caller.tenant ? `tenant ${caller.tenant}` : 'all tenants';
  show(flags, caller, () => [
    ...wrap(`logged in to ${client.url} as ${caller.who} (scope ${caller.scope}, ${tenant})`),
    `stored in ${loginFile(process.env)}`,
  ]);
  for (const name of OVERRIDES)
    if (process.env[name]) note(`warning: ${name} takes precedence over the login; unset it`);
}

function checkUrl(text: string): void {
  const url = URL.parse(text);
  // Do not echo the argument, because the user may have typed the token itself.
  if (url === null || !/^https?:\/\//i.test(text) || url.username !== '' || url.password !== '')
    throw new CliError(EXIT.USAGE, 'expected a URL without credentials, such as https://api.example.com');
  requireSafeLink(url, process.env);
}

async function readGivenToken({ apiTokenFile: file = '-' }: LoginFlags): Promise<string> {
  if (file !== '-' && file !== '/dev/stdin') return readToken('--api-token-file', file);
  const input = process.stdin.isTTY ? askHidden('API token: ') : readInput();
  const token = (await input).trim();
  if (token === '')
    throw new CliError(EXIT.USAGE, 'no token was given; an admin creates one with "fsched token create"');
  return checkToken('standard input', token);
}

const readInput = (): Promise<string> =>
  readStandardInput().then(String, (cause: unknown) => {
    throw CliError.because(EXIT.USAGE, 'cannot read the token from standard input', cause);
  });
