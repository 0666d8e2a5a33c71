/**
 * The simulated worker's cache partitions. The worker either runs the production partition manager on an emulated
 * resctrl, or only counts cache ways, as a node without resctrl does.
 */
import type { Clock } from '../../../node/base/lib/ports.ts';
import { EmulatedResctrl } from '../../../node/llc/emulator/emulator.ts';
import { PartitionManager } from '../../../node/llc/partitions/manager.ts';
import type { Partitions } from '../../../node/llc/partitions/types.ts';
import { UnenforcedPartitions } from '../../../node/llc/partitions/unenforced.ts';
import type { Topology } from '../../../node/llc/types.ts';
import { SimulatedProcesses } from '../../external/resctrl/simulated-machine.ts';
import { silentLogger } from '../../support/silent-logger.ts';
import { CLOSIDS, type Server, socketOf } from './scenarios.ts';

export const topologyOf = ({ domains, sockets, cores, ways, wayBytes }: Server): Topology => ({
  source: 'sysfs',
  cpuModel: 'simulated',
  domains: Array.from({ length: domains }, (_, id) => ({
    id,
    ways,
    wayBytes,
    socket: socketOf({ domains, sockets }, id),
    cpus: Array.from({ length: cores }, (_, core) => id * cores + core),
  })),
});

export function partitionsOf(
  server: Server,
  isEnforced: boolean,
  clock: Clock,
  onMaskWrite = (): void => {},
): Partitions {
  const topology = topologyOf(server);
  if (!isEnforced) return new UnenforcedPartitions({ reason: 'no resctrl' }, { topology });
  const machine = { ...server, domains: topology.domains, closids: CLOSIDS, rmids: null };
  const fs = new EmulatedResctrl({ machine }, { processes: new SimulatedProcesses(), clock });
  const write = fs.write.bind(fs);
  fs.write = (path, text) => {
    if (path.endsWith('schemata')) onMaskWrite();
    return write(path, text);
  };
  return new PartitionManager(
    {},
    {
      fs,
      topology,
      clock,
      nodeId: 'server',
      logger: silentLogger,
      note: { load: async () => null, save: async () => {} },
      threadsOf: async () => [],
      listFamilies: async () => () => [],
    },
  );
}
