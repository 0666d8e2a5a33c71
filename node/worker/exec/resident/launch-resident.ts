/** Starts a resident process through the same workspace, driver and supervisor as a run. */
import { rm } from 'node:fs/promises';
import { isServer } from '../../../../protocols/schema/function.ts';
import { messageOf, type Outcome, succeed } from '../../../../protocols/schema/outcome.ts';
import { DEFAULT_TENANT } from '../../../../protocols/schema/tenant.ts';
import { dialerPathOf, workDirectoryOf } from '../../isolation/work-directory.ts';
import type { Driver } from '../../process/driver.ts';
import { type LaunchFailure, type LaunchSpec, notStarted, type ResidentHooks } from '../../process/launch.ts';
import type { ProcessListener, ResidentProcess } from '../../process/process-port.ts';
import { membersOf } from '../../quota/members.ts';
import { storeValue } from '../../workspace/handler.ts';
import { type ExecutionServices, execute } from '../execute.ts';
import { Freezer } from './freezer.ts';
import type { PageTools } from './page-tools.ts';
import { Pager } from './pager.ts';
import { openPipes, type ResidentPipes } from './pipes.ts';
import { sampleTree } from './sample.ts';
import { readUsage } from './usage.ts';

interface Connection {
  pipes: ResidentPipes | null;
  /** The reason why `pipes` is null. */
  problem: string;
  group: Parameters<ResidentHooks['attach']>[0];
  watchMemory: () => void;
  /** The process id. Null before the process starts and after it exits. */
  pid: number | null;
  unreadBytes: number;
}

export interface ResidentServices extends ExecutionServices {
  readonly driver: Driver;
  readonly starts: Record<'cold' | 'warm', number>;
  readonly pageTools: PageTools;
}

export async function launchResident(
  launch: LaunchSpec,
  listener: ProcessListener,
  kill: AbortSignal,
  services: ResidentServices,
): Promise<Outcome<ResidentProcess, LaunchFailure>> {
  const { clock, driver, isolator } = services;
  const state: Connection = {
    pipes: null,
    problem: '',
    group: null,
    watchMemory: () => {},
    pid: null,
    unreadBytes: 0,
  };
  const stop = new AbortController();
  const uid = launch.user.own ? launch.user.user.uid : null;
  const members = async (): Promise<readonly number[]> =>
    state.pid === null ? [] : (state.group?.members() ?? membersOf(state.pid, uid));
  const setFrozen = (isFrozen: boolean): boolean => state.group?.setFrozen(isFrozen) ?? false;
  const freezer = new Freezer({ members, setFrozen, clock, onEscape: () => stop.abort() });
  const dialerPath =
    isServer(launch.process) && launch.job.kind !== 'worker'
      ? dialerPathOf(workDirectoryOf(isolator.root, launch.name, launch.attempt))
      : null;
  const removeDialer = async (): Promise<void> => {
    if (dialerPath !== null) await rm(dialerPath).catch(() => undefined);
  };
  const log = (bytes: Buffer): void => listener.onOutput('stderr', bytes);
  const resident = {
    dialerPath,
    log,
    origins: () => listener.origins?.() ?? [],
    ...hooksOf(state, freezer, (paths) => openPipes(paths, listener, clock)),
  };
  const request = {
    ...launch,
    resident,
    kill: AbortSignal.any([kill, stop.signal]),
    isWarm: false,
  };
  const launched = await execute(request, driver, services);
  const { pipes } = state;
  if (!launched.ok) {
    pipes?.close();
    await removeDialer();
    // On a full disk, a start can fail for a reason that does not name the disk, such as code that was not fetched.
    const { code, message } = launched.error;
    const shortage = services.shortage();
    const hidesDisk = code === 'NOT_STARTED' && shortage !== null;
    return hidesDisk ? notStarted(`${message}; ${shortage}`) : launched;
  }
  const { pid, exited, ended } = launched.value;
  if (pipes === null) {
    stop.abort();
    await ended.finally(removeDialer);
    return notStarted(`the pipes of the handler's process could not be opened: ${state.problem}`);
  }
  state.pid = pid;
  void exited?.then(() => {
    state.pid = null;
  });
  const pager = state.group
    ? new Pager({
        tenant: launch.policy.tenant?.name ?? DEFAULT_TENANT,
        memory: state.group.memory,
        tools: services.pageTools,
        onSwap: state.watchMemory,
        onWaking: (isWaking) => launched.value.priority?.recordWaking(isWaking),
        clock,
      })
    : undefined;
  return succeed({
    ...launched.value,
    server: dialerPath,
    members,
    send: pipes.send,
    drainOutput: pipes.drainOutput,
    lendPipes: pipes.lend,
    takePipesBack: pipes.takeBack,
    unreadBytes: () => state.unreadBytes,
    freeze(onFrozen) {
      pager?.rest();
      freezer.freeze((pids) =>
        onFrozen?.(pids.length === 0 && state.group ? { freezeFile: state.group.freezeFile } : { pids }),
      );
    },
    thaw() {
      pager?.wake();
      freezer.thaw();
    },
    paging: pager,
    memoryBytes: () => pager?.residentBytes ?? freezer.memoryBytes,
    usage: () => (state.pid === null ? null : readUsage(pid)),
    sample: () => (state.pid === null ? null : sampleTree(pid)),
    countRun: (isWarm) => void services.starts[isWarm ? 'warm' : 'cold']++,
    storeValue: (value) =>
      storeValue(value, services).catch((error: unknown) => ({
        problem: `the return value could not be stored: ${messageOf(error)}`,
      })),
    ended: ended.finally(() => {
      pager?.end();
      freezer.forget();
      state.unreadBytes = pipes.close();
      return removeDialer();
    }),
  });
}

function hooksOf(
  state: Connection,
  freezer: Freezer,
  open: (paths: readonly string[]) => ResidentPipes,
): Omit<ResidentHooks, 'dialerPath' | 'log' | 'origins'> {
  return {
    connect(paths) {
      try {
        state.pipes = open(paths);
      } catch (error) {
        state.problem = messageOf(error);
      }
    },
    attach(group, watchMemory) {
      state.group = group;
      state.watchMemory = watchMemory;
    },
    isIdle: () => freezer.isIdle,
    isFrozen: () => freezer.isFrozen,
    woken: freezer.woken,
  };
}
