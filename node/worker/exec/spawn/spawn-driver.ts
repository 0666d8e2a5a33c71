/**
 * The fallback driver for nodes without the native launcher. It starts a program through a chain of tools that each
 * exec the next, and supervises the program until it is cleaned up.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { constants } from 'node:os';
import { basename } from 'node:path';
import type { Readable } from 'node:stream';
import { fail, messageOf, type Outcome, succeed } from '../../../../protocols/schema/outcome.ts';
import { readProcess } from '../../../base/os/procfs.ts';
import { startProcess } from '../../../base/os/start-process.ts';
import type { RunCgroup } from '../../isolation/run-cgroup.ts';
import { recordRoot } from '../../isolation/work-directory.ts';
import type { Driver, ProcessSpec } from '../../process/driver.ts';
import {
  KILLED,
  type LaunchedProcess,
  type LaunchFailure,
  type LaunchSpec,
  notStarted,
  type ProcessEnd,
} from '../../process/launch.ts';
import { ProcessSupervisor, type SupervisorDependencies } from '../supervisor.ts';
import { Capture } from './capture.ts';
import type { PipePool } from './pipe-pool.ts';
import { type OutputPipe, openStreams, type ProgramStreams } from './program-streams.ts';
import { StartLatch, withLatch } from './start-latch.ts';

interface StartDependencies extends SupervisorDependencies {
  readonly pipes: PipePool;
  /**
   * The path of the shell that holds a program back until it is in its cgroup and cache partition (the start latch).
   */
  readonly shell: string;
}

interface Spawned {
  readonly child: ChildProcess;
  readonly pid: number;
  readonly streams: ProgramStreams;
  /** The program's cgroup, if it has one. */
  readonly group: RunCgroup | null;
  readonly latch: StartLatch | null;
}

type Exit = Pick<ProcessEnd, 'exitStatus' | 'signal' | 'executionTimeNs' | 'killed'>;

export function spawnDriver(dependencies: Omit<StartDependencies, 'kill'>): Driver {
  return { capabilities: new Set(), start: (spec, kill) => startProgram(spec, { ...dependencies, kill }) };
}

/**
 * Starts a program and supervises it. A failure leaves nothing running. Throws when descriptors, processes or memory
 * run out.
 */
async function startProgram(
  prepared: ProcessSpec,
  dependencies: StartDependencies,
): Promise<Outcome<LaunchedProcess, LaunchFailure>> {
  const { launch } = prepared;
  const { isolator, clock } = dependencies;
  const preparedAtMs = clock.nowMs();
  let startedAtMs = preparedAtMs;
  let startedAtNs = process.hrtime.bigint();
  const spawned = await spawnProgram(prepared, dependencies);
  const { pid, latch } = spawned;
  // Attach the listeners in the same turn of the event loop as the spawn, or the exit may be missed.
  const running = supervise(prepared, spawned, dependencies, () => startedAtNs);
  if (latch !== null) {
    const refused = await enter(launch, spawned, dependencies.kill);
    if (refused !== null) {
      await latch.discard();
      await running.ended;
      return refused;
    }
    startedAtMs = clock.nowMs();
    startedAtNs = process.hrtime.bigint();
    latch.release();
  }
  const cpus = isolator.pins ? launch.cpus : [];
  const isolation = { ...isolator.describe(launch.user, prepared.access), pinned: cpus.length > 0 };
  return succeed({ pid, cpus, preparedAtMs, startedAtMs, isolation, ...running });
}

/**
 * Spawns the process. If the process must join a cgroup or a cache partition before the program's first instruction,
 * it first waits in a shell (the start latch).
 */
async function spawnProgram(
  { launch, directory, program, environment, access, input }: ProcessSpec,
  { isolator, pipes, shell }: StartDependencies,
): Promise<Spawned> {
  const words = await isolator.wrap(launch.user, launch.cpus, directory, program, {
    ...access,
    isResident: launch.resident !== undefined,
  });
  const group = isolator.createGroup(basename(directory), launch.process);
  const held = group !== null || launch.enter != null;
  const [file, ...args] = held ? withLatch(shell, words) : words;
  let streams: ProgramStreams | null = null;
  try {
    streams = await openStreams(pipes, {
      inputPath: `${directory}.in`,
      input,
      owner: isolator.ownerOf(launch.user),
      latched: held,
      connect: launch.resident?.connect,
      filterFd: isolator.openFilter(),
    });
    const stdio = [...streams.stdio];
    // `detached` gives the program its own session and process group.
    const options = { cwd: access.cwd ?? directory, env: environment, detached: true, stdio };
    const started = await startProcess(() => spawn(file, args, options));
    if (!started.ok) throw started.error;
    const child = started.value;
    streams.handOver();
    return { child, pid: child.pid, streams, group, latch: held ? new StartLatch(child) : null };
  } catch (error) {
    streams?.discard();
    await group?.remove();
    throw error;
  }
}

