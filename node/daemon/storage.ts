/**
 * Opens the data directory. The executor is created in this stage, because files left by earlier runs may be what
 * fills the disk.
 */

import { join } from 'node:path';
import type { Task } from '../../protocols/schema/task.ts';
import {
  type NetworkPolicy,
  type OutboundDependencies,
  OutboundPolicy,
} from '../base/net/outbound-policy.ts';
import { LoopbackGuard } from '../base/os/loopback-guard.ts';
import { lacksDescriptors } from '../base/os/open-files.ts';
import { SocketOwners } from '../base/os/socket-owners.ts';
import { KeyRing } from '../base/secrets/key-ring.ts';
import { NEEDS_SANDBOX } from '../code/environments/proxy/build-network.ts';
import { EphemeralTracker } from '../worker/exec/ephemeral/tracker.ts';
import type { ProcessExecutorOptions } from '../worker/exec/process-executor.ts';
import { chooseRunAs } from '../worker/isolation/run-user.ts';
import { IsolationError } from '../worker/isolation/types.ts';
import { openWorkDirectory } from '../worker/isolation/work-directory.ts';
import type { Observer } from '../worker/observation/observer.ts';
import type { AcquireVolume } from '../worker/process/volumes.ts';
import { ClockKeeper, stepWarning } from './clock.ts';
import type { NodeConfig } from './config/config.ts';
import type { Context, StartOptions } from './context.ts';
import { openDataDirectory, openDisk } from './data-directory.ts';
import { DescriptorWatch } from './descriptor-watch.ts';
import { FunctionSupport } from './function-support.ts';

export type StorageParts = Awaited<ReturnType<typeof openStorage>>;

interface LaterStages {
  readonly acquireVolume: AcquireVolume;
  readonly networkPolicy: NetworkPolicy & Pick<OutboundDependencies, 'isExempt'>;
  readonly ensureBlob: (sha256: string) => Promise<boolean>;
  readonly onOutput: (sha256: string) => void;
  readonly taskOf: (taskId: string) => Task | undefined;
}

export async function openStorage(
  context: Context,
  { ensureBlob, onOutput, taskOf, acquireVolume, networkPolicy }: LaterStages,
) {
  const { config, options, system, stack, clock, log, health, onChange } = context;

  const disk = await openDisk(config, { clock, onChange, logger: log('disk') });
  const { reserve, ballast } = disk;
  const launcher = await system.openLauncher({ folder: join(config.dataDir, 'launcher') }, log('launcher'));
  if (!launcher.ok)
    throw new IsolationError('LAUNCHER', `it has no launcher for programs: ${launcher.error}`);
  // The partitions and the observer are opened by a later stage, which replaces these.
  const cache = { isPartitioned: (): boolean => false, observer: null as Observer | null };
  const ephemeral = new EphemeralTracker({ clock });
  const executor = system.createExecutor(
    executorOptions(config, options, () => config.cacheTimeSharing && !cache.isPartitioned()),
    {
      clock,
      logger: log('worker'),
      disk: disk.watch,
      ephemeral,
      taskOf,
      acquireVolume,
      networkPolicy,
      observe: (program) => cache.observer?.watch(program),
      shortage: () => reserve.shortage,
      functions: () => functions.services,
      launcher: stack.use(launcher.value),
    },
  );
  const makeRoom = async (): Promise<boolean> => (await ballast.release()) || executor.sweep();
  const { store, token, apiToken, blobStore } = await openDataDirectory(context, disk, makeRoom);
  await stack.use(new ClockKeeper(config.dataDir, { clock, logger: log('clock') })).start();
  const loopback = new LoopbackGuard({ sockets: new SocketOwners(), clock });
  const { listAddresses, lookUp: lookup } = system;
  const outbound = new OutboundPolicy(config, { ...networkPolicy, listAddresses, lookup, clock });
  const functions: FunctionSupport = new FunctionSupport(
    { ...config, searchPath: options.searchPath, environment: options.environment ?? {} },
    {
      system,
      blobs: blobStore,
      ensureBlob,
      onOutput,
      permitFor: outbound.permitFor,
      shortage: () => reserve.shortage,
      guardLoopback: () => loopback.enter(),
      clock,
      logger: log('worker'),
    },
  );
  const keys = await KeyRing.open(join(config.dataDir, 'cluster-key'));
  const descriptors = new DescriptorWatch({ lacksDescriptors, clock, logger: log('daemon') });
  context.startServices(descriptors);
  health.add('descriptors-short', () => descriptors.healthWarning);
  health.add('disk-low', () => reserve.shortage);
  health.add('clock-step', () => stepWarning(clock));
  health.add('blob-damaged', () => blobStore.healthWarning);
  for (const [code, check] of executor.healthChecks) health.add(code, check);
  health.add('builds-unconfined', () =>
    config.builds && config.buildNetwork === 'proxy' && !executor.sandboxed ? NEEDS_SANDBOX : null,
  );
  health.add('disk-uncounted', () => disk.watch?.healthWarning);
  return {
    outbound,
    reserve,
    executor,
    ephemeral,
    cache,
    store,
    token,
    apiToken,
    blobStore,
    loopback,
    functions,
    keys,
  };
}

function executorOptions(
  config: NodeConfig,
  { searchPath, lang }: Pick<StartOptions, 'searchPath' | 'lang'>,
  sharesCacheInTime: () => boolean,
): ProcessExecutorOptions {
  const { dataDir, diskLimit, sandbox, sandboxNetwork, allowNetwork } = config;
  const directory = join(dataDir, 'work');
  return {
    directory,
    openDirectory: config.workDir ?? openWorkDirectory(directory),
    hidden: [dataDir],
    searchPath,
    ...(lang && { lang }),
    isolation: {
      runAs: chooseRunAs(config),
      sandbox,
      sandboxNetwork,
      allowNetwork,
      sharesCacheInTime,
      // These are getters because a configuration reload can change the limits between two programs.
      limits: {
        get memoryBytes() {
          return config.memoryLimit;
        },
        get cpus() {
          return config.cpuLimit;
        },
        get processes() {
          return config.processLimit;
        },
        get openFiles() {
          return config.openFileLimit;
        },
        fileBytes: diskLimit,
      },
    },
  };
}
