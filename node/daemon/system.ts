/**
 * The ports through which a daemon reaches its machine and the outside world, with their real adapters. The simulated
 * cluster (test/model/cluster/) replaces them, and runs everything else as it is.
 */
import { NeuralModel } from '../../predictor/model/neural-model.ts';
import type { ModelHost } from '../../predictor/model-host.ts';
import type { Clock } from '../base/lib/ports.ts';
import type { Authority } from '../base/net/authority.ts';
import type { Broker, ConnectBroker } from '../base/net/broker.ts';
import { postBy } from '../base/net/http-client.ts';
import { lookUp } from '../base/net/lookup.ts';
import { systemClock, systemRandom, watchLag } from '../base/os/adapters.ts';
import { listAddresses } from '../base/os/interfaces.ts';
import { readMachine } from '../base/os/machine.ts';
import { gatewayInDaemon } from '../calls/gateway/spawn-gateway.ts';
import { spawnHost } from '../calls/sources/spawn-host.ts';
import { openMesh } from '../cluster/mesh/libp2p-mesh.ts';
import type { Mesh } from '../cluster/mesh/types.ts';
import { resticFor } from '../cluster/recovery/repository/restic.ts';
import { openLevelLogStore } from '../cluster/store/level-log-store.ts';
import { RuntimeFinder } from '../code/runtimes/installed.ts';
import type { SearchPlaces } from '../code/runtimes/types.ts';
import { discoverTopology } from '../llc/topology.ts';
import { ProcessExecutor } from '../worker/exec/process-executor.ts';
import { openLauncher } from '../worker/launcher/open-launcher.ts';
import { freezeWith } from '../worker/volumes/freeze.ts';

export type NodeExecutor = Pick<ProcessExecutor, keyof ProcessExecutor>;
export type System = typeof REAL_SYSTEM;

export const REAL_SYSTEM = {
  clock: systemClock,
  random: systemRandom,
  watchLag,
  readMachine,
  discoverTopology,
  openLogStore: openLevelLogStore,

  openLauncher,
  createExecutor: (...words: ConstructorParameters<typeof ProcessExecutor>): NodeExecutor =>
    new ProcessExecutor(...words),
  findRuntimes: (places: SearchPlaces): Pick<RuntimeFinder, 'scan'> => new RuntimeFinder(places),
  freezeWith,
  gatewayInDaemon,
  /** The model trains in a thread. */
  openModel: (): Promise<ModelHost> => NeuralModel.open(),

  listAddresses,
  lookUp,
  openMesh: (...words: Parameters<typeof openMesh>): Promise<Mesh> => openMesh(...words),
  postBy,
  spawnHost,
  // Most clusters have no trigger, so the AMQP client is loaded on first use.
  connectBroker: async (...words: Parameters<ConnectBroker>): Promise<Broker> =>
    (await import('../base/net/amqp.ts')).connectAmqp(...words),
  loadAuthority: async (clock: Clock): Promise<Authority> =>
    (await import('../base/net/acme.ts')).acmeAuthority(clock),
  resticFor,
};
