/** Chooses the node that a command examines or repairs: one that is named, the user's own, or that of the package. */
import { existsSync } from 'node:fs';
import { access, constants } from 'node:fs/promises';
import { defaultDataDir, type Environment, type NodeConfig, readHost } from '../node/daemon/config/config.ts';
import { nodeIn } from '../node/daemon/doctor/listeners.ts';
import { configOf, type NodeFlags } from './commands/start.ts';
import { CliError, EXIT } from './exit-codes.ts';
import { note } from './output.ts';

export interface Service {
  readonly configFile: string;
  /** It exists while the service starts with the machine. */
  readonly link: string;
}

const PACKAGED: Service = {
  configFile: '/etc/fsched/config.json',
  link: '/etc/systemd/system/multi-user.target.wants/fsched.service',
};

export interface StoppedNode {
  readonly dataDir: string;
  /** The configuration file, if it is the packaged service's node. */
  readonly serviceFile: string | null;
}

/**
 * Chooses the data directory of a restore or a recovery. That of an enabled service is the default for a user who can
 * change its configuration, because the machine runs that node after a reboot.
 */
export async function stoppedNode(
  given: string | undefined,
  environment: Environment,
  { configFile, link }: Service = PACKAGED,
): Promise<StoppedNode> {
  const { dataDir } = await configOf(given === undefined ? {} : { dataDir: given }, environment);
  const mayChange = await access(configFile, constants.W_OK).then(
    () => true,
    () => false,
  );
  if (!mayChange || !existsSync(link)) return { dataDir, serviceFile: null };
  const isNamed = given ?? (environment.FSCHED_DATA_DIR || environment.FSCHED_CONFIG);
  const packaged = await configOf({ config: configFile }, {}).catch((error: unknown) => {
    if (!isNamed) throw error;
    return null;
  });
  return packaged === null || (isNamed && dataDir !== packaged.dataDir)
    ? { dataDir, serviceFile: null }
    : { dataDir: packaged.dataDir, serviceFile: configFile };
}

/** For diagnostic commands. The user's node goes before the packaged one only while it runs. */
export async function localNodeConfig(
  flags: NodeFlags,
  environment: Environment,
  packagedFile = PACKAGED.configFile,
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
