/** The faults of one host, which the gauntlets of calls and of work share. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import type { DaemonProcess } from '../../../support/daemon-process.ts';
import { MESH_PORT, meshAddressOf } from '../networks.ts';
import { killPythonInstances, type PackageCopy } from './python.ts';
import type { Stage } from './stage.ts';
import type { Fault, Roles } from './three-nodes.ts';

/** Whether one node can open a connection to the mesh port of another. */
async function reaches(stage: Stage, from: DaemonProcess, to: DaemonProcess): Promise<boolean> {
  const connect = `: < /dev/tcp/${meshAddressOf(stage.indexOf(to))}/${MESH_PORT}`;
  const command = [...stage.networks.command(stage.indexOf(from)), 'timeout', '3', 'bash', '-c', connect];
  const [status] = await once(spawn('env', command, { stdio: 'ignore' }), 'exit');
  return status === 0;
}

/** Cuts the link between the host and the entry node. */
export function cutLink(stage: Stage, { host, master, entry }: Roles): Fault {
  const pair = [host, entry].map((node) => stage.indexOf(node));
  return {
    inject: () => stage.networks.setSeparated(pair, true),
    async during() {
      const paths = [
        reaches(stage, entry, host),
        reaches(stage, master, host),
        reaches(stage, master, entry),
      ];
      assert.deepEqual(await Promise.all(paths), [false, true, true], 'only one link must be cut');
    },
    repair: () => stage.networks.setSeparated(pair, false),
  };
}

export const pauseDaemon = (_: Stage, { host }: Roles): Fault => ({
  inject: () => process.kill(host.pid, 'SIGSTOP'),
  async during() {
    await sleep(1000);
    assert.match(readFileSync(`/proc/${host.pid}/status`, 'latin1'), /^State:\s+T/m);
  },
  repair: () => process.kill(host.pid, 'SIGCONT'),
});

export const dropPackets = (stage: Stage, { host, master, entry }: Roles): Fault => ({
  inject: () => stage.networks.cut(stage.indexOf(host)),
  async during() {
    const paths = await Promise.all([master, entry].map((node) => reaches(stage, node, host)));
    assert.deepEqual(paths, [false, false], `${host.name} can still be reached`);
  },
  repair: () => stage.networks.reconnect(stage.indexOf(host)),
});

export const damagePython = (copy: PackageCopy, host: DaemonProcess): Fault => ({
  inject() {
    copy.damage();
    // Running instances have already loaded the package.
    assert.ok(killPythonInstances(host) > 0, `${host.name} has no Python instance`);
  },
  repair: () => copy.repair(),
});

export const blockService = (stage: Stage, host: DaemonProcess, address: string): Fault => ({
  inject: () => stage.networks.setUnreachable(stage.indexOf(host), address, true),
  repair: () => stage.networks.setUnreachable(stage.indexOf(host), address, false),
});
