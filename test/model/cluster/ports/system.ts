/** The ports of one simulated daemon process. */

import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { peerIdFromPrivateKey } from '@libp2p/peer-id';
import type { Clock, Random } from '../../../../node/base/lib/ports.ts';
import { gatewayInDaemon } from '../../../../node/calls/gateway/spawn-gateway.ts';
import { loadKey } from '../../../../node/cluster/mesh/key-file.ts';
import type { System } from '../../../../node/daemon/system.ts';
import type { Topology } from '../../../../node/llc/types.ts';
import type { LauncherClient } from '../../../../node/worker/launcher/launcher-client.ts';
import { succeed } from '../../../../protocols/schema/outcome.ts';
import { CurveFitHost } from '../../../support/curve-fit-host.ts';
import { MemoryDisk, MemoryLogStore } from '../../../support/memory-log-store.ts';
import type { Prng } from '../../simulation/prng.ts';
import { MEMORY, type ProcessFaults, SimulatedExecutor } from './executor.ts';
import { SimulatedMesh } from './mesh.ts';
import type { Network } from './network.ts';
import type { Outside } from './outside.ts';
import type { Execution } from './process.ts';
import type { ProcessClock } from './process-clock.ts';
import { loanPortsOf, SimulatedResident } from './resident.ts';

const TOPOLOGY: Topology = {
  domains: [
    { id: 0, cpus: [0, 1], ways: 8, wayBytes: 2 ** 20 },
    { id: 1, cpus: [2, 3], ways: 4, wayBytes: 2 ** 20 },
  ],
  source: 'sysfs',
  cpuModel: 'simulated',
};
const NODE_24 = {
  runtime: 'node',
  version: '24.0.0',
  platform: 'node-24-simulated',
  executable: '/bin/node',
} as const;
const SLOWEST_SYNC_MS = 8;

/** What all machines of a simulation share. */
export interface Surroundings {
  readonly random: Prng;
  readonly network: Network;
  readonly meshes: Map<string, SimulatedMesh>;
  readonly outside: Outside;
  /** The content of the Raft logs. A log's directory has its index. */
  readonly logs: MemoryDisk[];
  onExecution: (execution: Execution) => void;
}

export interface Machine {
  readonly name: string;
  readonly address: string;
  readonly clock: ProcessClock;
  readonly faults: ProcessFaults;
  /** The CPUs of its only LLC domain. @default two domains with two CPUs each */
  readonly cpus?: number | undefined;
}

function topologyOf({ cpus }: Machine): Topology {
  if (cpus === undefined) return TOPOLOGY;
  const domain = { id: 0, cpus: [...Array(cpus).keys()], ways: 8, wayBytes: 2 ** 20 };
  return { ...TOPOLOGY, domains: [domain] };
}

export const randomOf = (random: Prng): Random => ({
  next: random.next,
  id: () =>
    Array.from({ length: 4 }, () => random.between(0, 0xffff_ffff).toString(16).padStart(8, '0')).join(''),
});

/** A write that is not yet synced is lost if `clock` ends. */
export function logOpener({ logs, random }: Surroundings, clock: Clock): System['openLogStore'] {
  return async ({ directory }) => {
    const file = join(directory, 'CURRENT');
    if (!existsSync(file)) {
      mkdirSync(directory, { recursive: true });
      writeFileSync(`${directory}.mark`, '');
      writeFileSync(file, String(logs.push(new MemoryDisk()) - 1));
    }
    const store = new MemoryLogStore(logs[Number(readFileSync(file, 'utf8'))]);
    store.autoSync = false;
    store.onPending = () => void clock.after(random.between(1, SLOWEST_SYNC_MS), () => store.sync());
    return store;
  };
}

export function simulatedSystem(machine: Machine, surroundings: Surroundings): System {
  const { clock, address } = machine;
  const random = randomOf(surroundings.random.fork());
  let executor: SimulatedExecutor | undefined;
  const ports = loanPortsOf((pid) => {
    const process = executor?.processes.get(pid);
    return process instanceof SimulatedResident ? process : undefined;
  });
  const loop = { idleMs: () => clock.monotonicMs(), busyMs: () => 0 };
  return {
    ...surroundings.outside.portsOf(clock, random),
    clock,
    random,
    watchLag: () => () => 0,
    readMachine: () => ({
      cpus: machine.cpus ?? 4,
      memoryBytes: MEMORY.totalBytes,
      freeMemoryBytes: MEMORY.availableBytes,
      load1: 0,
    }),
    discoverTopology: async () => topologyOf(machine),
    openLogStore: logOpener(surroundings, clock),
    openLauncher: async () => succeed({ [Symbol.asyncDispose]: async () => undefined } as LauncherClient),
    createExecutor(_options, dependencies) {
      executor = new SimulatedExecutor(
        { ...machine, onExecution: (each) => surroundings.onExecution(each) },
        dependencies,
      );
      return executor;
    },
    findRuntimes: () => ({ scan: async () => [NODE_24] }),
    freezeWith: () => (_pids, work) => work(),
    gatewayInDaemon: () => gatewayInDaemon({ clock, random, ports, loop }),
    openModel: async () => new CurveFitHost(),
    listAddresses: () => [address],
    async openMesh({ keyFile }, dependencies) {
      const id = peerIdFromPrivateKey(await loadKey(keyFile)).toString();
      return new SimulatedMesh(id, { ...surroundings, endpoint: machine }, dependencies);
    },
  };
}
