/**
 * Starts a handler's runtime. A resident process gets its calls through pipes. A single-use process finds its one call
 * on standard input and appends its frames to a file, which is read after it has exited.
 */

import { delimiter, join } from 'node:path';
import { Readable } from 'node:stream';
import { INLINE_OUTPUT_BYTES } from '../../../protocols/schema/fields.ts';
import { isServer, MAX_VALUE_BYTES } from '../../../protocols/schema/function.ts';
import { hasBehaviour } from '../../../protocols/schema/runtime-revision.ts';
import { variableOf } from '../../../protocols/schema/secret.ts';
import { DEFAULT_TENANT } from '../../../protocols/schema/tenant.ts';
import { formatBytes } from '../../base/lib/format.ts';
import { systemMs } from '../../base/lib/ports.ts';
import { PRIVATE_PORT_ON_NODE } from '../../code/runtimes/http/runtime.ts';
import {
  type Call,
  callVariables,
  encodeCall,
  headerField,
  MAX_SINGLE_USE_BYTES,
} from '../../code/runtimes/protocol.ts';
import { RUNTIMES } from '../../code/runtimes/registry.ts';
import type { HandlerOptions } from '../../code/runtimes/types.ts';
import { type Collected, invalidRun, notStarted } from '../process/launch.ts';
import { type AttemptJob, processTypeOf } from '../workload.ts';
import { exempt } from './directories.ts';
import { addEntries } from './entries.ts';
import { imageCommand } from './image.ts';
import { replayFrames } from './replay-frames.ts';
import { expose, findInterpreter } from './runtime.ts';
import type { LaunchPlan, RunContext, StepFactory, WorkspaceServices } from './step.ts';
import { UntrustedEntry } from './untrusted-entry.ts';

/** The name of the file for response frames. It is in the run directory, outside the working directory and /tmp. */
const RESPONSE_FILE = 'response';

export const STOPPED: Collected = { problem: 'the handler was stopped' };
export const EXITED_EARLY: Collected = {
  problem:
    'the process exited before the handler returned; return a value instead of exiting, and see its standard error',
};

export const handlerStep: StepFactory = (run, services) => {
  const { process, job, directory } = run;
  const handler = process.deployment?.handler;
  if (handler == null || job.kind === 'build' || job.kind === 'command' || job.kind === 'compile')
    return null;
  return {
    async prepare(plan) {
      if ((process.args ?? []).length > 0)
        return invalidRun('a handler takes an event, not arguments; remove the argument template');
      const interpreter = findInterpreter(run, services);
      if (!interpreter.ok) return interpreter;
      const isNetworkShared = services.isolator.sharesNetwork(plan.access);
      const wantsPrivatePort = isNetworkShared && isServer(process) && hasBehaviour(process, 'privatePort');
      if (plan.access.privatePort ?? (wantsPrivatePort && services.isolator.lacks.privatePort === undefined))
        plan.access.privatePort = handler.port ?? PRIVATE_PORT_ON_NODE;
      const options: HandlerOptions = {
        handler,
        interpreter: interpreter.value,
        // All that a confined program listens on is private.
        isNetworkShared: isNetworkShared && !plan.access.isConfined,
        privatePort: plan.access.privatePort,
        graceMs: hasBehaviour(process, 'gracefulStop') ? process.graceMs : undefined,
        healthPath: process.healthPath,
        timeLimitMs: run.policy.timeLimitMs,
        variables: [
          ...(process.environment ?? []).map(({ name }) => name),
          ...process.secrets.flatMap(({ name }) => variableOf(name) ?? []),
        ],
        processType: processTypeOf(run),
        codeDirectory: plan.codeDirectory,
        environmentDirectory: plan.environmentDirectory,
        revision: plan.revision,
        virtualEnvironment: plan.virtualEnvironment,
        layers: plan.layers,
        responsePath: run.resident ? null : join(directory, RESPONSE_FILE),
        function: {
          ...(process.function ?? { name: process.fileName, version: 1 }),
          memoryBytes: services.isolator.memoryLimitBytes(process.memoryBytes),
        },
      };
      const found = plan.image
        ? imageCommand(options, plan.image.program)
        : RUNTIMES[handler.runtime].handlerCommand(options);
      if (!found.ok) return notStarted(found.error);
      const command = found.value;
      plan.program = command.words;
      plan.runtimeVariables = command.variables;
      if (command.aliases !== undefined) await linkAliases(command.aliases, plan, run);
      if (run.resident || !('runId' in job)) return expose(command, plan, run, services);
      plan.allowance.bytes += MAX_SINGLE_USE_BYTES;
      plan.access.fileBytes = MAX_SINGLE_USE_BYTES;
      plan.input = () =>
        encodeCall(callOf(job), systemMs(services.clock) + run.policy.timeLimitMs).toString();
      return expose(command, plan, run, services);
    },
    ...(run.resident === undefined && {
      collect: async (wasStopped: boolean) => (wasStopped ? STOPPED : readResponse(run, services)),
    }),
  };
};

export async function linkAliases(
  aliases: Readonly<Record<string, string>>,
  plan: LaunchPlan,
  run: RunContext,
): Promise<void> {
  const directory = join(run.directory, 'bin');
  const links = Object.entries(aliases).map(([name, program]) => [`bin/${name}`, program, 'link'] as const);
  await addEntries([['bin', null], ...links], plan, run);
  exempt(plan, 1 + links.length);
  const { PATH = [] } = plan.runtimeVariables;
  plan.runtimeVariables = { ...plan.runtimeVariables, PATH: [directory, PATH].flat().join(delimiter) };
}

/** The call that a durable run makes to its handler. */
export const callOf = (job: AttemptJob): Call => ({
  id: headerField(job.runId),
  event: Buffer.from(job.parameters?.trim() || '{}'),
  traceparent: job.traceparent,
  callers: job.callers,
  variables: callVariables(job),
});

async function readResponse(
  { name, user, directory, kill, policy }: RunContext,
  { functions }: WorkspaceServices,
): Promise<Collected> {
  await using file = await UntrustedEntry.open(directory, RESPONSE_FILE, user.user.uid);
  if (file === null || file.isDirectory || file.size === 0) return EXITED_EARLY;
  if (file.size > MAX_SINGLE_USE_BYTES)
    return {
      problem: `the return value is larger than ${formatBytes(MAX_VALUE_BYTES)}; write it to an output file instead`,
    };
  const response = await replayFrames(
    file.read(kill),
    headerField(name),
    policy.tenant?.name ?? DEFAULT_TENANT,
  );
  if (response === null) return EXITED_EARLY;
  return 'value' in response ? storeValue(response.value, { functions }) : response;
}

/** Stores a handler's return value. A small value goes into the report, and a large one into the blob store. */
export async function storeValue(
  value: Uint8Array,
  { functions }: Pick<WorkspaceServices, 'functions'>,
): Promise<Collected> {
  if (value.length <= INLINE_OUTPUT_BYTES) return { value: { json: Buffer.from(value).toString() } };
  const stored = await functions().blobs.ingest(Readable.from([value]), MAX_VALUE_BYTES, {
    mayUseReserve: true,
  });
  return stored.ok
    ? { value: stored.value }
    : { problem: `the return value could not be stored: ${stored.error.message}` };
}
