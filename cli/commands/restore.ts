import type { Command } from 'commander';
import type { Environment } from '../../node/config/config.ts';
import { systemClock, systemRandom } from '../../node/os/adapters.ts';
import type { Restored } from '../../node/recovery/restore.ts';
import { CliError, EXIT, messageOf } from '../exit-codes.ts';
import { formatMoment, plural } from '../format.ts';
import { show } from '../output.ts';
import { describeGaps } from './backup.ts';
import { describeCluster } from './recover.ts';
import { configOf } from './start.ts';

const MORE = `
The node is a cluster of its own, with a new id, and knows all that the backup
does; runs that weren't over are carried out again. Nothing is written before
the whole file was found right. Run it as the user that the node runs as. For
secrets put the "cluster-key" of an old member into the directory before the
node starts.`;

interface Flags {
  readonly dataDir?: string;
  readonly json?: never;
}

export function registerRestore(program: Command, environment: Environment): void {
  program
    .command('restore <file>')
    .description('make a new cluster of a backup, in an empty data directory')
    .addHelpText('after', MORE)
    .option('--data-dir <dir>', 'empty, or yet to be made (default: that of "fsched start")')
    .option('--json', 'print JSON')
    .action((file: string, flags: Flags) => run(file, flags, environment));
}

async function run(file: string, { dataDir: given, json }: Flags, environment: Environment): Promise<void> {
  const { dataDir } = await configOf(given === undefined ? {} : { dataDir: given }, environment);
  const { restore } = await import('../../node/recovery/restore.ts');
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
    `knows     ${plural(tasks, 'task')} and ${plural(runs, 'run')}`,
    ...describeGaps(restored),
    'tokens    those that were revoked since hold again: see "fsched token list"',
    `is in     ${dataDir}`,
    ...describeCluster(newClusterId),
  ];
}
