import { readFile } from 'node:fs/promises';
import { buffer } from 'node:stream/consumers';
import type { Command } from 'commander';
import type { RouteSet, RouteSetRequest } from '../../client/index.ts';
import { describeAccess, describeAuthorizer } from '../../node/api/ui/shared/routes.ts';
import { readJson } from '../../protocols/input/text.ts';
import { type ApiFlags, makeClient, withApiOptions, withStaleOption } from '../api-command.ts';
import { needlessYes } from '../confirm.ts';
import { CliError, EXIT } from '../exit-codes.ts';
import { note, show } from '../output.ts';
import { type Column, formatTable, wrap } from '../table.ts';

const MORE = `
The file is JSON, and replaces all routes of the host name. A route needs a
token unless its "access" is "public", and has "payload" "2.0" or "1.0".

Example:
  echo '{"routes": [{"method": "GET", "path": "/items/{id}",
    "function_name": "get-item", "access": "public"}]}' > routes.json
  fsched routes set shop routes.json`;

export function registerRoutes(program: Command): void {
  const routes = withStaleOption(withApiOptions(program.command('routes')))
    .description('route HTTP methods and paths to functions: list, set, delete')
    .action((flags: ApiFlags) => list(undefined, flags));
  withStaleOption(withApiOptions(routes.command('list [name]')))
    .description('list the routes of all host names, or of one')
    .action(list);
  withApiOptions(routes.command('set <name> <file>'))
    .description('serve the routes in a file (-: standard input) at a host name')
    .addHelpText('after', MORE)
    .action(set);
  withApiOptions(routes.command('delete <name>'))
    .description('delete the routes of a host name; its functions remain')
    .addOption(needlessYes())
    .action(remove);
}

const COLUMNS: readonly Column<RouteSet['routes'][number]>[] = [
  { title: 'METHOD', value: ({ method }) => method },
  { title: 'PATH', value: ({ path }) => path, cut: 'end' },
  { title: 'FUNCTION', value: (route) => route.function_name, cut: 'end' },
  { title: 'PAYLOAD', value: ({ payload }) => payload },
  { title: 'ACCESS', value: describeAccess, cut: 'end' },
];

const describe = ({ name, tenant, url, routes, cors, authorizers = [] }: RouteSet): readonly string[] => [
  ...wrap(
    `${tenant === 'default' ? name : `${name} of tenant ${tenant}`}: ${url ?? 'served only by nodes started with --function-urls'}`,
  ),
  ...(cors ? wrap(`CORS origins: ${cors.allow_origins?.join(', ') || 'none'}`) : []),
  ...authorizers.flatMap((each) => wrap(`Authorizer ${each.name}: ${describeAuthorizer(each)}`)),
  ...formatTable(routes, COLUMNS),
];

async function list(name: string | undefined, flags: ApiFlags): Promise<void> {
  const client = makeClient(flags);
  if (name !== undefined)
    return show(flags, await client.get('/routes/{name}', { path: { name } }), describe);
  show(flags, await client.get('/routes'), ({ route_sets: sets }) =>
    sets.length === 0
      ? ['no routes; deploy a project, or run: fsched routes set NAME FILE']
      : sets.flatMap((each) => ['', ...describe(each)]).slice(1),
  );
}

async function set(name: string, file: string, flags: ApiFlags): Promise<void> {
  const bytes = await (file === '-' ? buffer(process.stdin) : readFile(file)).catch((cause: unknown) => {
    throw CliError.because(EXIT.USAGE, `${file} cannot be read`, cause);
  });
  const json = readJson(bytes);
  if (!json.ok) throw new CliError(EXIT.USAGE, `${file} ${json.error}`);
  // The node validates the content. The fields that `list --json` adds are dropped, so that its output can be edited
  // and passed back in.
  const {
    name: _name,
    tenant: _tenant,
    url: _url,
    updated_at: _at,
    warnings: _warnings,
    ...rest
  } = Object(json.value.value);
  const body = (Array.isArray(json.value.value) ? { routes: json.value.value } : rest) as RouteSetRequest;
  const stored = await makeClient(flags).put('/routes/{name}', { path: { name }, body });
  for (const warning of stored.warnings ?? []) note(`warning: ${warning}`);
  show(flags, stored, describe);
}

async function remove(name: string, flags: ApiFlags): Promise<void> {
  const client = makeClient(flags);
  show(flags, await client.delete('/routes/{name}', { path: { name } }), () => [
    `the routes of ${name} were deleted`,
  ]);
}
