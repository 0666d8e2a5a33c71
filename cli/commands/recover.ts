import type { Command } from 'commander';
import { systemClock, systemRandom } from '../../node/base/os/adapters.ts';
import type { Recovery } from '../../node/cluster/recovery/recover.ts';
import type { Environment } from '../../node/daemon/config/config.ts';
import { labelOf, MOVE_AWAY, rescueAdvice } from '../../protocols/schema/volume-advice.ts';
import { CliError, EXIT, messageOf } from '../exit-codes.ts';
import { show } from '../output.ts';
import { wrap } from '../table.ts';
import { configOf } from './start.ts';

const MORE = `
Use this when a cluster has permanently lost its quorum, or when the log of a
single-node cluster is damaged. Choose the member with the most recent log and
stop it. Without --yes this is a dry run that shows what the node has. Other
nodes must move their data directories away, with the volumes in them, and join
again. Writes that never reached this node are lost, even if acknowledged.`;

interface Flags {
  readonly dataDir?: string;
  readonly yes?: true;
  readonly json?: never;
}

export function registerRecover(program: Command, environment: Environment): void {
  program
    .command('recover')
    .description('rebuild a single-node cluster from a data directory after quorum loss')
    .addHelpText('after', MORE)
    .option('--data-dir <dir>', 'data directory of a stopped node (default: as for "fsched start")')
    .option('--yes', 'apply the recovery (default: dry run)')
    .option('--json', 'print JSON')
    .action((flags: Flags) => run(flags, environment));
}

async function run({ dataDir, yes, json }: Flags, environment: Environment): Promise<void> {
  const config = await configOf(dataDir === undefined ? {} : { dataDir }, environment);
  const { recover } = await import('../../node/cluster/recovery/recover.ts');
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
    `contains  ${tasks} tasks and ${runs} runs, up to log entry ${lastIndex}`,
  ];
  if (salvage !== null) {
    const { lastIndex: last, hadIndex: had } = salvage;
    const known = had === null ? 'the original length of the log is unknown' : `the log had ${had} entries`;
    lines.push(
      had === last
        ? 'damaged   log files were corrupt, but no entry was lost'
        : `damaged   entries after ${last} are lost; ${known}`,
    );
  }
  if (uncommitted > 0)
    lines.push(`uncertain the last ${uncommitted} entries may never have been acknowledged; they are kept`);
  if (withoutFile.length > 0) lines.push(`no file   ${withoutFile.join(', ')}: upload them again`);
  if (removed.length > 0) lines.push(`removed   ${removed.map(({ name }) => name).join(', ')}`);
  for (const volume of recovery.strandedVolumes)
    lines.push(
      `volume    ${labelOf(volume)} stays on ${volume.nodeName}: once this node runs, ${rescueAdvice(volume)}`,
    );
  return isDone
    ? [...lines, ...describeCluster(newClusterId)]
    : [...lines, '', 'Nothing was changed. With --yes this node becomes a single-node cluster.'];
}

export const describeCluster = (id: string): readonly string[] => [
  '',
  `The node is now a single-node cluster with id ${id}.`,
  'Start it without --join. Add other nodes with "fsched token create --join".',
  ...wrap(`On a node of the old cluster, first ${MOVE_AWAY}.`),
];
