import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { Command } from 'commander';
import { shellQuoted } from '../../node/base/lib/shell-quote.ts';
import { systemClock, systemRandom } from '../../node/base/os/adapters.ts';
import type { Recovery } from '../../node/cluster/recovery/recover.ts';
import type { Environment } from '../../node/daemon/config/config.ts';
import { labelOf, MOVE_AWAY, rescueAdvice } from '../../protocols/schema/volume-advice.ts';
import { CliError, EXIT, messageOf } from '../exit-codes.ts';
import { type StoppedNode, stoppedNode } from '../local-node.ts';
import { show } from '../output.ts';
import { wrap } from '../table.ts';
import { configOf } from './start.ts';

const MORE = `
Use this when a cluster has permanently lost its quorum, or when the log of a
single-node cluster is damaged. Choose the member with the most recent log and
stop it. Without --yes this is a dry run that shows what the node has. Other
nodes must move their data directories away, with the volumes in them, and join
again. Writes that never reached this node are lost, even if acknowledged.`;

export const DATA_DIR_DEFAULT = 'that of the enabled service, or as for "fsched start"';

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
    .option('--data-dir <dir>', `data directory of a stopped node (default: ${DATA_DIR_DEFAULT})`)
    .option('--yes', 'apply the recovery (default: dry run)')
    .option('--json', 'print JSON')
    .action((flags: Flags) => run(flags, environment));
}

async function run({ dataDir, yes, json }: Flags, environment: Environment): Promise<void> {
  const own = await configOf(dataDir === undefined ? {} : { dataDir }, environment);
  // A node that this user has started by hand goes before the service's.
  const node = await stoppedNode(existsSync(join(own.dataDir, 'log')) ? own.dataDir : dataDir, environment);
  const { recover } = await import('../../node/cluster/recovery/recover.ts');
  const ports = { clock: systemClock, random: systemRandom };
  const isDone = yes === true;
  const recovery = await recover({ dataDir: node.dataDir, isDone }, ports).catch((cause: unknown) => {
    throw failureIn(node, cause, messageOf(cause));
  });
  const start = node.serviceFile
    ? 'systemctl start fsched'
    : `fsched start --data-dir ${shellQuoted(node.dataDir)}`;
  show({ json }, { done: isDone, ...recovery }, () => describe(recovery, isDone ? start : null));
}

/** The error of a command that needs the node to be stopped. */
export function failureIn({ serviceFile }: StoppedNode, cause: unknown, message: string): CliError {
  const isInUse = cause instanceof Error && 'code' in cause && cause.code === 'LOCKED';
  if (!isInUse) return new CliError(EXIT.FAILED, message, { cause });
  const stop = serviceFile ? 'the service is running: run "systemctl stop fsched" first' : message;
  return new CliError(EXIT.DATA_DIR_IN_USE, stop, { cause });
}

/** @param start the command that starts the node, or null for a dry run */
function describe(recovery: Recovery, start: string | null): readonly string[] {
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
  return start !== null
    ? [...lines, ...describeCluster(newClusterId, start)]
    : [...lines, '', 'Nothing was changed. With --yes this node becomes a single-node cluster.'];
}

export const describeCluster = (id: string, start: string, isRehearsal = false): readonly string[] => [
  '',
  `The node is now a single-node cluster with id ${id}.`,
  'It refuses the API tokens of the original until "fsched token confirm".',
  'Start it without --join:',
  `  ${start}`,
  ...(isRehearsal
    ? wrap('It is a rehearsal, so it sends nothing outside, and its functions have no network access.')
    : [
        'If it replaces the original, then run "fsched promote".',
        'Add other nodes with "fsched token create --join".',
        ...wrap(`On a node of the old cluster, first ${MOVE_AWAY}.`),
      ]),
];
