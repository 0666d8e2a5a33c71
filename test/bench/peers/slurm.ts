/**
 * A local Slurm controller and one node, with their own munge daemon. Apart from paths and addresses, the settings are
 * the defaults, except that cgroups are off because the machine's own services manage the cgroups.
 */
import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { hostname, userInfo } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { eventually } from '../../support/eventually.ts';
import { ownPort } from '../../support/own-port.ts';
import { startServer, temporaryDirectory, untilReady } from '../processes.ts';
import { measureByPipe } from './end-pipe.ts';
import { AT_ONCE, type System } from './system.ts';
import { findProgram } from './tools.ts';

async function writeConfig(directory: string, munge: string): Promise<string> {
  const controllerPort = await ownPort();
  const nodePort = await ownPort();
  const host = hostname();
  const user = userInfo().username;
  const settings = {
    ClusterName: 'bench',
    SlurmctldHost: `${host}(127.0.0.1)`,
    AuthInfo: `socket=${munge}`,
    SlurmctldPort: controllerPort,
    SlurmdPort: nodePort,
    SlurmUser: user,
    SlurmdUser: user,
    CommunicationParameters: 'NoCtldInAddrAny,NoInAddrAny',
    ProctrackType: 'proctrack/linuxproc',
    TaskPlugin: 'task/none',
    StateSaveLocation: join(directory, 'state'),
    SlurmdSpoolDir: join(directory, 'spool'),
    SlurmctldPidFile: join(directory, 'slurmctld.pid'),
    SlurmdPidFile: join(directory, 'slurmd.pid'),
    SlurmctldLogFile: join(directory, 'slurmctld.log'),
    SlurmdLogFile: join(directory, 'slurmd.log'),
  };
  const lines = [
    ...Object.entries(settings).map(([name, value]) => `${name}=${value}`),
    `NodeName=${host} NodeAddr=127.0.0.1 CPUs=${AT_ONCE}`,
    `PartitionName=all Nodes=${host} Default=YES`,
  ];
  const file = join(directory, 'slurm.conf');
  await writeFile(file, `${lines.join('\n')}\n`);
  return file;
}

async function startMunge(stack: AsyncDisposableStack, directory: string): Promise<string> {
  const socket = join(directory, 'munge.socket');
  const key = join(directory, 'munge.key');
  await writeFile(key, randomBytes(128), { mode: 0o600 });
  const files = { socket, 'key-file': key, 'pid-file': `${socket}.pid`, 'seed-file': `${socket}.seed` };
  const flags = Object.entries(files).map(([flag, path]) => `--${flag}=${path}`);
  // --force skips the permission checks, which is safe because no other user can reach the socket.
  const server = await startServer(stack, [findProgram('munged') ?? '', '--foreground', '--force', ...flags]);
  await untilReady(server, async () => existsSync(socket));
  return socket;
}

export const SLURM: System = {
  name: 'Slurm',
  missing: () =>
    ['munged', 'slurmctld', 'slurmd', 'sbatch'].every((program) => findProgram(program))
      ? null
      : "Install it (apt-get install slurm-wlm munge); its services needn't run.",
  async start(stack) {
    const directory = await temporaryDirectory(stack, 'slurm');
    const config = await writeConfig(directory, await startMunge(stack, directory));
    const options = { cwd: directory, env: { ...process.env, SLURM_CONF: config } };
    const startDaemon = (name: string) =>
      startServer(stack, [findProgram(name) ?? '', '-D'], { ...options, stdio: 'ignore' }, 'SIGTERM');
    await startDaemon('slurmctld');
    const ask = promisify(execFile);
    await untilReady(await startDaemon('slurmd'), async () => {
      const { stdout } = await ask('sinfo', ['--noheader', '--format=%T'], options);
      return stdout.trim() === 'idle';
    });
    // A job's step daemon outlives slurmd until it has reported to the controller, so wait for all jobs first.
    stack.defer(async () => {
      await eventually('all Slurm jobs to finish', async () => {
        const { stdout } = await ask('squeue', ['--noheader', '--states=all'], options);
        return !/ (PD|CF|R|CG) /.test(stdout);
      });
    });
    return measureByPipe(stack, directory, (command) => ask('sbatch', [...command], options));
  },
};
