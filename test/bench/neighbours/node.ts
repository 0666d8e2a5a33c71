/** Starts the node of a measurement. Like a service, it has a session of its own. */
import { execFileSync } from 'node:child_process';
import { chown, mkdtempDisposable, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { startIdlePolling } from '../../../cli/demo/neighbours/idle-polling.ts';
import { type MeasuredNode, timeSharingSwitch } from '../../../cli/demo/neighbours/tenants.ts';
import { discoverTopology } from '../../../node/llc/topology.ts';
import { firstCpus, startNode } from '../traffic/testbed.ts';

export const CPUS = 2;
/** A prefix that gives a daemon a session of its own, and ends it with this process. */
export const AS_SERVICE: readonly string[] = ['setsid', 'setpriv', '--pdeathsig=TERM'];
const UNPRIVILEGED_ID = 12345;

export interface NodeOptions {
  readonly bundle: string;
  /** Whether root starts the daemon as an ordinary user. The load generator then still has priority. */
  readonly dropsRoot: boolean;
}

const hasOption = (bundle: string, command: string, option: string): boolean =>
  execFileSync(process.execPath, [bundle, command, '--help']).includes(option);

export const hasTimeSharing = (bundle: string): boolean => hasOption(bundle, 'start', '--cache-time-sharing');

/** Starts a node, which `stack` stops and removes. */
export async function startMeasuredNode(
  { bundle, dropsRoot }: NodeOptions,
  stack: AsyncDisposableStack,
): Promise<MeasuredNode> {
  const root = stack.use(await mkdtempDisposable(join(tmpdir(), 'fsched-neighbours-'))).path;
  const configFile = join(root, 'config.json');
  await writeFile(configFile, '{}');
  const command = [...AS_SERVICE];
  if (dropsRoot) {
    await chown(root, UNPRIVILEGED_ID, UNPRIVILEGED_ID);
    command.push(
      `--reuid=${UNPRIVILEGED_ID}`,
      `--regid=${UNPRIVILEGED_ID}`,
      '--clear-groups',
      'env',
      `HOME=${root}`,
    );
  }
  // The test bed's default is a fixed geometry, but sensitivity depends on the real cache.
  const [domain] = (await discoverTopology()).domains;
  const flags = ['--config', configFile, '--llc-geometry', `${domain?.ways}x${domain?.wayBytes}B`];
  const node = stack.use(
    await startNode({ bundle }, CPUS, [...flags, '--drain-timeout', '0ms'], { root, command }),
  );
  stack.defer(async () => void (await node.kill('SIGTERM')));
  const setTimeSharing = hasTimeSharing(bundle)
    ? timeSharingSwitch(
        configFile,
        () => process.kill(node.pid, 'SIGHUP'),
        () => node.logs,
      )
    : async () => {};
  const { keepAwake } = stack.use(await startIdlePolling(await firstCpus(CPUS)));
  return { rest: node.rest, apiToken: node.apiToken, setTimeSharing, keepAwake };
}
