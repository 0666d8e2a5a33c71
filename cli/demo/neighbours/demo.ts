/** Measures a function beside another tenant's noisy neighbour on a temporary node, without and with a target. */

import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { mkdtempDisposable, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Environment } from '../../../node/daemon/config/config.ts';
import { readAllowedCpus } from '../../../node/llc/cpu-list.ts';
import { readCpus } from '../../../node/llc/sysfs.ts';
import { randomFrom } from '../../../predictor/random.ts';
import { printableLines } from '../../../protocols/schema/text.ts';
import { readToken } from '../../api-token.ts';
import { EXIT, type ExitCode, messageOf } from '../../exit-codes.ts';
import { note, print, showProgress } from '../../output.ts';
import { onInterrupt } from '../../signals.ts';
import { wrap } from '../../table.ts';
import { lastLines } from '../demo.ts';
import { DemoNode } from '../demo-node.ts';
import { CASES, measureRound, type Round } from './experiment.ts';
import { type IdlePolling, startIdlePolling } from './idle-polling.ts';
import { enterOwnSession, raisePriority } from './load-priority.ts';
import { SEARCH } from './programs.ts';
import { addTenant, deployStreamers, deployVictim, timeSharingSwitch } from './tenants.ts';
import { describeRounds } from './view.ts';

export async function runNeighbourDemo(roundCount: number, environment: Environment): Promise<ExitCode> {
  await enterOwnSession();
  const interrupted = Promise.withResolvers<ExitCode>();
  onInterrupt(() => interrupted.resolve(EXIT.INTERRUPTED));
  await using folder = await mkdtempDisposable(join(tmpdir(), 'fsched-demo-'));
  const configFile = join(folder.path, 'config.json');
  await writeFile(configFile, '{}');
  const flags = [
    ...['--listen', '127.0.0.1:0', '--rest', '127.0.0.1:0', '--config', configFile],
    // The demo must not touch the partitions of a real node on this machine.
    ...['--llc', 'unenforced', '--drain-timeout', '0ms'],
  ];
  const cpus = await twoCores();
  const command = confinedTo(cpus);
  using polling = await pollOn(cpus);
  const node = new DemoNode('alpha', { folder: folder.path, flags, environment, command, detached: true });
  try {
    return await Promise.race([measure(node, polling, configFile, roundCount), interrupted.promise]);
  } catch (error) {
    note(`the demo failed: ${messageOf(error)}`);
    process.stderr.write(printableLines(await lastLines(node)));
    return EXIT.FAILED;
  } finally {
    await node.stop();
  }
}

/** Returns one CPU of each of two cores, because four neighbours do not fill a larger machine. */
async function twoCores(): Promise<number[]> {
  const cpus = await readCpus('/sys', await readAllowedCpus());
  const cores = [...Map.groupBy(cpus, ({ siblings }) => siblings[0]).values()];
  return cores.slice(0, 2).flatMap(([cpu]) => cpu?.id ?? []);
}

/** Returns a prefix that confines a command to the CPUs. */
function confinedTo(cpus: readonly number[]): string[] {
  const list = cpus.join();
  if (spawnSync('taskset', ['-c', list, 'true']).status === 0) return ['taskset', '-c', list];
  note('taskset cannot confine the node to two cores, so the neighbour may leave CPUs idle');
  return [];
}

/** Without pollers, the demo still runs, with a warning. */
function pollOn(cpus: readonly number[]): Promise<IdlePolling> {
  return startIdlePolling(cpus).catch((error) => {
    note(`${messageOf(error)}; the slowdowns may be too low`);
    return startIdlePolling([]);
  });
}

async function measure(
  daemon: DemoNode,
  { keepAwake }: IdlePolling,
  configFile: string,
  roundCount: number,
): Promise<ExitCode> {
  print(
    wrap(
      'One tenant searches 16 MiB of data for a tenth of the time. Another keeps four functions streaming ' +
        'through memory on the same CPUs. Eight rounds on a temporary node take about a minute.',
    ),
  );
  await daemon.start();
  if (raisePriority() === null) note("without root, the client's own waits for a CPU count as latency");
  const readLog = () => readFileSync(daemon.logFile, 'utf8');
  const node = {
    rest: daemon.ready.rest,
    apiToken: readToken('the demo', join(daemon.dataDir, 'api-token')),
    setTimeSharing: timeSharingSwitch(configFile, () => daemon.reload(), readLog),
    keepAwake,
  };
  let stage = 'deploying and warming up';
  const endProgress = showProgress(() => stage);
  const rounds: Round[] = [];
  try {
    const { rig, pace } = await deployVictim(node, SEARCH);
    const neighbours = [await deployStreamers(await addTenant(node, 'neighbour'), 'calls')];
    const random = randomFrom(1);
    while (rounds.length < roundCount) {
      stage = `round ${rounds.length + 1} of ${roundCount}`;
      rounds.push(await measureRound({ ...pace, cases: CASES, neighbours }, rig, random));
    }
  } finally {
    endProgress();
  }
  print(['', ...describeRounds(rounds, 'calls')]);
  return EXIT.OK;
}
