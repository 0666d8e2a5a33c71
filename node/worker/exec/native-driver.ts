/** The driver that starts, watches and kills programs through the native launcher (`node/worker/launcher/`). */

import { constants } from 'node:os';
import { basename } from 'node:path';
import { fail, messageOf, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import { isOnNoExecMount } from '../../base/os/no-exec.ts';
import { countsFileOf } from '../isolation/work-directory.ts';
import type { ProgramExit, StartFailure } from '../launcher/frames.ts';
import type { LauncherClient, NativeProgram } from '../launcher/launcher-client.ts';
import { describeStartFailure } from '../launcher/start-failure.ts';
import type { Driver, ProcessSpec } from '../process/driver.ts';
import {
  KILLED,
  type LaunchedProcess,
  type LaunchFailure,
  type LaunchSpec,
  notStarted,
  type ProcessEnd,
} from '../process/launch.ts';
import { ProcessSupervisor, type SupervisorDependencies } from './supervisor.ts';

/** A shell's exit statuses for a command that is missing and for one that is not executable (POSIX, 2.8.2). */
const NOT_FOUND = 127;
const NOT_EXECUTABLE = 126;
const NO_SPACE: readonly number[] = [constants.errno.ENOSPC, constants.errno.EDQUOT];

export interface NativeProcess extends LaunchedProcess {
  readonly program: NativeProgram;
  /** Present for a pre-warmed process. The warm pool calls this when it gives the process a run. */
  readonly wake?: () => void;
}

export function nativeDriver(
  launcher: LauncherClient,
  dependencies: Omit<SupervisorDependencies, 'kill'>,
): Driver {
  return { start: (spec, kill) => startNatively(launcher, spec, { ...dependencies, kill }) };
}

/** Starts a program through the launcher. A failure leaves nothing running. Throws if the cgroup cannot be created. */
async function startNatively(
  launcher: LauncherClient,
  prepared: ProcessSpec,
  dependencies: SupervisorDependencies,
): Promise<Outcome<NativeProcess, LaunchFailure>> {
  const { launch, directory, environment, access } = prepared;
  const { isolator, kill, clock } = dependencies;
  const preparedAtMs = clock.nowMs();
  const isolated = await isolator.launcherSpec(launch.user, launch.cpus, directory, prepared.program, {
    ...access,
    isResident: launch.resident !== undefined,
  });
  const group = isolator.createGroup(basename(directory), launch.process);
  const started = await launcher.start({
    ...isolated,
    environment,
    input: prepared.input,
    outputLimitBytes: launch.outputLimitBytes,
    file: prepared.file,
    isRemoved: prepared.mayRemove,
    groupFile: group?.procsFile ?? null,
    isHeld: launch.enter != null,
    isWarm: prepared.isWarm,
    countsFile: launch.instrument == null ? null : countsFileOf(directory),
    ...(launch.resident && { onPipes: launch.resident.connect }),
    ...(launch.resident?.dialerPath && { dialerPath: launch.resident.dialerPath }),
  });
  if (started.ok)
    prepared.control.connectLog(launch.resident?.log ?? ((bytes) => started.value.stderr.append(bytes)));
  const ready = started.ok ? await waitForStart(started.value, launch, kill) : notStarted(started.error);
  if (!started.ok || !ready.ok) {
    await group?.remove();
    return ready.ok ? notStarted('the launcher of the node is gone') : ready;
  }
  const program = started.value;
  const startedAtMs = clock.nowMs();
  const pid = ready.value;
  const isolation = { ...isolator.describe(launch.user, access), pinned: isolated.cpus.length > 0 };
  const state = { isRunning: true, terminated: false };
  const terminate = (): boolean => {
    if (!state.isRunning) return false;
    state.terminated = true;
    supervisor.priority.markStopping();
    program.terminate();
    return true;
  };
  let isOnStandby = prepared.isWarm;
  const isIdle = (): boolean => isOnStandby;
  const supervisor = new ProcessSupervisor({ ...prepared, pid, group, isIdle }, dependencies);
  const ended = supervise(program, supervisor, directory, state);
  const output: LaunchedProcess['output'] = (stream, offset) => program[stream].from(offset);
  const { cpus } = isolated;
  return succeed({
    program,
    wake() {
      isOnStandby = false;
      supervisor.meter?.wake();
    },
    pid,
    cpus,
    preparedAtMs,
    startedAtMs,
    isolation,
    output,
    priority: supervisor.priority,
    observed: supervisor.observed,
    sample: supervisor.sample,
    terminate,
    ended,
  });
}

/**
 * Resolves with the pid once the program is in its cache partition and has started. A failed exec also counts as
 * started, because the failure is reported like any other exit.
 */
async function waitForStart(
  program: NativeProgram,
  launch: LaunchSpec,
  kill: AbortSignal,
): Promise<Outcome<number, LaunchFailure>> {
  const end = () => program.kill();
  kill.addEventListener('abort', end, { once: true });
  if (kill.aborted) end();
  try {
    const ready = await program.ready;
    if (!ready.ok) return fail(explain(ready.error));
    if (launch.enter != null) {
      const refused = await enterPartition(launch.enter, ready.value);
      if (refused === null) program.go();
      else {
        program.kill();
        await program.begun;
        return kill.aborted ? fail(KILLED) : refused;
      }
    }
    const begun = await program.begun;
    return begun.ok || begun.error.step === 'exec' ? ready : fail(explain(begun.error));
  } finally {
    kill.removeEventListener('abort', end);
  }
}

/** Returns null once the process is in its cache partition, or else the launch failure. */
export async function enterPartition(
  enter: (pid: number) => Promise<void>,
  pid: number,
): Promise<Outcome<never, LaunchFailure> | null> {
  try {
    await enter(pid);
    return null;
  } catch (error) {
    const reason = messageOf(error);
    return notStarted(`the program could not be put into its partition: ${reason}`);
  }
}

function explain(refusal: StartFailure): LaunchFailure {
  const { step, errno } = refusal;
  if (step === 'killed') return KILLED;
  const code = ['directory', 'layer'].includes(step) && NO_SPACE.includes(errno) ? 'NO_ROOM' : 'NOT_STARTED';
  return { code, message: `the program could not be started: ${describeStartFailure(refusal)}` };
}

/** Supervises the program from its start until it is cleaned up. */
async function supervise(
  program: NativeProgram,
  supervisor: ProcessSupervisor,
  directory: string,
  state: { isRunning: boolean; readonly terminated: boolean },
): Promise<ProcessEnd | null> {
  let killed = false;
  const end = () => {
    killed = true;
    program.kill();
  };
  supervisor.kills.addEventListener('abort', end, { once: true });
  if (supervisor.kills.aborted) end();
  const begun = await program.begun;
  const ending = begun.ok ? await program.ended : failedExec(begun.error);
  supervisor.kills.removeEventListener('abort', end);
  state.isRunning = false;
  const { terminated } = state;
  const isNoExec = !begun.ok && (await isOnNoExecMount(directory));
  if (ending?.isContained !== true) await supervisor.sweep();
  const { outOfMemoryAtBytes, overDisk } = supervisor;
  const wasStopped = killed || terminated || ending === null;
  const isRemoved = await supervisor.end(
    { isRemoved: ending?.isRemoved === true, wasStopped },
    ending?.usage,
  );
  if (ending === null) return null;
  const { exitStatus, executionTimeNs, usage, isTruncated, isContained } = ending;
  const captured = (stream: 'stdout' | 'stderr') => ({
    bytes: program[stream].from(0),
    truncated: isTruncated[stream],
  });
  return {
    exitStatus,
    executionTimeNs,
    usage,
    killed,
    terminated,
    outOfMemoryAtBytes,
    overDisk,
    ...supervisor.stopped,
    isUnexecuted: !begun.ok,
    isNoExec,
    isGone: isContained && isRemoved,
    signal: Object.entries(constants.signals).find(([, number]) => number === ending.signal)?.[0] ?? null,
    stdout: captured('stdout'),
    stderr: captured('stderr'),
  };
}

/** Builds the exit result for a failed exec of the program's file or of the interpreter in its `#!` line. */
function failedExec({ errno }: StartFailure): ProgramExit {
  const usage = { userNs: 0, systemNs: 0, minorFaults: 0, peakMemoryBytes: 0 };
  const exitStatus = errno === constants.errno.ENOENT ? NOT_FOUND : NOT_EXECUTABLE;
  const isTruncated = { stdout: false, stderr: false };
  return {
    isContained: true,
    isRemoved: false,
    isTruncated,
    exitStatus,
    signal: 0,
    executionTimeNs: 0,
    usage,
  };
}
