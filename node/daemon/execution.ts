/** Builds and starts what executes programs: attempts of runs, sites of calls, cache partitions and profilers. */

import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import type { NodeEnforcement } from '../../protocols/schema/capacity.ts';
import type { Logger } from '../base/lib/ports.ts';
import { StartError } from '../base/lib/start-error.ts';
import { SiteSet } from '../calls/host/site-set.ts';
import { DEFAULT_POOL_LIMITS } from '../llc/allocation/types.ts';
import { type ChosenPartitions, choosePartitions, partitionFiles } from '../llc/choose-partitions.ts';
import { TRAFFIC_ROUND_MS, TrafficLimit } from '../llc/traffic-limit.ts';
import { COMMON_INTERPRETERS } from '../master/inputs/submission.ts';
import { AttemptService } from '../worker/attempt-service.ts';
import { Interpreters } from '../worker/interpreters.ts';
import { cachegrindProfiler } from '../worker/profilers/one-pass.ts';
import { ProfilerSet, resctrlProfiler, wallclockProfiler } from '../worker/profilers/profiler-set.ts';
import type { ClusterParts } from './cluster.ts';
import type { Context } from './context.ts';
import { apiTokenFile } from './data-directory.ts';
import { openObserver } from './observation.ts';
import { deliverGivenBack, deliverReport, deliverStarted } from './rpc-router.ts';
import { GracefulShutdown } from './shutdown.ts';
import type { StorageParts } from './storage.ts';
import type { SyncParts } from './sync.ts';
import { openVolumes } from './volumes.ts';

export type ExecutionParts = Awaited<ReturnType<typeof openExecution>>;

export async function openExecution(
  context: Context,
  parts: StorageParts & ClusterParts & SyncParts,
  announce: () => void,
) {
  const { config, options, stack, clock, ports, log, health, onChange } = context;
  const { reserve, executor, blobStore } = parts;
  const { common, stateStore, mesh, traces } = parts;
  const { blobSync } = parts;

  const llc = await openPartitions(context, { nodeId: mesh.id, onChange, logger: log('llc') });
  const { partitions, topology } = llc;
  parts.cache.isPartitioned = () => partitions.partitionsCalls;
  parts.cache.observer = openObserver(context, parts, llc);
  const volumes = openVolumes(context, parts, topology);
  const profilers = new ProfilerSet(
    [
      resctrlProfiler({ enforces: () => enforcementOf(llc) === 'enforced' }),
      cachegrindProfiler(options.searchPath, join(config.dataDir, 'valgrind')),
      wallclockProfiler,
    ],
    { logger: log('profilers') },
  );
  const traffic = new TrafficLimit(
    { domains: topology.domains, peak: config.memoryBandwidth ?? Number.POSITIVE_INFINITY },
    { processesOn: ({ cpus }) => executor.processesOn(cpus) },
  );
  if (llc.kind === 'resctrl' || llc.kind === 'emulated')
    stack.defer(clock.every(TRAFFIC_ROUND_MS, () => traffic.review()));
  const attempts = stack.use(
    new AttemptService(
      { outputLimitBytes: config.outputLimitBytes },
      {
        ...ports,
        ...traces,
        logger: log('worker'),
        topology,
        executor,
        shortage: () => reserve.shortage,
        instrument: (measure) => profilers.instrument(measure),
        partitions,
        taskFile: async ({ sha256 }) =>
          (await blobSync.ensureDespiteOutage(sha256)) ? blobStore.path(sha256) : null,
        async readEvent({ sha256 }) {
          const blob = (await blobSync.ensureDespiteOutage(sha256)) ? await blobStore.open(sha256) : null;
          return blob && text(blob.content);
        },
        onChange,
        deliverStarted: (notice) => deliverStarted(notice, common),
        deliverReport: (report) => deliverReport(report, common),
      },
    ),
  );
  const sites = attempts.attach(
    (resources) => new SiteSet({ ...resources, isSaturated: (domain) => traffic.isSaturated(domain) }),
  );

  stateStore.onApplied((command, { ok }) => {
    if (ok && /^(tenant|member)-/.test(command.type)) executor.reviewNetwork();
    if (!ok || command.type !== 'task-delete') return;
    executor.forgetTask(command.taskId);
    attempts.forgetTask(command.taskId);
  });
  stateStore.onReplaced(() => executor.reviewNetwork());

  const enforcement = (): NodeEnforcement => enforcementOf(llc);
  const interpreters = new Interpreters(
    { names: COMMON_INTERPRETERS, searchPath: options.searchPath },
    { clock },
  );
  const shutdown = new GracefulShutdown(config, {
    ...common,
    attempts,
    announce,
    deliverGivenBack: (attempt) => deliverGivenBack(attempt, common),
    logger: log('worker'),
  });
  health.add('resources-short', () => attempts.healthWarning);
  health.add('resctrl-crowded', () => partitions.healthWarning);
  health.add('stopping', () => shutdown.healthWarning);
  return { attempts, sites, volumes, topology, profilers, interpreters, enforcement, shutdown };
}

export async function startExecution(context: Context, parts: StorageParts & ExecutionParts): Promise<void> {
  const { config, stack, log } = context;
  const { reserve, executor, functions } = parts;
  const { attempts, profilers, interpreters } = parts;

  await attempts.start();
  await parts.volumes.start();
  await stack.use(functions).start(executor.openRoot, executor.root ?? undefined);
  // The work directory may be on a different file system than the data directory.
  if (executor.root !== null) reserve.include(executor.root);
  await reserve.start();
  stack.defer(() => reserve.stop());
  if (executor.connectsAsDaemon) {
    const message =
      "programs run as the daemon's user and can reach its API, so that user also needs a token on loopback";
    log('rest').warn({ tokenFile: apiTokenFile(config) }, message);
  }
  await profilers.start();
  await interpreters.start();
  stack.defer(() => interpreters.stop());
}

async function openPartitions(
  { config, options: { emulate, searchPath }, system }: Context,
  node: { readonly nodeId: string; readonly onChange: () => void; readonly logger: Logger },
): Promise<ChosenPartitions> {
  const { llc, llcGeometry, dataDir, poolBandwidth, runBandwidth } = config;
  const pool = { ...DEFAULT_POOL_LIMITS, bandwidthPercent: poolBandwidth };
  const topology = await system.discoverTopology({ geometry: llcGeometry });
  const chosen = await choosePartitions(
    { mode: llc, ...partitionFiles(dataDir), pool, runBandwidth, searchPath },
    { ...node, topology, clock: system.clock, ...(emulate && { emulate }) },
  );
  if (!chosen.ok) throw new StartError('RESCTRL', `--llc resctrl: ${chosen.error}`);
  return chosen.value;
}

function enforcementOf({ kind, partitions }: ChosenPartitions): NodeEnforcement {
  if (kind === 'emulated') return 'emulated';
  return kind === 'resctrl' && partitions.view().state === 'holding' ? 'enforced' : 'unenforced';
}
