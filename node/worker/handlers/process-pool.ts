/**
 * All resident processes of a node. The pool finds a process to reuse, starts new processes if memory allows, and
 * evicts unused processes.
 */
import { hash } from 'node:crypto';
import type { Dispatch } from '../../../protocols/schema/attempt.ts';
import { DEFAULT_SCALING, type Scaling } from '../../../protocols/schema/function.ts';
import { fail, type Outcome } from '../../../protocols/schema/outcome.ts';
import type { Cancel, Clock, Random } from '../../lib/ports.ts';
import type { Executor } from '../exec/executor.ts';
import type { UidLease } from '../isolation/types.ts';
import { EVICTED } from './faults.ts';
import { HandlerProcess, type Placement } from './handler-process.ts';
import { UseMeter } from './use-meter.ts';

const SWEEP_MS = 1000;
/**
 * Fractions of the node's memory: the minimum that must stay available, and the maximum that unused processes may
 * occupy.
 */
const MIN_AVAILABLE_SHARE = 0.1;
const MAX_UNUSED_SHARE = 0.5;
/** The limit on unused processes, each of which takes five of the daemon's descriptors. */
const MAX_UNUSED = 512;
/** The memory that a process is assumed to need until the function's first process has loaded. */
const UNKNOWN_BYTES = 64 * 1024 ** 2;
/** The memory that the sandbox and the kernel use for each process. The counters of the process do not include it. */
const OVERHEAD_BYTES = 2 * 1024 ** 2;

export const NO_MEMORY = 'the node has too little free memory for another handler process';

interface PoolDependencies {
  readonly executor: Pick<Executor, 'allocateUser' | 'launchResident' | 'readMemory' | 'readLoopDelayMs'>;
  readonly clock: Clock;
  readonly random: Random;
}

/** The processes of one function version on one LLC domain. */
interface Family {
  readonly taskId: string;
  readonly domain: number;
  readonly cpus: number;
  readonly concurrency: number;
  readonly meter: UseMeter;
  readonly processes: Map<HandlerProcess, { readonly secrets: string; readonly settings: string }>;
}

type Where = Pick<Dispatch, 'taskId' | 'domain'>;

export const scalingOf = (order: Dispatch): Scaling => order.scaling ?? DEFAULT_SCALING;

const keyOf = ({ taskId, domain }: Where): string => `${taskId} ${domain}`;

const secretsOf = ({ secrets }: Dispatch): string =>
  secrets
    .map(({ name, value }) => `${name}=${hash('sha256', value)}`)
    .sort()
    .join();

/** Serializes the settings that are fixed when a process starts, apart from the task and its secrets. */
const settingsOf = (order: Dispatch): string =>
  JSON.stringify([
    [order.sha256, order.function?.name, order.function?.version, order.deployment?.handler],
    [order.deployment?.interpreter, order.deployment?.dependencies?.lock, order.environment],
    [order.network, order.memoryBytes, order.cpuLimit, scalingOf(order).concurrency],
  ]);

/** Whether a process that was started for one dispatch may serve the other dispatch. */
export const isInterchangeable = (one: Dispatch, other: Dispatch): boolean =>
  secretsOf(one) === secretsOf(other) && settingsOf(one) === settingsOf(other);

export class ProcessPool {
  readonly #deps: PoolDependencies;
  readonly #families = new Map<string, Family>();
  #cancelSweep: Cancel | null = null;

  constructor(dependencies: PoolDependencies) {
    this.#deps = dependencies;
  }

  get families(): Iterable<Omit<Family, 'processes'>> {
    return this.#families.values();
  }

  /**
   * Returns the usage meter of a function on an LLC domain, or undefined while the function has no process on that
   * domain.
   */
  meterOf(where: Where): UseMeter | undefined {
    return this.#families.get(keyOf(where))?.meter;
  }

  /**
   * Finds a process to reuse, and retires processes with outdated secrets. A process that no function uses for direct
   * calls is preferred. Ties go to the most recently used process, so that surplus processes expire.
   */
  find(order: Dispatch, accepts: (process: HandlerProcess) => boolean): HandlerProcess | null {
    const [secrets, settings] = [secretsOf(order), settingsOf(order)];
    const isBetter = (a: HandlerProcess, b: HandlerProcess): boolean =>
      (Number(b.owner !== null) - Number(a.owner !== null) || a.usedAtMs - b.usedAtMs) > 0;
    let best: HandlerProcess | null = null;
    for (const [process, identity] of this.#families.get(keyOf(order))?.processes ?? []) {
      if (identity.secrets !== secrets) {
        if (process.owner === null) process.retire();
      } else if (identity.settings === settings && process.takesWork && accepts(process)) {
        if (best === null || isBetter(process, best)) best = process;
      }
    }
    return best;
  }

