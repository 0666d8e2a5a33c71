import type { Command } from 'commander';
import { systemClock, systemRandom } from '../../node/base/os/adapters.ts';
import type { Restored } from '../../node/cluster/recovery/restore.ts';
import type { Environment } from '../../node/daemon/config/config.ts';
import { CliError, EXIT, messageOf } from '../exit-codes.ts';
import { formatMoment, plural } from '../format.ts';
import { show } from '../output.ts';
import { describeFiles, describeGaps } from './backup.ts';
import { describeCluster } from './recover.ts';
import { configOf } from './start.ts';

const MORE = `
The node becomes a single-node cluster with a new id and the state in the
backup. Unfinished runs execute again. The whole file is verified before
anything is written. Run this as the user that runs the node. To restore
secrets, copy the "cluster-key" of an old member into the data directory before
starting the node.`;

interface Flags {
  readonly dataDir?: string;
  readonly json?: never;
}

export function registerRestore(program: Command, environment: Environment): void {
  program
    .command('restore <file>')
    .description('create a new cluster from a backup')
    .addHelpText('after', MORE)
    .option('--data-dir <dir>', 'empty or new data directory (default: as for "fsched start")')
    .option('--json', 'print JSON')
    .action((file: string, flags: Flags) => run(file, flags, environment));
}

async function run(file: string, { dataDir: given, json }: Flags, environment: Environment): Promise<void> {
  const { dataDir } = await configOf(given === undefined ? {} : { dataDir: given }, environment);
  const { restore } = await import('../../node/cluster/recovery/restore.ts');
  const ports = { clock: systemClock, random: systemRandom };
  const restored = await restore({ file, dataDir }, ports).catch((cause: unknown) => {
    throw new CliError(EXIT.FAILED, messageOf(cause), { cause });
  });
  show({ json }, { dataDir, ...restored }, () => describe(restored, dataDir));
}

function describe(restored: Restored, dataDir: string): readonly string[] {
  const { takenAtMs, tasks, runs, newClusterId } = restored;
  return [
    `taken     ${formatMoment(new Date(takenAtMs).toISOString())}`,
    `contains  ${plural(tasks, 'task')} and ${plural(runs, 'run')}`,
    describeFiles(restored),
    ...(restored.blobStore
      ? ["store     this node's disk: start with --blob-store to move the files to a bucket"]
      : []),
    ...describeGaps(restored),
    'tokens    any revoked after the backup are valid again: see "fsched token list"',
    `directory ${dataDir}`,
    ...describeCluster(newClusterId),
  ];
}
