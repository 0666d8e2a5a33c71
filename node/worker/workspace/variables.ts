/** Builds the complete set of environment variables for a run. Nothing else is inherited. */

import { lutimes, unlink } from 'node:fs/promises';
import { delimiter } from 'node:path';
import { variableOf } from '../../../protocols/schema/secret.ts';
import { fitsSockets, shortPathTo } from '../../base/os/short-path.ts';
import { withLayerPaths } from '../../code/runtimes/layers.ts';
import { loginName } from '../isolation/accounts.ts';
import type { LaunchSpec } from '../process/launch.ts';
import type { AttemptJob, Workload } from '../workload.ts';
import { makeLink } from './directories.ts';
import { homeOf, temporaryDirectoryOf } from './layout.ts';
import { PREPARED, type RunContext, type StepFactory, type Variables } from './step.ts';

/** Linux takes no environment variable above 128 KiB (MAX_ARG_STRLEN, execve(2)). */
export const MAX_PARAMETERS_VARIABLE_BYTES = 100 * 1024;
/** Cleaners of /tmp remove entries that have not been touched for days. */
const TOUCH_INTERVAL_MS = 3_600_000;

/** Variables that are lists, with their separators. A task adds to the runtime's value and does not replace it. */
const LISTS = new Map([
  ['PATH', delimiter],
  ['PYTHONPATH', delimiter],
  ['NODE_PATH', delimiter],
  ['LD_LIBRARY_PATH', delimiter],
  ['NODE_OPTIONS', ' '],
  ['GUNICORN_CMD_ARGS', ' '],
]);

export const variablesStep: StepFactory = (run, { searchPath, lang, isolator }) => {
  const links = new AsyncDisposableStack();
  return {
    cleanup: () => links.disposeAsync(),
    async prepare(plan) {
      const user = loginName(run.user.user);
      // Prefer the full path over /tmp: it shares a mount with the working directory, so renames between them work.
      const temporary = temporaryDirectoryOf(run);
      const isShort = fitsSockets(temporary);
      const usesPath = (isShort || !isolator.sandboxed) && plan.access.scratch?.['/tmp'] === temporary;
      const path = usesPath && !isShort ? await linkTo(temporary, run, links) : temporary;
      const secret = run.process.secrets.flatMap((each) => {
        const name = variableOf(each.name);
        return name === null ? [] : [{ name, value: Buffer.from(each.value).toString() }];
      });
      const declared = run.job.kind !== 'build' ? [...(run.process.environment ?? []), ...secret] : [];
      const written = Object.fromEntries(declared.map(({ name, value }) => [name, value]));
      const own = { ...plan.image?.variables, ...written };
      const ofTask = { ...written, ...plan.amendedVariables?.(own) };
      const ofRuntime = {
        ...plan.defaultVariables?.(own),
        ...withLayerPaths(plan.runtimeVariables, plan.layers),
      };
      const untrusted = plan.image
        ? { ...ofRuntime, ...plan.image.variables, ...ofTask }
        : merge(ofRuntime, { ...('PATH' in ofRuntime && { PATH: searchPath }), ...ofTask });
      plan.environment = {
        PATH: searchPath,
        HOME: homeOf(run, plan),
        TMPDIR: usesPath ? path : '/tmp',
        LANG: lang,
        USER: user,
        LOGNAME: user,
        ...untrusted,
        ...plan.environment,
        ...(run.resident || !('runId' in run.job)
          ? residentVariables(run)
          : variablesOf({ ...run, job: run.job })),
      };
      return PREPARED;
    },
  };
};

/** Returns a short path of the directory, or its own if /tmp is not writable. */
async function linkTo(
  directory: string,
  { owner }: RunContext,
  links: AsyncDisposableStack,
): Promise<string> {
  const { link, target, path } = shortPathTo(directory);
  try {
    await makeLink(target, link, owner);
  } catch {
    return directory;
  }
  // The run may have removed or replaced the link. Neither call follows one.
  const touch = () => lutimes(link, new Date(), new Date()).catch(() => undefined);
  links.use(setInterval(touch, TOUCH_INTERVAL_MS).unref());
  links.defer(() => unlink(link).catch(() => undefined));
  return path;
}

function merge(ofRuntime: Variables, ofTask: Variables): Variables {
  const merged = { ...ofRuntime, ...ofTask };
  for (const [name, separator] of LISTS)
    if (ofRuntime[name] && name in ofTask)
      merged[name] = [ofRuntime[name], ofTask[name]].filter(Boolean).join(separator);
  return merged;
}

/**
 * The variables of a resident process. The run id and attempt let `reaper.ts` recognize the process during cleanup.
 * The variables of each run arrive later, with that run's call.
 */
const residentVariables = ({ name, attempt, taskId, process }: LaunchSpec): Variables => ({
  FSCHED_RUN_ID: name,
  FSCHED_ATTEMPT: String(attempt),
  FSCHED_TASK_ID: taskId,
  FSCHED_CONCURRENCY: String(process.concurrency),
});

/** The environment variables that describe a run to its program. */
export function variablesOf({ taskId, job }: Workload<AttemptJob>): Record<string, string> {
  const { runId, attempt, inputSize, parameters, traceparent } = job;
  return {
    // OpenTelemetry's convention for passing the trace context to a child process.
    ...(traceparent !== undefined && { TRACEPARENT: traceparent }),
    FSCHED_RUN_ID: runId,
    FSCHED_ATTEMPT: String(attempt),
    FSCHED_TASK_ID: taskId,
    FSCHED_INPUT_SIZE: String(inputSize),
    ...(parameters !== null && parametersVariables(parameters)),
  };
}

/**
 * Parameters that are too large for a variable are only on standard input. The size variable shows that they exist.
 */
function parametersVariables(parameters: string): Record<string, string> {
  const bytes = Buffer.byteLength(parameters);
  const size = { FSCHED_PARAMETERS_BYTES: String(bytes) };
  return bytes > MAX_PARAMETERS_VARIABLE_BYTES ? size : { ...size, FSCHED_PARAMETERS: parameters };
}
