import type { Command } from 'commander';
import type { Deployment, FunctionUpdate, VolumePlanRequest } from '../../client/index.ts';
import { type ApiClient, ifFound } from '../api-client.ts';
import { makeClient, wholeNumber, withApiOptions } from '../api-command.ts';
import { confirm } from '../confirm.ts';
import { awaitDeployment, reportFor, summarize } from '../deploy/await-deployment.ts';
import { awaitWorkers, REQUIRE_WORKERS, type WorkerFlags } from '../deploy/await-workers.ts';
import { isImageFile } from '../deploy/image.ts';
import { CliError, EXIT } from '../exit-codes.ts';
import {
  FUNCTION_OPTION_GROUPS,
  refuseEmptySettings,
  settingKeyOf,
  settingsOf,
  type UnsetFlags,
  withSettingsOptions,
  withUnsetOptions,
} from '../function-settings.ts';
import { withLongHelp } from '../long-help.ts';
import { firstTasks } from '../lookup.ts';
import { fetchEphemeral, fetchLostVolumes, type Losses, reportLosses, withoutReported } from '../losses.ts';
import { note, show } from '../output.ts';
import { readFunctionSecrets, type SecretFlags, secretEnvOption, secretOption } from '../secrets.ts';

const SKIP_RELEASE = ['--skip-release', 'do not run the release command'] as const;
const YES = ['--yes', 'do not ask before the function loses data, or a rollback makes it public'] as const;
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
  withUnsetOptions(withSettingsOptions(command))
    .addOption(secretOption())
    .addOption(secretEnvOption())
    .option(...YES)
    .option(...NO_VERIFY)
    .option(...REQUIRE_WORKERS)
    .option(...SKIP_RELEASE);
  withApiOptions(command, { patient: true }).action(update);
  withLongHelp(command, UPDATE_HELP, FUNCTION_OPTION_GROUPS);
}

export const withRollbackOptions = (command: Command): Command =>
  withApiOptions(
    command
      .option(...YES)
      .option(...NO_VERIFY)
      .option(...REQUIRE_WORKERS)
      .option(...SKIP_RELEASE),
    { patient: true },
  );

export function registerRollback(program: Command): void {
  withRollbackOptions(program.command('rollback <function> [version]'))
    .description('return to an earlier version, as a new one; prints NAME@VERSION')
    .addHelpText(
      'after',
      '\nVERSION defaults to the one before the newest. Secrets keep their current\nvalues, and no version is deleted.',
    )
    .action(rollBack);
}

export interface RollbackFlags extends WorkerFlags {
  readonly verify: boolean;
  readonly skipRelease?: true;
  readonly yes?: true;
}

interface UpdateFlags extends RollbackFlags, SecretFlags, UnsetFlags {}

/**
 * Returns `given` plus a null value for each name to remove. Returns undefined if there is nothing to set or remove.
 */
function withRemovals<T extends object>(flag: string, given: T | undefined, names: readonly string[] = []) {
  const clash = names.find((name) => Object.hasOwn(given ?? {}, name));
  if (clash !== undefined) throw new CliError(EXIT.USAGE, `${flag}: ${clash} is both set and removed`);
  return names.length === 0 ? given : { ...given, ...Object.fromEntries(names.map((name) => [name, null])) };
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
    ...withRemovals(
      '--unset',
      { ...settings, ...(environment && { environment }) },
      flags.unset?.map(settingKeyOf),
    ),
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
  if (!flags.yes) await confirmAccess(client, name, version);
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

/** Asks before the new version loses data, and returns the warnings that need no repeat. */
export async function confirmLoss(
  client: ApiClient,
  name: string,
  flags: RollbackFlags,
  change: VolumePlanRequest,
): Promise<Losses> {
  const lost = await fetchLostVolumes(client, name, change);
  const { ephemeral_files: found = [] } = await fetchEphemeral(client, name);
  // The remedy is for the present volumes.
  const files = change.update?.volumes ? found.map((each) => ({ ...each, remedy: null })) : found;
  const losses = { ...lost, ephemeral_files: files };
  if (reportLosses(losses, note) && !flags.yes)
    await confirm(`${name} would lose data. Continue anyway?`, 'nothing was changed');
  return losses;
}

/** Asks before a rollback opens a function that has been closed since that version. */
async function confirmAccess(client: ApiClient, name: string, version: number): Promise<void> {
  const urlOf = async (wanted: string): Promise<unknown> =>
    (await ifFound(client.get('/functions/{name}', { path: { name: wanted } })))?.settings?.url;
  if ((await urlOf(`${name}@${version}`)) === 'public' && (await urlOf(name)) !== 'public')
    await confirm(`${name}@${version} had a public URL. Make ${name} public again?`, 'nothing was changed');
}

async function finish(
  client: ApiClient,
  flags: WorkerFlags,
  deployed: Deployment,
  reported: Losses,
): Promise<void> {
  for (const line of summarize(withoutReported(deployed, reported))) reportFor(flags)(line);
  const warnings = [...deployed.warnings, ...(await awaitWorkers(client, [deployed], flags))];
  show(flags, { ...deployed, warnings }, (task) => [`${task.name}@${task.version}`]);
  if (deployed.probe?.warning) reportFor(flags)(`warning: ${deployed.probe.warning}`);
}
