/** Builds the direct invocation path. */

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { notStarted } from '../../protocols/schema/invocation.ts';
import { Mutex } from '../base/lib/mutex.ts';
import { succeeds } from '../base/lib/or-null.ts';
import { writeDurably } from '../base/os/durable-file.ts';
import { LocalLinks } from '../calls/gateway/call-links.ts';
import { FunctionHistory } from '../calls/logs/history.ts';
import type { OtlpLogs } from '../calls/logs/otlp-logs.ts';
import { QUEUE_BYTES } from '../calls/logs/writer.ts';
import { Invocations } from '../calls/routing/invocations.ts';
import { peerTimeoutMs } from '../calls/routing/node-links.ts';
import type { OutcomeLog } from '../calls/routing/outcome-log.ts';
import { hasRoomToReload, Reloader, SAVE_MS } from '../calls/routing/reloader.ts';
import { sampleSize } from '../code/runtimes/event-size.ts';
import { createLocalStarts } from '../master/budgets/local-starts.ts';
import { textOf, warnOfFiles } from '../master/functions/ephemeral-advice.ts';
import { type ClusterParts, otlpResource } from './cluster.ts';
import type { Context } from './context.ts';
import type { ExecutionParts } from './execution.ts';
import type { MasterParts } from './master.ts';
import type { MembershipParts } from './membership.ts';
import type { StorageParts } from './storage.ts';
import { isStoredStateWhole } from './stored-state.ts';

export interface InvocationParts {
  readonly invocations: Invocations;
  /** The gateways need the invocations, so they set this later. */
  readonly gatewayAddress: { next: () => string | null };
}

export async function openInvocations(
  context: Context,
  parts: StorageParts & ClusterParts & MasterParts & ExecutionParts & MembershipParts,
): Promise<InvocationParts> {
  const { config, stack, log, ports } = context;
  const { common, consensus, digests, traces, master, sites, shutdown, reserve } = parts;
  const staleMs = (): number | null => (master() === null ? digests.staleMs() : 0);
  const history = new FunctionHistory(join(config.dataDir, 'function-logs'), config, {
    ...ports,
    stateStore: common.stateStore,
    isCurrent: () => staleMs() !== null,
    // Leave a margin above the disk reserve, so that writing function logs never takes the node out of service.
    hasRoom: () => {
      const { status } = reserve;
      return status === null || (!status.isLow && status.freeBytes > status.reserveBytes + QUEUE_BYTES.node);
    },
    exporter: stack.use(await openExporter(context, common.mesh.id)),
    logger: log('logs'),
  });
  await history.start();
  stack.defer(() => history.stop());
  parts.ephemeral.onFound = (taskId, files) => {
    const { stateStore } = common;
    const task = stateStore.task(taskId);
    if (task === undefined) return;
    const text = `[${textOf(warnOfFiles(task.name, files, task, stateStore.volumes))}]\n`;
    history.writerFor(task)({ requestId: null, stream: 'stderr', text });
  };
  parts.volumes.logs.write = (task, text) =>
    history.writerFor(task)({ requestId: null, stream: 'stderr', text: `[${text}]\n` });
  const links = new LocalLinks(ports.clock);
  stack.defer(() => links.close());
  const cpus = parts.topology.domains.reduce((sum, domain) => sum + domain.cpus.length, 0);
  const gatewayAddress = { next: (): string | null => null };
  const invocations = new Invocations(config, {
    async handOver(taskId, call) {
      const address = gatewayAddress.next();
      return address === null ? notStarted('its node has no gateway now') : links.call(address, taskId, call);
    },
    callGateway: (address, taskId, call) => links.call(address, taskId, call),
    ...common,
    ...traces,
    leader: () => consensus.status().leader,
    staleMs,
    peerTimeoutMs: peerTimeoutMs(config.electionTimeoutMs),
    isStoredStateWhole: () => isStoredStateWhole(consensus, common.stateStore, common.mesh.id),
    isRemoved: () => parts.membership.isRemoved,
    localStarts: createLocalStarts(config, { ...common, self: common.mesh.id, keys: parts.keys }),
    history,
    onUse: (taskId): void => reloader.noteUse(taskId),
    sites,
    usage: parts.executor.usage,
    cpus,
    sizeOf: sampleSize,
    logger: log('invoke'),
  });
  await keepOutcomes(context, invocations.outcomes);
  const path = join(config.dataDir, 'recent-functions.json');
  const reloader = new Reloader({
    ...common,
    file: { read: () => readFile(path, 'utf8'), write: (text) => writeDurably(path, text) },
    isCurrent: () => invocations.lease.wasCurrent && staleMs() !== null,
    hasRoom: () =>
      hasRoomToReload({
        ...parts.executor.readMemory(),
        cpus,
        callCpus: invocations.callCpus,
        processes: parts.topology.domains.flatMap((domain) => parts.executor.processesOn(domain.cpus)),
      }),
    hasBeenFull: () => parts.attempts.hasBeenFull,
    callMaster: invocations.callMaster,
  });
  reloader.start();
  stack.defer(() => reloader.stop());
  shutdown.beforeDrains((signal) => invocations.awaitMoves(signal));
  shutdown.onDrain((signal) => invocations.drain(signal));
  return { invocations, gatewayAddress };
}

/** A missing or damaged file costs only the memory of earlier failures. */
async function keepOutcomes({ config, clock, stack }: Context, outcomes: OutcomeLog): Promise<void> {
  const path = join(config.dataDir, 'failing-functions.json');
  outcomes.load(
    await readFile(path, 'utf8')
      .then(JSON.parse)
      .catch(() => null),
  );
  let saved = outcomes.save();
  const writes = new Mutex();
  const save = (): Promise<void> =>
    writes.take(async () => {
      const text = outcomes.save();
      if (text !== saved && (await succeeds(writeDurably(path, text)))) saved = text;
    });
  stack.defer(save);
  stack.defer(clock.every(SAVE_MS, () => void save()));
}

/** Opens the OTLP log exporter. Returns null, without loading the library, if no collector is configured. */
async function openExporter({ config, clock, log }: Context, node: string): Promise<OtlpLogs | null> {
  if (config.otlpLogsEndpoint === null) return null;
  const { OtlpLogs } = await import('../calls/logs/otlp-logs.ts');
  const resource = otlpResource(config.name, node);
  return new OtlpLogs({ endpoint: config.otlpLogsEndpoint, resource }, { clock, logger: log('logs') });
}
