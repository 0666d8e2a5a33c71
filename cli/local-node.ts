/**
 * Chooses the node that a diagnostic command examines: the node that the flags name, the user's running node, or the
 * node of the installed system package.
 */
import { existsSync } from 'node:fs';
import { access, constants } from 'node:fs/promises';
import { defaultDataDir, type Environment, type NodeConfig, readHost } from '../node/daemon/config/config.ts';
import { nodeIn } from '../node/daemon/doctor/listeners.ts';
import { configOf, type NodeFlags } from './commands/start.ts';
import { CliError, EXIT } from './exit-codes.ts';
import { note } from './output.ts';

export async function localNodeConfig(
  flags: NodeFlags,
  environment: Environment,
  packagedFile = '/etc/fsched/config.json',
): Promise<NodeConfig> {
  const isNamed = flags.config || flags.dataDir || environment.FSCHED_DATA_DIR || environment.FSCHED_CONFIG;
  if (
    isNamed ||
    !existsSync(packagedFile) ||
    (await nodeIn(defaultDataDir(environment, readHost()))) !== null
  )
    return configOf(flags, environment);
  const config = await configOf({ ...flags, config: packagedFile }, environment);
  const isDenied = await access(config.dataDir, constants.R_OK).then(
    () => false,
    (error: NodeJS.ErrnoException) => error.code === 'EACCES',
  );
  if (!isDenied) {
    note(`using ${packagedFile}; --config or --data-dir selects another node`);
    return config;
  }
  // This user cannot read the data of the node that the system package installed. If any flags were given, assume that
  // they describe the user's own node.
  if (Object.keys(flags).length > 0) return configOf(flags, environment);
  throw new CliError(
    EXIT.FAILED,
    `this user cannot read ${config.dataDir}, the data directory in ${packagedFile}: run the command with sudo, or select your own node with --data-dir`,
  );
}
