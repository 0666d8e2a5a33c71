/**
 * Direct invocations during a storm (a simulation with random faults): simulated handler processes, callers at every
 * node, and checks of their invariants.
 */

import type { Cancel, Clock } from '../../../../node/base/lib/ports.ts';
import { sumProcesses } from '../../../../node/calls/host/budget.ts';
import { HANDOVER } from '../../../../node/calls/routing/usable-blocks.ts';
import type { Executor } from '../../../../node/worker/process/executor.ts';
import { type BudgetBlock, fenceOf } from '../../../../protocols/schema/budget.ts';
import type { Command } from '../../../../protocols/schema/command.ts';
import { succeed } from '../../../../protocols/schema/outcome.ts';
import { isPlaced } from '../../../../protocols/schema/run.ts';
import type { Task } from '../../../../protocols/schema/task.ts';
import { NO_LIMITS, tenantOf } from '../../../../protocols/schema/tenant.ts';
import { profileOf } from '../../../support/builders/entities.ts';
import { handlerTask } from '../../../support/builders/handler-task.ts';
import { FakeResident } from '../../../support/fake-resident.ts';
import { invokeByName } from '../../../support/invoke-by-name.ts';
import { Violation } from '../checker.ts';
import type { Prng } from '../prng.ts';
import type { WholeNode } from './node.ts';

const QUICK = { idleTimeoutMs: 2_000 };
const TENANT_RUNS = 2;
/** Allows for a node that is paused when its handover ends. */
const LONGEST_HANDOVER_MS = HANDOVER.longestMs + 5_000;
/** These functions have a steady backlog of slow calls, which keeps their nodes busy enough for the master to move their budgets. */
const HOT = { names: ['free', 'limited', 'quota-a'], backlog: 4, prefix: 'hot-', slowness: 8 };
const guaranteed = (name: string): Task => {
  const task = handlerTask(name, QUICK);
  return { ...task, settings: { ...task.settings, maxSlowdown: 1.05 } };
};

const HANDLERS: readonly Task[] = [
  handlerTask('free', { ...QUICK, maxInstances: 3 }),
  { ...handlerTask('limited', QUICK), maxRunning: 1 },
  { ...handlerTask('reserved', QUICK), needs: { cpus: 1 } },
  ...['quota-a', 'quota-b'].map((name) => ({ ...handlerTask(name, QUICK), tenant: 'red' })),
  ...['guaranteed-a', 'guaranteed-b'].map(guaranteed),
];

/**
 * With this slowdown curve, the two functions with a slowdown guarantee need five of eight cache ways each, so they do
 * not both fit on one LLC domain.
 */
const POINTS = [1, 2, 3, 4, 5, 6, 7, 8].map((ways) => ({ ways, seconds: [ways < 5 ? 2 : 1] }));

export const isLimited = ({ maxRunning, tenant }: Task): boolean => (maxRunning ?? tenant) !== undefined;

export const HANDLER_SETUP: readonly Command[] = [
  {
    type: 'tenant-put',
    tenant: { name: 'red', weight: 1, limits: { ...NO_LIMITS, runs: TENANT_RUNS }, createdAtMs: 1 },
  },
  ...HANDLERS.map((task): Command => ({ type: 'task-create', task })),
  ...HANDLERS.filter(({ settings }) => settings?.maxSlowdown).map(
    ({ id }): Command => ({
      type: 'profile-put',
      profile: profileOf({ taskId: id, inputSize: 0, ways: 8, wayBytes: 1024, points: POINTS }),
    }),
  ),
];

/** `library`: no handler loads. `database`: every call throws. */
export type Sickness = 'library' | 'database';
const NO_DATABASE = JSON.stringify({ type: 'ConnectionError', message: 'no database', stack: '' });

/** The handler processes of one node. They compute for a while, echo their event, and sometimes crash. */
export class SimulatedHandlers {
  readonly #processes: FakeResident[] = [];
  #sickness: Sickness | null = null;
  readonly launch: NonNullable<Executor['launchResident']>;

