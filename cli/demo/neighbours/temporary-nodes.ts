/** Runs an experiment on temporary nodes, and removes their processes, resctrl groups and files however it ends. */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { systemClock } from '../../../node/base/os/adapters.ts';
import { removeTree } from '../../../node/base/os/remove-tree.ts';
import { searchPathOf } from '../../../node/base/os/search-path.ts';
import {
  defaultsOf,
  type Environment,
  type NodeConfig,
  readHost,
} from '../../../node/daemon/config/config.ts';
import { cleanUp } from '../../../node/daemon/doctor/cleanup.ts';
import { openWorkDirectory } from '../../../node/worker/isolation/work-directory.ts';
import { readToken } from '../../api-token.ts';
import { CliError, EXIT, messageOf } from '../../exit-codes.ts';
import { drawProgress, note } from '../../output.ts';
import { onInterrupt } from '../../signals.ts';
import { DemoNode, lastLines } from '../demo-node.ts';
import type { Round } from './experiment.ts';
import { type IdlePolling, startIdlePolling } from './idle-polling.ts';
import { raisePriority } from './load-priority.ts';
import { type MeasuredNode, timeSharingSwitch } from './tenants.ts';

/** An emulated or overloaded machine can take minutes to start or stop a node. */
const PATIENCE_MS = 300_000;
/** The time for printing an error, after which the process exits. */
const EXIT_AFTER_MS = 500;

interface Options {
  /** The name of the experiment, for messages and its directory. */
  readonly name: string;
  /** The nodes and their programs run only on these CPUs. */
  readonly cpus: readonly number[];
  readonly environment: Environment;
}

/** @throws CliError if the experiment fails or is interrupted. The process then exits shortly afterwards. */
export async function withTemporaryNodes<T>(
  options: Options,
  experiment: (nodes: TemporaryNodes) => Promise<T>,
): Promise<T> {
  const interrupted = Promise.withResolvers<never>();
  const interruption = new CliError(EXIT.INTERRUPTED, `the ${options.name} was interrupted`);
  const forget = onInterrupt(() => {
    note('stopping the temporary nodes');
    interrupted.reject(interruption);
  });
  try {
    await using nodes = new TemporaryNodes(options);
    const result = experiment(nodes).catch(async (cause: unknown) => {
      const logs = await nodes.crashLogs();
      const why = logs === '' ? messageOf(cause) : `a temporary node exited or did not start\n${logs}`;
      throw new CliError(EXIT.FAILED, `the ${options.name} failed: ${why}`, { cause });
    });
    return await Promise.race([result, interrupted.promise]);
  } catch (error) {
    // The abandoned experiment may still be retrying a request to a stopped node.
    setTimeout(() => process.exit(), EXIT_AFTER_MS).unref();
    throw error;
  } finally {
    forget();
  }
}

export class TemporaryNodes implements AsyncDisposable {
  readonly #options: Options;
  readonly #folder: string;
  readonly #command: readonly string[];
  readonly #stack = new AsyncDisposableStack();
  readonly #daemons: DemoNode[] = [];
  #polling: IdlePolling | null = null;

  constructor(options: Options) {
    this.#options = options;
    this.#command = confinedTo(options.cpus);
    this.#folder = mkdtempSync(join(tmpdir(), `fsched-${options.name}-`));
    this.#stack.defer(() => removeTree(this.#folder));
  }

  /** Starts a node that listens on loopback only. Each node must have a different `llc`. */
  async start(llc: NodeConfig['llc']): Promise<MeasuredNode> {
    const { name, cpus, environment } = this.#options;
    this.#polling ??= this.#stack.use(await pollOn(cpus));
    const configFile = join(this.#folder, `${llc}.json`);
    const flags = [
      ...['--listen', '127.0.0.1:0', '--rest', '127.0.0.1:0', '--config', configFile],
      ...['--llc', llc, '--drain-timeout', '0ms'],
    ];
    const daemon = new DemoNode(`${llc}-node`, {
      folder: this.#folder,
      flags,
      environment,
      command: this.#command,
      detached: true,
      patienceMs: PATIENCE_MS,
    });
    // This throws after an interrupt. Nothing is awaited before the spawn, so no node can start after the cleanup.
    this.#stack.defer(() => this.#remove(daemon, llc));
    this.#daemons.push(daemon);
    writeFileSync(configFile, '{}');
    await daemon.start();
    const readLog = () => readFileSync(daemon.logFile, 'utf8');
    // The experiment's neighbours are other tenants, but all of their code is its own.
    if (readLog().includes('"sandbox":"none"')) {
      await daemon.stop();
      if (this.#stack.disposed) throw new Error(`the ${name} was interrupted`);
      await daemon.start(['--sandbox', 'off']);
    }
    return {
      rest: daemon.ready.rest,
      apiToken: readToken(`the ${name}`, join(daemon.dataDir, 'api-token')),
      setTimeSharing: timeSharingSwitch(configFile, () => daemon.reload(), readLog),
      keepAwake: this.#polling.keepAwake,
    };
  }

  /** Runs work that cleans up after itself, and that an interrupt must therefore wait for. */
  uninterrupted<T>(work: () => Promise<T>): Promise<T> {
    const done = Promise.withResolvers<void>();
    this.#stack.defer(() => done.promise);
    return work().finally(done.resolve);
  }

  /** Measures `count` rounds with CPU priority for this process, and shows the progress. */
  async repeat(count: number, measure: () => Promise<Round>): Promise<Round[]> {
    using priority = raisePriority();
    if (priority === null) note("without root, the client's own waits for a CPU count as latency");
    const draw = drawProgress();
    this.#stack.defer(() => draw([]));
    const rounds: Round[] = [];
    while (rounds.length < count) {
      draw([`round ${rounds.length + 1} of ${count}`]);
      rounds.push(await measure());
    }
    return rounds;
  }

  /** Returns the end of the log of each node that did not start or has exited. */
  async crashLogs(): Promise<string> {
    return (await Promise.all(this.#daemons.filter(({ isUp }) => !isUp).map(lastLines))).join('');
  }

  async #remove(daemon: DemoNode, llc: NodeConfig['llc']): Promise<void> {
    const { environment } = this.#options;
    const { dataDir } = daemon;
    await daemon.stop();
    if (llc !== 'unenforced') {
      // A node that crashed has left its resctrl groups, and only its data directory records the original masks.
      const config = { ...defaultsOf(environment, readHost()), dataDir, llc };
      const cleaned = await cleanUp(config, searchPathOf(environment), systemClock);
      if (!cleaned.ok) note(`warning: ${cleaned.error.message}`);
    }
    // Root without a sandbox runs programs outside the data directory.
    if (process.geteuid?.() === 0) await removeTree(openWorkDirectory(join(dataDir, 'work')));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#stack.disposeAsync();
  }
}

/** Returns a prefix that confines a command to the CPUs. */
function confinedTo(cpus: readonly number[]): string[] {
  const list = cpus.join();
  if (spawnSync('taskset', ['-c', list, 'true']).status === 0) return ['taskset', '-c', list];
  note(
    `taskset cannot confine the node to CPUs ${list}, so the neighbours may not compete with the function`,
  );
  return [];
}

/** Without pollers, the experiment still runs, with a warning. */
function pollOn(cpus: readonly number[]): Promise<IdlePolling> {
  return startIdlePolling(cpus).catch((error) => {
    note(`${messageOf(error)}; the slowdowns may be too low`);
    return startIdlePolling([]);
  });
}
