/** Executes one program: prepares its workspace, starts it through the driver, collects its results and cleans up. */
import { isValid } from '../../../protocols/schema/check.ts';
import { FileName } from '../../../protocols/schema/fields.ts';
import { fail, messageOf, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { isFull } from '../../base/os/disk-space.ts';
import type { Driver, ProcessExit, ProcessSpec } from '../process/driver.ts';
import {
  type Collected,
  invalidRun,
  KILLED,
  type LaunchedProcess,
  type LaunchFailure,
  notStarted,
} from '../process/launch.ts';
import type { RunRequest, WorkspaceServices } from '../workspace/step.ts';
import { Workspace } from '../workspace/workspace.ts';
import type { EphemeralTracker, Writer } from './ephemeral/tracker.ts';

type Launch = Outcome<LaunchedProcess, LaunchFailure>;

export interface ExecutionServices extends WorkspaceServices {
  readonly ephemeral?: Pick<EphemeralTracker, 'watch'> | undefined;
}

/** Launches the program of a run. Never rejects, and a failed launch leaves no process or file behind. */
export async function execute(
  request: RunRequest,
  driver: Driver,
  services: ExecutionServices,
): Promise<Launch> {
  const { process, kill } = request;
  if (!isValid(FileName, process.fileName))
    return invalidRun('the name of the file is not usable as a file name');
  let workspace: Workspace | null = null;
  let launch: Launch;
  try {
    workspace = await Workspace.create(request, services);
    launch = await start(workspace, driver, kill, services);
  } catch (error) {
    launch = kill.aborted ? fail(KILLED) : explain(error);
  }
  if (!launch.ok) await workspace?.cleanup(false);
  return launch;
}

async function start(
  workspace: Workspace,
  driver: Driver,
  kill: AbortSignal,
  { ephemeral }: ExecutionServices,
): Promise<Launch> {
  const spec = await workspace.prepare();
  if (!spec.ok) return spec;
  const writer = ephemeral && writerOf(spec.value);
  let pid: number | undefined;
  const unwatch = writer && ephemeral.watch({ ...writer, pid: () => pid });
  // A plain handler gets no last scan, because such processes are replaced often, and the launcher cleans up faster.
  const mayRemove = spec.value.mayRemove && !(writer?.target.hasLayers || writer?.writer === 'command');
  const exit = Promise.withResolvers<void>();
  let collected: Collected = {};
  let removal: Promise<boolean> | undefined;
  const onExit = async ({ isRemoved, wasStopped }: ProcessExit): Promise<boolean> => {
    exit.resolve();
    collected = await workspace.collect(wasStopped);
    await unwatch?.(!isRemoved);
    if (spec.value.launch.job.kind !== 'build') return workspace.cleanup(isRemoved);
    // Removing a build's packages and caches can take minutes, for which its deploy need not wait.
    removal = workspace.cleanup(isRemoved);
    return false;
  };
  using onFailure = new DisposableStack();
  onFailure.defer(() => void unwatch?.(false));
  const started = await driver.start({ ...spec.value, mayRemove, onExit }, kill);
  if (!started.ok) return started;
  onFailure.move();
  pid = started.value.pid;
  spec.value.control.noteStart(pid);
  const ended = started.value.ended.then((end) => end && { ...end, collected, ...(removal && { removal }) });
  return succeed({ ...started.value, ended, exited: Promise.race([exit.promise, ended]) });
}

/** Returns undefined for builds and single runs, whose files are not expected to last. */
function writerOf({ launch, directory, access }: Omit<ProcessSpec, 'onExit'>): Writer | undefined {
  const { taskId, job, resident, process } = launch;
  const deployed = access.image?.root ?? access.bundles?.code;
  if (deployed === undefined || (resident === undefined && job.kind !== 'command')) return undefined;
  const target = {
    directory,
    deployed,
    imageDirectory: access.image ? (access.cwd ?? '/') : null,
    hasLayers: access.layers !== undefined,
    mounts: process.volumes ?? [],
    // File times follow the machine's clock, and not the node's corrected one.
    startedAtMs: Date.now(),
  };
  const writer = job.kind === 'command' || job.kind === 'worker' ? job.kind : 'instance';
  return { taskId, writer, target, resident };
}

function explain(error: unknown): Launch {
  const reason = messageOf(error);
  if (isFull(error)) return fail({ code: 'NO_ROOM', message: `the disk of the node is full: ${reason}` });
  const { code = '' } = error as NodeJS.ErrnoException;
  const remedy = ['ENOMEM', 'EAGAIN'].includes(code) ? '; free memory on the node' : '';
  return notStarted(`the program could not be started: ${reason}${remedy}`);
}
