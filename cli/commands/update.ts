import type { Command } from 'commander';
import type { Deployment, FunctionUpdate, VolumePlanRequest } from '../../client/index.ts';
import { SETTINGS } from '../../protocols/schema/function-config.ts';
import { flagNameOf } from '../../protocols/schema/setting-kinds.ts';
import type { ApiClient } from '../api-client.ts';
import { collect, makeClient, wholeNumber, withApiOptions } from '../api-command.ts';
import { confirm } from '../confirm.ts';
import { awaitDeployment, reportFor, summarize } from '../deploy/await-deployment.ts';
import { awaitWorkers, REQUIRE_WORKERS, type WorkerFlags } from '../deploy/await-workers.ts';
import { isImageFile } from '../deploy/image.ts';
import { fetchEphemeral, type Reported, reportEphemeral, withoutReported } from '../ephemeral-files.ts';
import { CliError, EXIT } from '../exit-codes.ts';
import {
  FUNCTION_OPTION_GROUPS,
  refuseEmptySettings,
  settingsOf,
  withSettingsOptions,
} from '../function-settings.ts';
import { withLongHelp } from '../long-help.ts';
import { firstTasks } from '../lookup.ts';
import { fetchLosses, lossesIn, reportLosses } from '../losses.ts';
import { show } from '../output.ts';
import { readFunctionSecrets, type SecretFlags, secretEnvOption, secretOption } from '../secrets.ts';

const SKIP_RELEASE = ['--skip-release', 'do not run the release command'] as const;
const YES = ['--yes', 'do not ask before the function loses data, a volume or a domain'] as const;
const NO_VERIFY = [
  '--no-verify',
  'do not load the handler before the version goes live, or wait for workers',
] as const;

const UPDATE_HELP = `
The new version has the code, dependencies, secrets and settings of the newest
one, except for what the options change. fsched.json is not read again.

Examples:
  fsched update api --env LEVEL=debug --memory 1GiB
  fsched update api --secret-env DB_PASSWORD=./password
  fsched update api --unset url --unset-env LEVEL`;

export function registerUpdate(program: Command): void {
  const command = program
    .command('update <function>')
    .description('change settings of a function and keep the rest; prints NAME@VERSION');
  withSettingsOptions(command)
    .addOption(secretOption())
    .addOption(secretEnvOption())
    .option(
      '--unset <setting>',
      'return a setting, such as url or memory, to its default; repeatable',
      collect,
    )
    .option('--unset-env <name>', 'remove a plain or secret variable; repeatable', collect)
    .option('--unset-secret <name>', 'remove a secret; repeatable', collect)
    .option(...YES)
    .option(...NO_VERIFY)
    .option(...REQUIRE_WORKERS)
    .option(...SKIP_RELEASE);
  withApiOptions(command, { patient: true }).action(update);
  withLongHelp(command, UPDATE_HELP, FUNCTION_OPTION_GROUPS);
}

export function registerRollback(program: Command): void {
  const command = program
    .command('rollback <function> [version]')
    .description('return to an earlier version, as a new one; prints NAME@VERSION')
    .option(...YES)
    .option(...NO_VERIFY)
    .option(...REQUIRE_WORKERS)
    .option(...SKIP_RELEASE);
  withApiOptions(command, { patient: true })
    .addHelpText('after', '\nVERSION defaults to the one before the newest. No version is deleted.')
    .action(rollBack);
}

interface RollbackFlags extends WorkerFlags {
  readonly verify: boolean;
  readonly skipRelease?: true;
}

interface UpdateFlags extends RollbackFlags, SecretFlags {
  readonly unset?: readonly string[];
  readonly unsetEnv?: readonly string[];
  readonly unsetSecret?: readonly string[];
}

/**
 * Returns `given` plus a null value for each name to remove. Returns undefined if there is nothing to set or remove.
 */
function withRemovals<T extends object>(flag: string, given: T | undefined, names: readonly string[] = []) {
  const clash = names.find((name) => Object.hasOwn(given ?? {}, name));
  if (clash !== undefined) throw new CliError(EXIT.USAGE, `${flag}: ${clash} is both set and removed`);
  return names.length === 0 ? given : { ...given, ...Object.fromEntries(names.map((name) => [name, null])) };
}

