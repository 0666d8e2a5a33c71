/** Checks the data directory, the disk and the listen addresses. */
import { constants } from 'node:fs';
import { access, open, realpath, rm, stat } from 'node:fs/promises';
import { createServer } from 'node:net';
import { dirname, join } from 'node:path';
import { succeeds } from '../../base/lib/or-null.ts';
import {
  DEFAULT_MESH_PORT,
  formatHostPort,
  type HostPort,
  hostOf,
  isLoopback,
  portOf,
} from '../../base/net/addresses.ts';
import { assessDisk } from '../../base/os/disk-reserve.ts';
import { mebibytes, readSpace } from '../../base/os/disk-space.ts';
import { isOnNoExecMount } from '../../base/os/no-exec.ts';
import { explainUnreachable, localHosts, locationsOf } from '../../cluster/membership/reachability.ts';
import type { NodeConfig } from '../config/config.ts';
import { type Finding, finding } from './finding.ts';
import { holderOf, listenersOf, nodeIn } from './listeners.ts';

const OTHERS = 0o077;

export async function checkDataDirectory(config: NodeConfig): Promise<Finding> {
  const { dataDir: directory } = config;
  const what = 'data directory';
  const found = await stat(directory).catch(() => null);
  const place = found === null ? await findExisting(directory) : directory;
  const usable = await succeeds(access(place, constants.W_OK | constants.X_OK));
  if (!usable || found?.isDirectory() === false)
    return finding(
      what,
      'failed',
      `no permission to write ${place}: choose another directory with --data-dir`,
    );
  if (found === null) return finding(what, 'ok', `${directory} (not created yet)`);
  const node = await nodeIn(directory);
  if (node !== null) {
    // If the process also listens on the configured ports, it is the node under examination, so there is no conflict.
    if (await isServing(node, config))
      return finding(what, 'ok', `${directory}; its node is running (process ${node})`);
    const message = `${directory} is in use by a running node (process ${node}): choose another directory with --data-dir`;
    return finding(what, 'failed', message);
  }
  if ((found.mode & OTHERS) === 0) return finding(what, 'ok', directory);
  const message = `${directory} is accessible to other users, and to programs without a sandbox: chmod 700 ${directory}`;
  return finding(what, 'missing', message);
}

/** Checks that there is enough free space to accept runs and uploads. */
export async function checkDiskSpace({ dataDir, diskReserve }: NodeConfig): Promise<Finding> {
  const space = await readSpace(await findExisting(join(dataDir, 'log')));
  if (space === null) return finding('disk', 'missing', `cannot determine the free space in ${dataDir}`);
  const { reserveBytes, isLow } = assessDisk(space, diskReserve);
  const summary = `${mebibytes(space.freeBytes)} free, of which the node reserves ${mebibytes(reserveBytes)} for its log`;
  return isLow
    ? finding('disk', 'missing', `too little space to accept runs and uploads: ${summary}`)
    : finding('disk', 'ok', summary);
}

/** Checks that the work directory is not on a noexec mount. */
export async function checkExecutable({ dataDir }: NodeConfig): Promise<Finding> {
  const what = 'programs';
  const place = await realpath(await findExisting(join(dataDir, 'work')));
  if (!(await isOnNoExecMount(place))) return finding(what, 'ok', `can be started in ${dataDir}`);
  const message = `${place} is mounted noexec, so only interpreted programs can run and the launcher cannot start: mount it with exec, or choose another directory with --data-dir`;
  return finding(what, 'missing', message);
}

/** Checks that other machines could reach the node. */
export async function checkReach({ listen, announce, join: targets }: NodeConfig): Promise<Finding> {
  const advertised = announce.length > 0 ? announce : listen;
  const cutOff = explainUnreachable(advertised, await locationsOf(targets), localHosts);
  if (cutOff !== null) return finding('reach', 'missing', cutOff);
  const outward = advertised.filter((address) => !isLoopback(hostOf(address)));
  if (outward.length > 0) return finding('reach', 'ok', `other machines can reach ${outward.join(', ')}`);
  const message = `only this machine can reach ${advertised.join(', ')}: for a multi-node cluster use --listen 0.0.0.0:${DEFAULT_MESH_PORT}`;
  return finding('reach', 'missing', message);
}