/** Returns null once the process is in its cgroup and cache partition, or else the launch failure. */
async function enter(
  launch: LaunchSpec,
  { pid, group }: Spawned,
  kill: AbortSignal,
): Promise<Outcome<never, LaunchFailure> | null> {
  try {
    group?.enter(pid);
    await launch.enter?.(pid);
    return kill.aborted ? fail(KILLED) : null;
  } catch (error) {
    if (kill.aborted) return fail(KILLED);
    const reason = messageOf(error);
    return notStarted(`the program could not be put into its partition or cgroup: ${reason}`);
  }
}

function supervise(
  spec: ProcessSpec,
  { child, pid, streams, group }: Spawned,
  dependencies: StartDependencies,
  startedAtNs: () => bigint,
): Pick<LaunchedProcess, 'output' | 'priority' | 'observed' | 'sample' | 'ended'> {
  const { isolator, clock, logger } = dependencies;
  const { launch, directory } = spec;
  const { name: runId, outputLimitBytes } = launch;
  const captureOf = (pipe: OutputPipe | null, made: Readable | null): Capture =>
    pipe === null
      ? new Capture(made, outputLimitBytes)
      : new Capture(pipe.reader, outputLimitBytes, pipe.readFd);
  const stdout = captureOf(streams.stdout, child.stdout);
  const stderr = captureOf(streams.stderr, child.stderr);
  const root = { pid, startTicks: readProcess(pid)?.startTicks ?? 0 };
  // The `.pid` record is needed only if the daemon crashes, so only the cleanup waits for it to be written.
  const recorded = recordRoot(directory, root).catch((error: unknown) => {
    logger.warn({ err: error, runId }, 'process of a run could not be recorded');
  });
  const supervisor = new ProcessSupervisor({ ...spec, pid, group }, dependencies);
  const sweep = () => supervisor.sweep(root);
  let killing: Promise<unknown> = Promise.resolve();
  const exited = watchExit(child, supervisor.kills, startedAtNs, isolator.sandboxed, () => {
    killing = sweep();
  });
  const finish = async (): Promise<ProcessEnd> => {
    const exit = await exited;
    // Wait for both sweeps, because a sweep that is still running would kill the processes of a later dispatch with
    // the same attempt number.
    await Promise.all([sweep(), killing]);
    const { outOfMemoryAtBytes } = supervisor;
    const [out, err] = await Promise.all([
      stdout.drain(clock),
      stderr.drain(clock),
      recorded.then(() => supervisor.end({ isRemoved: false, wasStopped: exit.killed })),
    ]);
    return {
      ...exit,
      stdout: out,
      stderr: err,
      outOfMemoryAtBytes,
      overDisk: supervisor.overDisk,
      ...supervisor.stopped,
      isGone: false,
      usage: null,
    };
  };
  return {
    output: (stream, offset) => (stream === 'stdout' ? stdout : stderr).from(offset),
    priority: supervisor.priority,
    observed: supervisor.observed,
    sample: supervisor.sample,
    ended: finish(),
  };
}

/**
 * Resolves as soon as the main process exits, even if other processes still hold its pipes.
 * @param startedAtNs is called at the exit, because a latch may delay the start
 */
function watchExit(
  child: ChildProcess,
  kill: AbortSignal,
  startedAtNs: () => bigint,
  sandboxed: boolean,
  sweep: () => void,
): Promise<Exit> {
  let killed = false;
  const onKill = () => {
    killed = true;
    sweep();
  };
  return new Promise((resolve) => {
    child.once('exit', (code, signal) => {
      const executionTimeNs = Number(process.hrtime.bigint() - startedAtNs());
      kill.removeEventListener('abort', onKill);
      resolve({ ...readExit(code, signal, sandboxed), executionTimeNs, killed });
    });
    kill.addEventListener('abort', onKill, { once: true });
    if (kill.aborted) onKill();
  });
}

/**
 * Bubblewrap reports signal N as exit status 128 + N, which cannot be distinguished from a program exiting with that
 * status.
 */
function readExit(
  code: number | null,
  signal: NodeJS.Signals | null,
  sandboxed: boolean,
): Pick<Exit, 'exitStatus' | 'signal'> {
  if (code === null) return { exitStatus: 128 + (signal === null ? 0 : constants.signals[signal]), signal };
  const reported = Object.entries(constants.signals).find(([, number]) => sandboxed && number === code - 128);
  return { exitStatus: code, signal: reported?.[0] ?? null };
}
