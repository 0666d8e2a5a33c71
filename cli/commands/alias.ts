import { type Command, Option } from 'commander';
import type { Alias, AliasRequest } from '../../client/index.ts';
import { describeSplit } from '../../node/api/ui/shared/alias-text.ts';
import { type AliasPath, parseCanary, parseReference, parseTarget } from '../alias-arguments.ts';
import type { ApiClient } from '../api-client.ts';
import { type ApiFlags, makeClient, withApiOptions, withStaleOption } from '../api-command.ts';
import { needlessYes } from '../confirm.ts';
import { CliError, EXIT } from '../exit-codes.ts';
import { formatAge } from '../format.ts';
import { note, show } from '../output.ts';
import { type Column, formatPairs, formatTable, withTenantColumn } from '../table.ts';

const MORE = `
VERSION is a number, or "latest" to follow every deploy. A new alias without one
points to the version that is newest now. Giving a VERSION ends a canary, unless
--canary is given too.

Examples:
  fsched alias set checkout@live 3
  fsched alias set checkout@live --canary 4=10%
  fsched stats checkout@live
  fsched alias promote checkout@live`;

const URL_ENDPOINT = '/functions/{name}/aliases/{alias}';

interface ChangeFlags extends ApiFlags {
  readonly ifRevision?: string;
}

interface SetFlags extends ChangeFlags {
  readonly canary?: string | false;
  readonly description?: string;
  readonly url?: 'token' | 'public' | 'none' | 'inherit';
}

export function registerAlias(program: Command): void {
  const alias = withStaleOption(withApiOptions(program.command('alias')))
    .description('name versions and split traffic: set, promote, list, show, remove')
    .action((flags: ApiFlags) => list(undefined, flags));
  const changing = (usage: string): Command =>
    withApiOptions(alias.command(usage))
      .option('--if-revision <id>', 'fail unless the alias has this revision')
      .addOption(needlessYes());
  changing('set <function@alias> [version]')
    .description('create, move or change an alias')
    .option('--canary <version=percent>', 'send a share of the traffic to a second version, such as 4=10%')
    .option('--no-canary', 'send all traffic to the main version')
    .option('--description <text>', 'free text')
    .addOption(
      new Option('--url <access>', "access to the alias's URL (default: inherit its version's)").choices([
        'token',
        'public',
        'none',
        'inherit',
      ]),
    )
    .addHelpText('after', MORE)
    .action((reference: string, version: string | undefined, flags: SetFlags) =>
      set(parseReference(reference), version, flags),
    );
  changing('promote <function@alias>')
    .description('make the canary the main version')
    .action((reference: string, flags: ChangeFlags) => promote(parseReference(reference), flags));
  withStaleOption(withApiOptions(alias.command('list [function]')))
    .description('list aliases')
    .action(list);
  withStaleOption(withApiOptions(alias.command('show <function@alias>')))
    .description('show an alias')
    .action((reference: string, flags: ApiFlags) => showOne(parseReference(reference), flags));
  changing('remove <function@alias>')
    .description('delete an alias; its versions remain')
    .action((reference: string, flags: ChangeFlags) => remove(parseReference(reference), flags));
}

const announce = (alias: Alias): readonly string[] => [
  `${alias.reference} points to ${describeSplit(alias)}`,
  ...(alias.address === null ? [] : [alias.address]),
];

async function set(path: AliasPath, version: string | undefined, flags: SetFlags): Promise<void> {
  const { canary, description, url } = flags;
  const body: AliasRequest = {
    version: version === undefined ? undefined : parseTarget(version),
    canary: canary === undefined ? undefined : canary === false ? null : parseCanary(canary),
    description,
    url: url === 'inherit' ? null : url,
    if_revision: flags.ifRevision,
  };
  const client = makeClient(flags);
  const start = version === undefined && (await startOfNew(client, path, body));
  await change(client, path, { ...body, ...start }, flags);
}

async function change(
  client: ApiClient,
  path: AliasPath,
  body: AliasRequest,
  flags: ChangeFlags,
): Promise<void> {
  show(flags, await client.put(URL_ENDPOINT, { path, body }), announce);
}

/**
 * Returns the request fields that point a new alias at the newest version. An existing alias moves only if the user
 * gives a version.
 */
async function startOfNew(client: ApiClient, path: AliasPath, body: AliasRequest): Promise<AliasRequest> {
  const { aliases } = await client.get('/aliases', { query: { function_name: path.name } });
  const existing = aliases.find(({ name }) => name === path.alias);
  if (existing && [body.canary, body.description, body.url].every((value) => value === undefined))
    throw new CliError(
      EXIT.USAGE,
      `${existing.reference} already points to ${describeSplit(existing)}: give a VERSION to move it`,
    );
  if (existing || body.if_revision !== undefined) return {};
  const { version } = await client.get('/functions/{name}', { path: { name: path.name } });
  return { version, if_revision: null };
}

async function promote(path: AliasPath, flags: ChangeFlags): Promise<void> {
  const client = makeClient(flags);
  const { reference, canary, revision } = await client.get(URL_ENDPOINT, { path });
  if (canary === null)
    throw new CliError(
      EXIT.REFUSED,
      `${reference} has no canary: move it with "fsched alias set ${reference} VERSION"`,
    );
  const body = { version: canary.version, if_revision: flags.ifRevision ?? revision };
  await change(client, path, body, flags);
}

const COLUMNS: readonly Column<Alias>[] = [
  { title: 'ALIAS', value: ({ reference }) => reference, cut: 'middle' },
  { title: 'POINTS TO', value: describeSplit },
  { title: 'URL', value: ({ url }) => url ?? 'inherit' },
  { title: 'UPDATED', value: ({ updated_at: at }) => formatAge(Date.now() - Date.parse(at)) },
];

async function list(name: string | undefined, flags: ApiFlags): Promise<void> {
  show(flags, await makeClient(flags).get('/aliases', { query: { function_name: name } }), ({ aliases }) =>
    aliases.length === 0
      ? ['no aliases; create one: fsched alias set FUNCTION@ALIAS VERSION']
      : formatTable(aliases, withTenantColumn(aliases, COLUMNS)),
  );
}

async function showOne(path: AliasPath, flags: ApiFlags): Promise<void> {
  show(flags, await makeClient(flags).get(URL_ENDPOINT, { path }), (alias) =>
    formatPairs([
      ['alias', alias.reference],
      ['points to', describeSplit(alias)],
      ['url access', alias.url ?? `inherited from version ${alias.version}`],
      ...(alias.address === null ? [] : [['url', alias.address] as const]),
      ...(alias.description === '' ? [] : [['description', alias.description] as const]),
      ['revision', alias.revision],
      ['updated', alias.updated_at],
    ]),
  );
}

async function remove(path: AliasPath, flags: ChangeFlags): Promise<void> {
  const query = { if_revision: flags.ifRevision };
  const client = makeClient(flags);
  const removed = await client.delete(URL_ENDPOINT, { path, query });
  show(flags, removed, ({ reference }) => [`alias ${reference} was removed`]);
  for (const warning of removed.warnings ?? []) note(`warning: ${warning}`);
}