  constructor(clock: Clock, random: Prng, onStart: (requestId: string) => void) {
    this.launch = async (...launched) => {
      const process = new FakeResident(...launched);
      let cpuMs = 0;
      process.sample = () => ({ cpuMs, queuedMs: 0, memoryBytes: 0, isRunnable: false });
      process.onCall = (id, event) => {
        onStart(id);
        const durationMs = random.between(1, 150) * (event.includes(HOT.prefix) ? HOT.slowness : 1);
        clock.after(durationMs, () => {
          cpuMs += durationMs;
          if (random.chance(0.01)) process.exit();
          else if (this.#sickness === 'database') process.write(id, 'exception', NO_DATABASE);
          else process.write(id, 'value', event);
        });
      };
      if (this.#sickness === 'library') clock.after(5, () => process.exit());
      else process.write('-', 'ready');
      this.#processes.push(process);
      return succeed(process);
    };
  }

  infect(sickness: Sickness | null): void {
    this.#sickness = sickness;
    if (sickness === 'library') for (const process of this.#processes) process.exit();
  }

  get alive(): number {
    return this.#processes.filter(({ state }) => state !== 'ended').length;
  }
}

export interface EndedCall {
  readonly node: WholeNode;
  readonly task: Task;
  /** Why the call did not start, or null if it did. */
  readonly refusal: string | null;
  /** The kind of a failed call's failure, or `NodeLost`. */
  readonly failure: string | null;
}

export class Callers {
  /** The number of calls that returned their own event. */
  answered = 0;
  violation: Violation | null = null;
  /** The functions and nodes, as `NAME NODE`, for which a master has ever ejected the node. */
  readonly ejections = new Set<string>();
  /** By the id of a block, the node whose blocks it is to replace. */
  readonly replacements = new Map<string, string>();
  onEnd: (call: EndedCall) => void = () => {};
  readonly #random: Prng;
  readonly #nodes: () => readonly WholeNode[];
  readonly #started = new Set<string>();
  readonly #refused = new Set<string>();
  readonly #open = new Map<string, { readonly node: WholeNode; readonly task: Task }>();
  readonly #serving = new Set<string>();
  #calls = 0;

  constructor(random: Prng, nodes: () => readonly WholeNode[]) {
    this.#random = random;
    this.#nodes = nodes;
  }

  start(clock: Clock): Cancel {
    return clock.every(100, () => {
      if (this.#nodes().length === 0) return;
      const node = this.#random.pick([...this.#nodes()]);
      const task = this.#random.pick([...HANDLERS]);
      for (let left = this.#random.chance(0.1) ? 6 : 1; left > 0; left--)
        node?.clock.run(() => void this.#call(node, task));
      this.#sendBacklog();
      for (const each of this.#nodes()) {
        this.#checkWays(each);
        this.#checkLimits(each);
        this.#checkProvisional(each);
      }
      if (this.#calls % 10 === 0) for (const each of this.#nodes()) void this.#checkFences(each);
    });
  }

  started(requestId: string): void {
    if (this.#started.has(requestId)) this.#fail('a call starts at most once', requestId);
    if (this.#refused.has(requestId)) this.#fail('a refused call never starts', requestId);
    this.#started.add(requestId);
  }

  /** Whether all calls at the live nodes have ended, and no block, process or allocation is left. */
  get isQuiet(): boolean {
    const waiting = new Set(this.#open.values().map(({ node }) => node));
    return this.#nodes().every(
      (node) =>
        !waiting.has(node) &&
        node.stateStore.blocks.all().length === 0 &&
        node.invocations.provisionalBlocks.length === 0 &&
        node.handlers.alive === 0 &&
        node.capacity.runs.length === 0,
    );
  }

  #sendBacklog(): void {
    const [node] = this.#nodes();
    for (const task of HANDLERS.filter(({ name }) => HOT.names.includes(name))) {
      const open = this.#open
        .values()
        .filter((call) => call.node === node && call.task === task)
        .toArray();
      for (let count = open.length; count < HOT.backlog; count++)
        node?.clock.run(() => void this.#call(node, task, HOT.prefix));
    }
  }

  async #call(node: WholeNode, task: Task, prefix = ''): Promise<void> {
    const requestId = `${prefix}${++this.#calls}`;
    const event = JSON.stringify(requestId);
    this.#open.set(requestId, { node, task });
    const answer = await invokeByName(
      node.invocations,
      { name: task.name, tenant: tenantOf(task) },
      { requestId, event: Buffer.from(event) },
      // The storm has no canaries.
      { next: () => 1 },
    );
    this.#open.delete(requestId);
    const failed = answer.ok && answer.value.result.type === 'error' ? answer.value.result : null;
    const failure = failed && (failed.error.type === 'NodeLost' ? 'NodeLost' : failed.failure);
    this.onEnd({ node, task, failure, refusal: answer.ok ? null : answer.error.message });
    if (!answer.ok) {
      if (this.#started.has(requestId)) this.#fail('a refused call never starts', requestId);
      this.#refused.add(requestId);
    } else if (answer.value.result.type === 'value') {
      if (Buffer.from(answer.value.result.value).toString() === event) this.answered += 1;
      else this.#fail('a call gets its own result', requestId);
    }
  }

  /**
   * Checks the allocated cache ways by recounting the blocks, independently of the sums that the scheduler
   * reads.
   */
  #checkWays({ stateStore, capacity }: WholeNode): void {
    const instances = stateStore.blocks.all().filter(({ isAllocated }) => isAllocated);
    const lanes = new Map(
      stateStore
        .activeRuns()
        .filter(isPlaced)
        .map((run) => [run.assignment?.lane ?? run.spec.id, run]),
    );
    const holders = [...instances, ...lanes.values()];
    for (const [key, sharing] of Map.groupBy(
      holders,
      ({ assignment }) => `${assignment?.node} ${assignment?.domain}`,
    )) {
      const domain = capacity.domains.find(({ id }) => id === sharing[0]?.assignment?.domain);
      const ways = sharing.reduce(
        (sum, { spec, assignment }) => sum + (spec.yields ? 0 : (assignment?.ways ?? 0)),
        0,
      );
      const cpus = sharing.filter((each) => 'generation' in each).length;
      if (domain === undefined || ways > domain.ways || cpus > domain.cpus.length)
        this.#fail('nothing is allocated twice', `${ways} ways and ${cpus} instances on ${key}`);
    }
  }

  /**
   * Whether the instance, a block of handler processes, may be serving calls. A draining instance may still serve
   * calls unless it was idle before the drain, which only the record of its previous generation shows.
   */
  #mayHaveCalls({ spec, state, generation }: BudgetBlock): boolean {
    if (state === 'draining') return this.#serving.has(`${spec.id} ${generation - 1}`);
    if (state !== 'idle') this.#serving.add(`${spec.id} ${generation}`);
    return state !== 'idle';
  }

  /**
   * Checks that the replicated blocks respect every limit, and that the node's processes stay within what
   * its own copy of those records and its provisional blocks allow.
   */
  #checkLimits({ id, stateStore, invocations }: WholeNode): void {
    const counted = stateStore.blocks.all().filter((record) => this.#mayHaveCalls(record));
    if (sumProcesses(counted.filter(({ spec }) => spec.tenant === 'red')) > TENANT_RUNS)
      this.#fail('quotas hold', 'red');
    for (const task of HANDLERS) {
      const { id: taskId, maxRunning, settings } = task;
      const records = stateStore.blocks.ofTask(taskId);
      // Draining blocks count too, except on an ejected node, whose replacements do not wait for it.
      const staying = records.filter(
        ({ state, assignment }) =>
          state !== 'draining' || !this.ejections.has(`${task.name} ${assignment.node}`),
      );
      // One process may load beside the blocks that it is to replace.
      const isMoving = staying.some(({ spec }) =>
        staying.some(({ assignment }) => assignment.node === this.replacements.get(spec.id)),
      );
      if (sumProcesses(staying) > (settings?.scaling?.maxInstances ?? 0) + Number(isMoving))
        this.#fail('budgets hold', taskId);
      if (
        sumProcesses(counted.filter(({ spec }) => spec.taskId === taskId)) >
        (maxRunning ?? Number.POSITIVE_INFINITY)
      )
        this.#fail('concurrency limits hold', taskId);
      const provisional = invocations.provisionalBlocks.filter(({ spec }) => spec.taskId === taskId);
      const here = [...records.filter(({ assignment }) => assignment.node === id), ...provisional];
      if (provisional.length > 0 && isLimited(task))
        this.#fail('only the master grants limited blocks', `${taskId} on ${id}`);
      if (
        sumProcesses(here.filter(({ state }) => state !== 'draining')) >
        (settings?.scaling?.maxInstances ?? 0)
      )
        this.#fail('no node exceeds a maximum', `${taskId} on ${id}`);
      // A node that the master has declared lost finishes its calls in draining processes.
      const open = invocations.hosted
        .processes()
        .filter((each) => each.taskId === taskId && each.state !== 'draining');
      const allowed = sumProcesses(here.filter(({ state }) => !isLimited(task) || state !== 'idle'));
      if (open.length > sumProcesses(here) || open.filter(({ calls }) => calls > 0).length > allowed)
        this.#fail('nodes stay within their budget', `${taskId} on ${id}`);
    }
  }

  /** Checks that a node has provisional blocks only during an outage, and for the handover after it. */
  #checkProvisional(node: WholeNode): void {
    if (node.invocations.provisionalBlocks.length > 0 && node.sinceOutageMs > LONGEST_HANDOVER_MS)
      this.#fail('provisional blocks need an outage', node.id);
  }

  async #checkFences({ master, stateStore }: WholeNode): Promise<void> {
    const instance = stateStore.blocks.all().find(({ generation }) => generation > 1);
    if (master === null || instance === undefined) return;
    const stale = { ...fenceOf(instance), generation: instance.generation - 1 };
    const response = await master.control(instance.assignment.node, { type: 'instance-order', ...stale });
    if (response.type !== 'refused') this.#fail('stale generations are refused', stale.id);
  }

  #fail(property: string, detail: string): void {
    this.violation ??= new Violation(property, detail);
  }
}
