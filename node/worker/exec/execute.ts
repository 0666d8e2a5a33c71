/** Executes one program: prepares its workspace, starts it through the driver, collects its results and cleans up. */
import { isValid } from '../../../protocols/schema/check.ts';
import { FileName } from '../../../protocols/schema/fields.ts';
import { fail, messageOf, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { isFull } from '../../base/os/disk-space.ts';
import type { Driver, ProcessExit } from '../process/driver.ts';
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

type Launch = Outcome<LaunchedProcess, LaunchFailure>;

/** Launches the program of a run. Never rejects, and a failed launch leaves no process or file behind. */
export async function execute(
  request: RunRequest,
  driver: Driver,
  services: WorkspaceServices,
): Promise<Launch> {
  const { process, job, kill } = request;
  if (!isValid(FileName, process.fileName))
    return invalidRun('the name of the file is not usable as a file name');
  if ((process.graceMs ?? 0) > 0 && job.kind !== 'build' && !driver.capabilities.has('terminate'))
    return notStarted(
      'a grace period needs the native launcher, which this node cannot use; run "fsched doctor" there, or remove the grace period',
    );
  let workspace: Workspace | null = null;
  let launch: Launch;
  try {
    workspace = await Workspace.create(request, services);
    launch = await start(workspace, driver, kill);
  } catch (error) {
    launch = kill.aborted ? fail(KILLED) : explain(error);
  }
  if (!launch.ok) await workspace?.cleanup(false);
  return launch;
}

async function start(workspace: Workspace, driver: Driver, kill: AbortSignal): Promise<Launch> {
  const spec = await workspace.prepare();
  if (!spec.ok) return spec;
  const exit = Promise.withResolvers<void>();
  let collected: Collected = {};
  const onExit = async ({ isRemoved, wasStopped }: ProcessExit): Promise<boolean> => {
    exit.resolve();
    collected = await workspace.collect(wasStopped);
    return workspace.cleanup(isRemoved);
  };
  const started = await driver.start({ ...spec.value, onExit }, kill);
  if (!started.ok) return started;
  const ended = started.value.ended.then((end) => end && { ...end, collected });
  return succeed({ ...started.value, ended, exited: Promise.race([exit.promise, ended]) });
}

function explain(error: unknown): Launch {
  const reason = messageOf(error);
  if (isFull(error)) return fail({ code: 'NO_ROOM', message: `the disk of the node is full: ${reason}` });
  const { code = '' } = error as NodeJS.ErrnoException;
  const remedy = ['ENOMEM', 'EAGAIN'].includes(code) ? '; free memory on the node' : '';
  return notStarted(`the program could not be started: ${reason}${remedy}`);
}
