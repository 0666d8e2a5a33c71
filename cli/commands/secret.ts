import type { Command } from 'commander';
import type { SecretList } from '../../client/index.ts';
import { type ApiFlags, makeClient, withApiOptions, withStaleOption } from '../api-command.ts';
import { formatAge } from '../format.ts';
import { show } from '../output.ts';
import { readSecretsFile, readStoredSecrets } from '../secrets.ts';
import { withCreatedStage } from '../stages.ts';
import { type Column, formatTable, wrap } from '../table.ts';

const MORE = `
A function gets the secrets that it names with --use-secret or "use_secrets", as
variables. A new value restarts those functions.

Examples:
  fsched secret set DATABASE_URL            asks, or reads standard input
  fsched secret set TLS_KEY=key.pem --stage staging
  fsched secret import .env.preview --stage preview`;

export function registerSecret(program: Command): void {
  const secret = withStaleOption(withApiOptions(program.command('secret')))
    .description('secrets of a tenant or stage: list, set, import, delete')
    .addHelpText('after', MORE)
    .action(list);
  withStaleOption(withApiOptions(secret.command('list')))
    .description('list the names of the secrets, and who uses them')
    .action(list);
  withApiOptions(secret.command('set <name[=file]...>'))
    .description('store or rotate secrets, from files or standard input')
    .action(async (given: string[], flags: ApiFlags) => store(await readStoredSecrets(given), flags));
  withApiOptions(secret.command('import <file>'))
    .description('store or rotate the secrets in a .env file; -: standard input')
    .action(async (file: string, flags: ApiFlags) => store(await readSecretsFile(file), flags));
  withApiOptions(secret.command('delete <name...>'))
    .description('delete secrets that no function uses')
    .action(remove);
}

const COLUMNS: readonly Column<SecretList['secrets'][number]>[] = [
  { title: 'SECRET', value: ({ name }) => name, cut: 'end' },
  { title: 'SET', value: ({ updated_at: at }) => formatAge(Date.now() - Date.parse(at)) },
  { title: 'BY', value: ({ updated_by: by }) => by, cut: 'end' },
  { title: 'USED BY', value: ({ used_by: users }) => users.join(', ') || '-', cut: 'end' },
];

async function list(flags: ApiFlags): Promise<void> {
  show(flags, await makeClient(flags).get('/secrets'), ({ tenant, secrets }) =>
    secrets.length === 0
      ? wrap(`${tenant} has no secrets; "fsched secret set NAME" stores one`)
      : formatTable(secrets, COLUMNS),
  );
}

async function store(secrets: Readonly<Record<string, string>>, flags: ApiFlags): Promise<void> {
  const client = makeClient(await withCreatedStage(flags));
  show(flags, await client.patch('/secrets', { body: { secrets } }), (stored) => {
    const changed = stored.secrets.filter(({ name }) => Object.hasOwn(secrets, name));
    const users = [...new Set(changed.flatMap(({ used_by }) => used_by))];
    return [
      ...wrap(`stored ${Object.keys(secrets).join(', ')} for ${stored.tenant}`),
      ...(users.length === 0 ? [] : wrap(`a new value restarts ${users.join(', ')}`)),
    ];
  });
}

async function remove(names: string[], flags: ApiFlags): Promise<void> {
  const body = { secrets: Object.fromEntries(names.map((name) => [name, null])) };
  show(flags, await makeClient(flags).patch('/secrets', { body }), ({ tenant }) =>
    wrap(`deleted ${names.join(', ')} of ${tenant}`),
  );
}