/** Returns the key of a setting, which the user may name by its flag or by its key in fsched.json. */
function keyOf(written: string): string {
  const name = written.replace(/^--/, '');
  const found = SETTINGS.find(([key, setting]) => key === name || flagNameOf(setting) === `--${name}`);
  if (found !== undefined) return found[0];
  const names = SETTINGS.map(([, setting]) => flagNameOf(setting).slice(2)).join(', ');
  throw new CliError(
    EXIT.USAGE,
    `--unset: ${JSON.stringify(written)} is not a setting; choose from ${names}`,
  );
}

async function update(name: string, flags: UpdateFlags): Promise<void> {
  const client = makeClient(flags);
  refuseEmptySettings(flags);
  const settings = settingsOf(flags);
  if (settings.image !== undefined && isImageFile(settings.image))
    throw new CliError(
      EXIT.USAGE,
      `an archive has to be uploaded: fsched deploy --name ${name} --image ${settings.image}`,
    );
  const { secrets, secret_environment } = await readFunctionSecrets(flags);
  const environment = withRemovals('--unset-env', settings.environment, flags.unsetEnv);
  const changes: FunctionUpdate = {
    ...withRemovals('--unset', { ...settings, ...(environment && { environment }) }, flags.unset?.map(keyOf)),
    secrets: withRemovals('--unset-secret', secrets, flags.unsetSecret),
    secret_environment,
  };
  if (Object.values(changes).every((value) => value === undefined))
    throw new CliError(EXIT.USAGE, 'nothing to change: give a setting, such as --env NAME=VALUE');
  const request = {
    path: { name },
    body: { ...changes, verify: flags.verify, skip_release: flags.skipRelease },
  };
  const send = (headers: Record<string, string>) =>
    client.patch('/functions/{name}', { ...request, headers });
  const reported = await confirmLoss(client, name, flags, { update: changes });
  await finish(client, flags, await awaitDeployment(send, reportFor(flags), client), reported);
}

async function rollBack(name: string, written: string | undefined, flags: RollbackFlags): Promise<void> {
  const client = makeClient(flags);
  // The request names the target version, so that repeating it after a failover does not undo the rollback.
  const version = written === undefined ? await versionBefore(client, name) : wholeNumber('version', written);
  const request = {
    path: { name },
    body: { version, verify: flags.verify, skip_release: flags.skipRelease },
  };
  const send = (headers: Record<string, string>) =>
    client.post('/functions/{name}/rollback', { ...request, headers });
  const reported = await confirmLoss(client, name, flags, { rollback: version });
  const deployed = await awaitDeployment(send, reportFor(flags), client);
  if (deployed.created) reportFor(flags)(`${name}@${deployed.version} is a copy of version ${version}`);
  await finish(client, flags, deployed, reported);
}

async function versionBefore(client: ApiClient, name: string): Promise<number> {
  const newest = await client.get('/functions/{name}', { path: { name } });
  if (newest.name !== name)
    throw new CliError(
      EXIT.USAGE,
      `give the name and the version separately: fsched rollback ${newest.name} VERSION`,
    );
  const earlier = (await firstTasks(client)).tasks.find(
    (task) => task.name === name && task.tenant === newest.tenant && task.version < newest.version,
  );
  if (earlier === undefined)
    throw new CliError(EXIT.NOT_FOUND, `${name} has no version before ${newest.version}`);
  return earlier.version;
}

/** Warns of the data and the domains that the new version loses, and returns the warnings that need no repeat. */
async function confirmLoss(
  client: ApiClient,
  name: string,
  flags: WorkerFlags & { readonly yes?: true },
  change: VolumePlanRequest,
): Promise<Reported> {
  if (flags.json) return {};
  const lost = await fetchLosses(client, name, change);
  const found = await fetchEphemeral(client, name);
  // The remedy is for the present volumes.
  const warnings = change.update?.volumes ? found.map((each) => ({ ...each, remedy: null })) : found;
  const losses = [
    reportLosses(lossesIn(lost), reportFor(flags)),
    reportEphemeral(warnings, reportFor(flags)),
  ];
  if (losses.includes(true) && !flags.yes) await confirm('continue anyway?', 'nothing was changed');
  return { ephemeral_files: warnings, ...lost };
}

async function finish(
  client: ApiClient,
  flags: WorkerFlags,
  deployed: Deployment,
  reported: Reported,
): Promise<void> {
  for (const line of summarize(withoutReported(deployed, reported))) reportFor(flags)(line);
  const warnings = [...deployed.warnings, ...(await awaitWorkers(client, [deployed], flags))];
  show(flags, { ...deployed, warnings }, (task) => [`${task.name}@${task.version}`]);
  if (deployed.probe?.warning) reportFor(flags)(`warning: ${deployed.probe.warning}`);
}
