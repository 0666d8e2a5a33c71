/** Starts simulated processes. Their code comes from the node's blobs and bundles, and their volumes from its disk. */
import { cpSync, existsSync, globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { NodeExecutor } from '../../../../node/daemon/system.ts';
import type { ProcessExecutorDependencies } from '../../../../node/worker/exec/process-executor.ts';
import { UsageMeter } from '../../../../node/worker/exec/usage-meter.ts';
import { InstanceApis } from '../../../../node/worker/process/instance-apis.ts';
import {
  KILLED,
  type LaunchFailure,
  type LaunchSpec,
  notStarted,
} from '../../../../node/worker/process/launch.ts';
import { refuseUntrusted } from '../../../../node/worker/process/trusted-code.ts';
import { ARCHIVE, MIRRORED } from '../../../../node/worker/volumes/tool-scripts.ts';
import { storeValue } from '../../../../node/worker/workspace/handler.ts';
import { variablesOf } from '../../../../node/worker/workspace/variables.ts';
import { fail, messageOf, type Outcome, succeed } from '../../../../protocols/schema/outcome.ts';
import { type ProcessSetup, SimulatedProcess } from './process.ts';
import { SimulatedResident } from './resident.ts';

export const MEMORY = { totalBytes: 16 * 2 ** 30, availableBytes: 12 * 2 ** 30 };
const START_MS = 20;

/** What a test can make a machine's processes do. */
export interface ProcessFaults {
  /** What the tools that copy and pack volumes print before they fail. */
  toolError: string | null;
  /** Whether the machine cannot make a sandbox. A change applies at the next start. */
  lacksSandbox: boolean;
  /** Runs in place of each process that starts, unless it returns false. */
  intercept: ((process: SimulatedProcess, launch: LaunchSpec) => boolean) | null;
}

/** Does what the scripts in `tool-scripts.ts` do, for flat directories. An archive is JSON. */
function runTool(tool: string, from: string, to: string, inner: string): void {
  if (tool.startsWith('mirror')) rmSync(join(to, MIRRORED), { recursive: true, force: true });
  if (tool.startsWith('pack')) {
    const names = globSync('*', { cwd: join(from, inner) }).sort();
    const files = names.map((name) => [name, readFileSync(join(from, inner, name), 'utf8')]);
    writeFileSync(join(to, ARCHIVE), JSON.stringify(Object.fromEntries(files)));
  } else if (tool === 'unpack')
    for (const [name, text] of Object.entries(JSON.parse(readFileSync(join(from, ARCHIVE), 'utf8'))))
      writeFileSync(join(to, name), String(text));
  else cpSync(from, tool.startsWith('mirror') ? join(to, MIRRORED) : to, { recursive: true });
}

interface Host extends Pick<ProcessSetup, 'onExecution'> {
  readonly name: string;
  readonly faults: ProcessFaults;
}

export class SimulatedExecutor implements NodeExecutor {
  readonly instanceApis = new InstanceApis();
  readonly usage: UsageMeter;
  readonly starts = { cold: 0, warm: 0 };
  readonly healthChecks = new Map();
  readonly limitStatus = { memory: 'cgroup', cpus: 'cgroup', processes: 'cgroup' } as const;
  readonly root = null;
  readonly openRoot = null;
  readonly launcherPath = '';
  readonly connectsAsDaemon = false;
  readonly sandboxed = true;
  readonly sandboxNotice: NodeExecutor['sandboxNotice'];
  readonly allowsNetwork = true;
  /** The processes that have not ended, by pid. */
  readonly processes = new Map<number, SimulatedProcess>();
  readonly #node: Host;
  readonly #deps: ProcessExecutorDependencies;
  /** Linux has no higher pid, so the emulated resctrl finds no real process for a simulated one. */
  #lastPid = 2 ** 22;

  constructor(node: Host, deps: ProcessExecutorDependencies) {
    this.#node = node;
    this.#deps = deps;
    this.sandboxNotice = node.faults.lacksSandbox ? { trustedOnly: true } : {};
    this.usage = new UsageMeter(deps);
  }

  readMemory = () => MEMORY;
  readSwap = () => null;
  readFreeSlots = () => 10_000;
  readLoopDelayMs = () => 0;
  countOwedUsers = () => 0;
  processesOn = () => [];
  sweep = async () => false;
  async start() {}
  async stop() {}
  chargeCpu() {}
  moveToBackground() {}
  reviewNetwork() {}
  forgetTask() {}
  allocateUser = async () =>
    succeed({ user: { name: 'nobody', uid: 65_534, gid: 65_534 }, own: false, async release() {} });

  launch: NodeExecutor['launch'] = (launch, kill) =>
    this.#start(
      launch,
      kill,
      (setup) => new SimulatedProcess(setup),
      (process, source) => {
        const { job, process: settings } = launch;
        if (launch.access) return this.#runTool(process, launch);
        const variables = variablesOf(launch);
        if (job.kind === 'command') return process.run(source, variables, job.argv.slice(1));
        if (job.kind === 'build') return process.run('throw new Error("builds are not simulated")', {}, []);
        if (settings.deployment?.handler)
          return void this.#callOnce(process, source, job.parameters, job.runId);
        process.run(source, variables, settings.args ?? [settings.fileName, String(job.inputSize)]);
      },
    );

  launchResident: NodeExecutor['launchResident'] = (launch, listener, kill) =>
    this.#start(
      launch,
      kill,
      (setup) => new SimulatedResident(setup, listener, this.#storeValue),
      (process, source) => process.start(source),
    );

  readonly #functions = () => this.#deps.functions?.() ?? missing();
  readonly #storeValue = (value: Uint8Array) => storeValue(value, { functions: this.#functions });

  async #start<Process extends SimulatedProcess>(
    launch: LaunchSpec,
    kill: AbortSignal,
    create: (setup: ProcessSetup) => Process,
    run: (process: Process, source: string) => void,
  ): Promise<Outcome<Process, LaunchFailure>> {
    const { clock, acquireVolume = missing } = this.#deps;
    const refusal =
      this.sandboxNotice.trustedOnly && refuseUntrusted(launch, this.#deps.taskOf?.(launch.taskId));
    if (refusal) return refusal;
    using held = new DisposableStack();
    const source = await this.#read(launch, kill);
    if (!source.ok) return source;
    const pid = ++this.#lastPid;
    const mounts = new Map<string, string>();
    for (const { name, path } of launch.process.volumes?.toSorted((a, b) => (a.name < b.name ? -1 : 1)) ??
      []) {
      const lease = await acquireVolume({
        name,
        workload: launch,
        user: launch.volumeUser,
        seed: null,
        kill,
      });
      if (!lease.ok) return notStarted(lease.error);
      held.defer(lease.value.release);
      lease.value.started(pid);
      mounts.set(path, lease.value.source);
    }
    if (kill.aborted) return fail(KILLED);
    const { name: nodeName, onExecution } = this.#node;
    const process = create({ launch, pid, mounts, clock, kill, nodeName, onExecution });
    const leases = held.move();
    this.starts.cold += 1;
    this.processes.set(pid, process);
    leases.defer(() => this.processes.delete(pid));
    void process.ended.then(() => leases.dispose());
    process.clock.after(
      START_MS,
      () => this.#node.faults.intercept?.(process, launch) || run(process, source.value),
    );
    return succeed(process);
  }

  /** A command runs the first file that it names, and a handler its own. */
  async #read(launch: LaunchSpec, kill: AbortSignal): Promise<Outcome<string, LaunchFailure>> {
    const { filePath, process, policy, job } = launch;
    if (launch.access) return succeed('');
    if (filePath !== null) return succeed(readFileSync(filePath, 'utf8'));
    const bundle = await this.#functions().bundles.acquire({ ...process, tenant: policy.tenant?.name }, kill);
    if (!bundle.ok)
      return notStarted(`the code of the function could not be loaded: ${bundle.error.message}`);
    const { file = process.entry ?? '', command = process.command } = process.deployment?.handler ?? {};
    const words = job.kind === 'command' ? job.argv.join(' ') : command;
    const paths = [...words.split(' '), file].map((name) => join(bundle.value.directory, name));
    const path = paths.find((each) => /\.(c?js|py)$/.test(each) && existsSync(each));
    const source = path === undefined ? 'throw new Error("no such file")' : readFileSync(path, 'utf8');
    bundle.value.release();
    return succeed(source);
  }

  async #callOnce(
    process: SimulatedProcess,
    source: string,
    event: string | null,
    id: string,
  ): Promise<void> {
    process.run(source, {}, []);
    const result = await process.call(JSON.parse(event ?? '{}'), id);
    if ('exception' in result) process.exit({ exitStatus: 1, collected: result });
    else process.exit({ collected: await this.#storeValue(Buffer.from(result.json)) });
  }

  #runTool(process: SimulatedProcess, { access, job, process: { command } }: LaunchSpec): void {
    const [from = '', to = ''] = access?.volumes?.map(({ source }) => source) ?? [];
    try {
      const { toolError } = this.#node.faults;
      if (toolError !== null) throw new Error(toolError);
      mkdirSync(to, { recursive: true });
      runTool(command, from, to, (job.kind === 'command' && job.argv.at(-1)) || '');
      process.exit();
    } catch (error) {
      process.print('stderr', messageOf(error));
      process.exit({ exitStatus: 2 });
    }
  }
}

function missing(): never {
  throw new Error('the daemon has not given its executor this service');
}
