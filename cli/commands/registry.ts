import type { Command } from 'commander';
import { canonicalRegistry } from '../../protocols/schema/oci-image.ts';
import { type ApiFlags, makeClient, withApiOptions, withStaleOption } from '../api-command.ts';
import { show } from '../output.ts';
import { readPassword } from '../secrets.ts';
import { type Column, formatTable } from '../table.ts';

const MORE = `
The password is stored encrypted, and used for the tenant's deploys and pulls
from that registry. The next deploy checks it.

Example:
  echo "$TOKEN" | fsched registry login ghcr.io --username me --password-file -`;

interface LoginFlags extends ApiFlags {
  readonly username: string;
  readonly passwordFile: string;
}

export function registerRegistry(program: Command): void {
  const registry = withStaleOption(withApiOptions(program.command('registry')))
    .description('credentials for image registries: list, login, logout')
    .action(list);
  withStaleOption(withApiOptions(registry.command('list')))
    .description('list the registries with stored credentials')
    .action(list);
  withApiOptions(registry.command('login <registry>'))
    .description('store or replace the credentials for a registry')
    .requiredOption('--username <name>', 'user name at the registry')
    .requiredOption('--password-file <file>', 'file with the password or token; -: standard input')
    .addHelpText('after', MORE)
    .action(login);
  withApiOptions(registry.command('logout <registry>'))
    .description('delete the credentials for a registry')
    .action(logout);
}

const COLUMNS: readonly Column<Record<'registry' | 'username' | 'tenant', string>>[] = [
  { title: 'REGISTRY', value: ({ registry }) => registry, cut: 'end' },
  { title: 'USER', value: ({ username }) => username, cut: 'end' },
  { title: 'TENANT', value: ({ tenant }) => tenant, cut: 'end' },
];

async function list(flags: ApiFlags): Promise<void> {
  show(flags, await makeClient(flags).get('/registries'), ({ registries }) =>
    registries.length === 0
      ? ['no credentials; store some with: fsched registry login REGISTRY']
      : formatTable(registries, COLUMNS),
  );
}

async function login(name: string, flags: LoginFlags): Promise<void> {
  const body = { username: flags.username, password: await readPassword(flags.passwordFile) };
  const path = { registry: canonicalRegistry(name) };
  show(flags, await makeClient(flags).put('/registries/{registry}', { path, body }), ({ registry }) => [
    `stored the credentials for ${registry}`,
  ]);
}

async function logout(name: string, flags: ApiFlags): Promise<void> {
  const path = { registry: canonicalRegistry(name) };
  show(flags, await makeClient(flags).delete('/registries/{registry}', { path }), ({ registry }) => [
    `deleted the credentials for ${registry}`,
  ]);
}