  /**
   * Whether memory allows one more process of the function. Only a function's first process may use the node's memory
   * reserve. If memory is short, this evicts unused processes of other functions, so that a later try may succeed.
   */
  makeRoom(order: Where): boolean {
    const memory = this.#deps.executor.readMemory?.();
    if (memory === undefined) return true;
    const own = this.#families.get(keyOf(order));
    const isFirst = !own?.processes.keys().some(({ takesWork }) => takesWork);
    let missingBytes = sizeOf(own) - memory.availableBytes;
    if (!isFirst) missingBytes += memory.totalBytes * MIN_AVAILABLE_SHARE;
    // New processes will grow to the size of their function's other processes. The kernel's figure for available
    // memory does not include that growth yet, so add it.
    for (const family of this.#families.values())
      for (const process of family.processes.keys())
        if (process.takesWork && process.session.served === 0)
          missingBytes += Math.max(0, sizeOf(family) - family.meter.memoryOf(process));
    if (missingBytes <= 0) return true;
    const others = this.#all().filter((process) => !own?.processes.has(process));
    for (const process of others) if (process.state === 'killed') missingBytes -= this.#memoryOf(process);
    for (const process of evictionOrder(others)) {
      if (missingBytes <= 0) break;
      missingBytes -= this.#memoryOf(process);
      process.kill(EVICTED);
    }
    return false;
  }

  /** Starts a process. If memory is short, the process gets no user id and ends immediately. */
  start(order: Dispatch, placement: Placement): HandlerProcess {
    const { executor, clock, random } = this.#deps;
    const { taskId, domain } = order;
    const hasRoom = this.makeRoom(order);
    const own = { ...order, runId: `resident${random.id().slice(-16)}`, attempt: 1, parameters: null };
    const key = keyOf(order);
    const family = this.#families.get(key) ?? {
      ...{ taskId, domain, cpus: placement.cpus.length, concurrency: scalingOf(order).concurrency },
      meter: new UseMeter(() => executor.readLoopDelayMs?.() ?? 0),
      processes: new Map(),
    };
    const process = new HandlerProcess(own, placement, {
      executor,
      clock,
      allocateUser: async (...name) => (hasRoom ? this.allocateUser(...name) : fail(NO_MEMORY)),
      onReady: (ready) => family.meter.add(ready, clock.monotonicMs()),
    });
    family.processes.set(process, { secrets: secretsOf(own), settings: settingsOf(own) });
    this.#families.set(key, family);
    this.#cancelSweep ??= clock.every(SWEEP_MS, () => this.#sweep());
    void process.gone.then(() => {
      family.meter.remove(process);
      family.processes.delete(process);
      if (family.processes.size === 0) this.#families.delete(key);
      if (this.#families.size > 0) return;
      this.#cancelSweep?.();
      this.#cancelSweep = null;
    });
    return process;
  }

  /** Evicts unused processes until a user id is free. */
  async allocateUser(runId: string, attempt: number): Promise<Outcome<UidLease, string>> {
    for (;;) {
      const allocated = await this.#deps.executor.allocateUser(runId, attempt);
      if (allocated.ok) return allocated;
      // Skip processes that are still starting, because they may be waiting for a user id in this method too.
      const holders = this.#all().filter((each) => each.startupMs !== null || each.end !== null);
      const victim =
        holders.find(({ state }) => state === 'killed' || state === 'ended') ?? evictionOrder(holders)[0];
      if (victim === undefined) return allocated;
      victim.kill(EVICTED);
      await victim.gone;
    }
  }

  /** Retires the processes of a deleted task. Calls in progress finish first. */
  forgetTask(taskId: string): void {
    for (const process of this.#all()) if (process.order.taskId === taskId) process.retire();
  }

  async stop(): Promise<void> {
    const all = this.#all();
    for (const process of all) process.kill();
    await Promise.all(all.map(({ gone }) => gone));
  }

  #all(): HandlerProcess[] {
    return [...this.#families.values()].flatMap(({ processes }) => [...processes.keys()]);
  }

  #memoryOf(process: HandlerProcess): number {
    return process.resident?.memoryBytes() || (this.meterOf(process.order)?.memoryOf(process) ?? 0);
  }

  #sweep(): void {
    const nowMs = this.#deps.clock.monotonicMs();
    for (const process of evictionOrder(this.#all()))
      if (process.owner === null && nowMs - process.usedAtMs >= scalingOf(process.order).idleTimeoutMs)
        process.kill();
    const unused = evictionOrder(this.#all());
    let excessBytes = this.#excessBytes(unused);
    for (const [index, process] of unused.entries()) {
      if (excessBytes <= 0 && unused.length - index <= MAX_UNUSED) return;
      excessBytes -= this.#memoryOf(process);
      process.kill(EVICTED);
    }
  }

  #excessBytes(unused: readonly HandlerProcess[]): number {
    const memory = this.#deps.executor.readMemory?.();
    if (memory === undefined) return 0;
    const unusedBytes = unused.reduce((sum, process) => sum + this.#memoryOf(process), 0);
    return Math.max(
      memory.totalBytes * MIN_AVAILABLE_SHARE - memory.availableBytes,
      unusedBytes - memory.totalBytes * MAX_UNUSED_SHARE,
    );
  }
}

const sizeOf = (family: Family | undefined): number =>
  (family?.meter.estimate.memoryBytes ?? UNKNOWN_BYTES) + OVERHEAD_BYTES;

const evictionOrder = (processes: readonly HandlerProcess[]): HandlerProcess[] =>
  processes
    .filter((each) => each.isUnused && each.state === 'serving')
    .sort((a, b) => a.usedAtMs - b.usedAtMs);
