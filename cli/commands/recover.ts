import type { Command } from 'commander';
import type { Environment } from '../../node/config/config.ts';
import { systemClock, systemRandom } from '../../node/os/adapters.ts';
import type { Recovery } from '../../node/recovery/recover.ts';
import { CliError, EXIT, messageOf } from '../exit-codes.ts';
import { show } from '../output.ts';
import { configOf } from './start.ts';

const MORE = `
For a cluster that has lost the majority of its voters for ever, or a node that
was alone and whose log is damaged. Stop this node, and choose the member that
knows the most: without --yes this only says what it knows. The others have to
join the new cluster anew, with empty data directories. What was acknowledged by
the lost voters alone is gone.`;

interface Flags {
  readonly dataDir?: string;
  readonly yes?: true;
  readonly json?: never;
}

export function registerRecover(program: Command, environment: Environment): void {
  program
    .command('recover')
    .description('make the node of a data directory a cluster of its own, with all that it knows')
    .addHelpText('after', MORE)
    .option('--data-dir <dir>', 'of a node that is stopped (default: that of "fsched start")')
    .option('--yes', 'do it')
    .option('--json', 'print JSON')
    .action((flags: Flags) => run(flags, environment));
}

async function run({ dataDir, yes, json }: Flags, environment: Environment): Promise<void> {
  const config = await configOf(dataDir === undefined ? {} : { dataDir }, environment);
  const { recover } = await import('../../node/recovery/recover.ts');
  const ports = { clock: systemClock, random: systemRandom };
  const isDone = yes === true;
  const recovery = await recover({ dataDir: config.dataDir, isDone }, ports).catch((cause: unknown) => {
    const isInUse = cause instanceof Error && 'code' in cause && cause.code === 'LOCKED';
    const exitCode = isInUse ? EXIT.DATA_DIR_IN_USE : EXIT.FAILED;
    throw new CliError(exitCode, messageOf(cause), { cause });
  });
  show({ json }, { done: isDone, ...recovery }, () => describe(recovery, isDone));
}

function describe(recovery: Recovery, isDone: boolean): readonly string[] {
  const { node, lastIndex, uncommitted, tasks, runs, removed, withoutFile, salvage, newClusterId } = recovery;
  const lines = [
    `node      ${node}`,
    `knows     ${tasks} tasks and ${runs} runs, up to entry ${lastIndex} of the log`,
  ];
  if (salvage !== null) {
    const { lastIndex: last, hadIndex: had } = salvage;
    const known = had === null ? 'how many there were is not known' : `it once had ${had} entries`;
    lines.push(
      had === last
        ? 'damaged   the files of the log were; nothing of it is lost'
        : `damaged   what came after entry ${last} is lost; ${known}`,
    );
  }
  if (uncommitted > 0)
    lines.push(`maybe     the last ${uncommitted} entries may never have been acknowledged; they are kept`);
  if (withoutFile.length > 0) lines.push(`no file   ${withoutFile.join(', ')}: upload them again`);
  if (removed.length > 0) lines.push(`left out  ${removed.map(({ name }) => name).join(', ')}`);
  return isDone
    ? [...lines, ...describeCluster(newClusterId)]
    : [...lines, '', 'Nothing was changed. With --yes this node becomes a cluster of its own.'];
}

export const describeCluster = (id: string): readonly string[] => [
  '',
  `It is a cluster of one node now, ${id}.`,
  'Start it without --join. Let the others in with "fsched token create --join" and',
  'empty data directories.',
];