/** Whether a process listens on all ports of this configuration. */
async function isServing(pid: number, { listen, rest }: NodeConfig): Promise<boolean> {
  const ports = (await listenersOf(pid)).map(({ port }) => port);
  return [...listen.map(portOf), rest.port].every((port) => ports.includes(port));
}

const PROBES = 11;
/** The write latency above which a disk is reported as slow. Such a disk still works, but it delays every commit. */
const SLOW_MS = 50;

/** Measures the latency of a synchronous write, as the Raft log would see it. */
export async function checkLatency({ dataDir }: NodeConfig): Promise<Finding> {
  const what = 'disk latency';
  const place = (await succeeds(stat(dataDir))) ? dataDir : await findExisting(dataDir);
  const file = join(place, `.fsched-doctor-${process.pid}`);
  const times: number[] = [];
  try {
    const handle = await open(file, 'wx', 0o600);
    try {
      for (let probe = 0; probe < PROBES; probe += 1) {
        const begunAtMs = performance.now();
        await handle.write(Buffer.alloc(4096, probe));
        await handle.datasync();
        times.push(performance.now() - begunAtMs);
      }
    } finally {
      await handle.close();
      await rm(file, { force: true });
    }
  } catch (error) {
    return finding(what, 'missing', `cannot write to ${place}: ${String(error)}`);
  }
  const usualMs = times.toSorted((left, right) => left - right)[Math.floor(PROBES / 2)] ?? 0;
  const summary = `a small synced write takes ${usualMs.toFixed(1)} ms`;
  return usualMs < SLOW_MS
    ? finding(what, 'ok', summary)
    : finding(what, 'missing', `${summary}, which delays every commit: choose a faster disk with --data-dir`);
}

async function findExisting(path: string): Promise<string> {
  const parent = dirname(path);
  return parent === path || (await succeeds(stat(parent))) ? parent : findExisting(parent);
}

export async function checkPorts(config: NodeConfig): Promise<Finding[]> {
  const own = await nodeIn(config.dataDir);
  const mesh = config.listen.map((address) => ({ host: hostOf(address), port: portOf(address) }));
  return Promise.all([
    ...mesh.map((place) => checkPort('mesh port', '--listen', place, own)),
    checkPort('REST port', '--rest', config.rest, own),
    ...(config.https ? [443, 80] : []).map((port) =>
      checkPort('HTTPS port', '--https-listen', { host: config.httpsListen ?? '0.0.0.0', port }, own),
    ),
  ]);
}

/** Checks that a port is available. `own` is the pid of the node under examination, if it is running. */
async function checkPort(what: string, flag: string, place: HostPort, own: number | null): Promise<Finding> {
  const code = await new Promise<string | null>((resolve) => {
    const server = createServer();
    server.once('error', (error: NodeJS.ErrnoException) => resolve(error.code ?? error.message));
    server.listen(place.port, place.host, () => server.close(() => resolve(null)));
  });
  const shown = formatHostPort(place);
  if (code === null) return finding(what, 'ok', `${shown} is free`);
  if (code !== 'EADDRINUSE')
    return finding(
      what,
      'failed',
      `cannot listen on ${shown} (${code}): choose another address with ${flag}`,
    );
  const holder = await holderOf(place.port);
  const other = `choose another ${flag === '--https-listen' ? 'address' : 'port'} with ${flag}`;
  if (holder !== null && holder.pid === own) return finding(what, 'ok', `${shown} is used by this node`);
  if (holder?.isNode) {
    const message = `${shown} is in use by another fsched node (process ${holder.pid}): examine that node with its --config or --data-dir, or ${other}`;
    return finding(what, 'failed', message);
  }
  const by = holder === null ? '' : ` by ${holder.program}: kill ${holder.pid}`;
  const advice = holder === null ? ': stop the process that uses it' : '';
  return finding(what, 'failed', `${shown} is in use${by}${advice}, or ${other}`);
}
